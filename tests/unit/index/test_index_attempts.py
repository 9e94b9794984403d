"""What earlier attempts mean does not depend on how the index has read them."""

from contextlib import closing
from unittest.mock import Mock

import pytest

from finality.core.event import ORDER_LABEL
from finality.index import follow_log
from finality.index.read_index import IndexReader
from finality.index.run_merging import inherit
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import change_of_entry, index_runs, run_entry

FAILING = run_entry("a", 1, "", phase="FAILED", delta={"phase": "UNMET"}, message="secret", attempts=1)
RUNNING = run_entry("a", 2, "", attempts=2)
CANCELLED = run_entry("a", 2, "CANCELLED", phase="CANCELLED", attempts=2)
REOPENED = run_entry("a", 3, "UNPROVEN", kind="amendment", phase="RUNNING", end="", attempts=3)
FAILED = run_entry("a", 1, "VIOLATED", attempts=1)
REPAIRED = run_entry("a", 2, kind="amendment", attempts=2)


def forwards(writer, changes):
    for change in changes:
        writer.write([change], {})


def backwards(writer, changes):
    writer.write(changes[-1:], {})
    for change in reversed(changes[:-1]):
        writer.write([], {}, earlier=[change.run], past=[change])


def in_one_batch(writer, changes):
    for change in reversed(changes[:-1]):
        inherit(changes[-1].run, change.run)
    writer.write(changes[-1:], {})


@pytest.mark.parametrize("read", [forwards, backwards, in_one_batch])
@pytest.mark.parametrize(
    ("entries", "outcome", "miss"),
    [
        ([FAILING, RUNNING], "", ""),
        ([FAILING, RUNNING, CANCELLED], "CANCELLED", "VIOLATED"),
        ([FAILING, RUNNING, CANCELLED, CANCELLED | {"kind": "amendment"}], "CANCELLED", "VIOLATED"),
        ([FAILED, REOPENED], "VIOLATED", "VIOLATED"),
        ([FAILED, REPAIRED, REOPENED], "SATISFIED", ""),
        ([FAILED, REPAIRED, REOPENED, CANCELLED | {"kind": "amendment", "attempts": 3}], "CANCELLED", ""),
        ([FAILED, CANCELLED], "CANCELLED", ""),
    ],
)
def test_outcome_and_miss_are_independent_of_read_order(tmp_path, read, entries, outcome, miss):
    with closing(IndexWriter(open_tables(tmp_path / "i", "h"))) as writer:
        read(writer, [change_of_entry(entry, number) for number, entry in enumerate(entries, 1)])
    with closing(IndexReader(tmp_path / "i")) as jobs:
        run = jobs.job(FAILED["job"]).run
    assert run.outcome == outcome
    assert run.miss == miss


def test_redaction_hides_the_error_of_an_earlier_attempt(tmp_path):
    index_runs(tmp_path / "i", [FAILING, RUNNING, CANCELLED])
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert jobs.job(FAILED["job"]).run.message == "secret"
        jobs.redacted = lambda: frozenset({FAILED["job"]})
        assert "secret" not in repr(jobs.job(FAILED["job"]))


def test_timers_fire_only_while_the_index_has_been_current_for_a_while(monkeypatch):
    log = Mock(lag=Mock(return_value=0))
    writer = Mock(open_misses=list)
    monkeypatch.setattr(follow_log, "LogReader", lambda *_: log)
    follower = follow_log.LogFollower(writer, {0: Mock()}, None, Mock())
    fired = []
    for now_s in range(100, 300):
        log.ends_fetched_at.return_value = (140 if 140 < now_s < 250 else now_s) * 10**9
        writer.reset_mock()
        follower.fire_timers(now_s, 0)
        fired += [now_s] * writer.mark_overdue.call_count
    assert fired == [*range(130, 171, 5), *range(279, 300, 5)]


@pytest.mark.parametrize("is_request_first", [True, False])
@pytest.mark.parametrize(
    ("original", "tenant", "is_attempt"), [(FAILED, "acme", True), (FAILED, "other", False), (REPAIRED, "acme", False)]
)
def test_an_open_rerun_of_a_miss_is_its_attempt(tmp_path, is_request_first, original, tenant, is_attempt):
    request = {"kind": "command", "job": original["job"], "id": "1" * 32, "requested_by": "ann"}
    rerun = run_entry("b", 2, "", tenant, marks=["RERUN"], labels={ORDER_LABEL: "1" * 32})
    for number, entry in enumerate([original, request, rerun] if is_request_first else [rerun, original, request], 1):
        index_runs(tmp_path / "i", [entry], number)
    with closing(IndexReader(tmp_path / "i")) as jobs:
        assert jobs.job(rerun["job"]).run.is_rerun == is_attempt
        assert jobs.job(original["job"]).run.outcome == original["outcome"]
