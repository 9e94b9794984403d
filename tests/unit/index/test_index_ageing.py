"""The job index after a year: old jobs leave it, it starts on a log without a head, and it says when it is behind."""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest
from litestar.testing import TestClient
from msgspec.structs import replace
from typer.testing import CliRunner

from finality.api.backend.notes import NoteStore
from finality.api.backend.server_backend import FollowingBackend
from finality.api.caller_identity import EVERYBODY
from finality.api.http.app import build_app
from finality.api.http.change_stream import Changes
from finality.api.service import HttpService
from finality.cli import jobs as jobs_command
from finality.core.errors import Failed, IntegrityFault, Retry
from finality.core.event import Event
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import LogView
from finality.core.names import Names
from finality.core.notes import Notes
from finality.core.quorum.replica import Replica
from finality.features.objectives import verification
from finality.features.objectives.documents import LogPosition
from finality.host.shared_resources import Shared
from finality.index import backfill, catch_up_status, follow_log, horizon, job_index
from finality.index.job_index import JobIndex
from finality.index.job_query import JobQuery
from finality.index.past_entries import complete_since
from finality.index.write_index import IndexWriter
from finality.options import IndexOptions
from finality.runtime.telemetry.collect import ServiceMetrics
from finality.runtime.telemetry.health import Pulse
from finality.runtime.telemetry.http_endpoints import Address
from finality.settings import Context
from finality.site import jobs, log_reader
from support.api.api_case import CONTRACT, api_dependencies
from support.api.reports import report_and_files
from support.command import faults_of
from support.histories.borg_history import HOME, encoded_event, event_records, initial_records
from support.histories.log_history import MemoryLog, certified_log

DAY_MS = 86_400_000
FIRST_MS = 1_700_000_000_000
OPEN = "acme/canonical/prod/run/open"
PREFIX = "acme/canonical/prod/run/day-"
DAYS = 40


class Site:
    """An `OpenSite` with a job that never ends, and then one finished job per day. head: the first retained offset."""

    def __init__(self) -> None:
        events = [Event(job=OPEN, phase="RUNNING", at="5", start="5")]
        events += [Event(job=f"{PREFIX}{day}", phase="SUCCEEDED", at=str(10 + day)) for day in range(DAYS)]
        rows = [encoded_event(event) for event in events]
        self.genesis_value, records = certified_log(rows, 1, CONTRACT)
        self.log = [replace(row, timestamp=FIRST_MS + row.offset * DAY_MS) for row in records]
        self.genesis = decode_genesis(self.genesis_value)
        self.home = HOME
        self.names = Names()
        self.kafka = None
        self.is_mirrored = False
        self.head = 0
        replica = Replica(self.genesis_value, 0, HOME)
        view = LogView(self.genesis_value, 0, HOME)
        for record in (*initial_records(self.genesis_value, CONTRACT), *event_records(rows)):
            replica.feed(record)
        replica.fold.state.drop_tombstones([f"{PREFIX}{day}" for day in range(DAYS - 3)])
        for record in self.log[:-1]:
            view.read(record)
        block = SimpleNamespace(offset=len(self.log) - 1, before=view.tip)
        self.saved: Any = SimpleNamespace(block=block, state=replica.fold.state, marker=SimpleNamespace(index=999))

    def reader(self, kind: str, starts: dict[int, int]) -> MemoryLog:
        return MemoryLog(self.log)

    def last_state(self, *_: object, needed: bool) -> Any:
        if self.saved is None and needed:
            raise IntegrityFault("RETENTION_OVERTOOK", "no state covers the deleted records")
        return self.saved

    def cut_before(self, day: int) -> None:
        self.head = next(row.offset for row in self.log if f"{PREFIX}{day}".encode() in (row.value or b""))


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> Site:
    made = Site()
    for module in (log_reader, backfill, horizon):
        monkeypatch.setattr(module, "start_offsets", lambda *_: {0: made.head})
    for module in (log_reader, follow_log):
        monkeypatch.setattr(module, "last_state", made.last_state)
    monkeypatch.setattr(horizon, "last_records", lambda *_: made.log[-1:])
    monkeypatch.setattr(horizon, "offsets_at", lambda *where: {0: sum(row.timestamp < where[-1] for row in made.log)})
    monkeypatch.setattr(backfill, "read_to_end", lambda *where, upto: made.log[where[-1] : upto])
    monkeypatch.setattr(backfill, "_ENTRIES", 8)
    monkeypatch.setattr(follow_log, "end_offsets", lambda *_: {0: len(made.log)})
    monkeypatch.setattr(follow_log, "describe", lambda *_: ("topic-id", 1))
    monkeypatch.setattr(follow_log.AliasFollower, "read", lambda _: None)
    monkeypatch.setattr(follow_log, "_RECORDS", 10)
    monkeypatch.setattr(job_index, "open_site", lambda *_, **__: made)
    monkeypatch.setattr(job_index, "_PRUNE_S", 0)
    return made


def index_in(folder: Path, days: int = 400) -> closing[JobIndex]:
    return closing(JobIndex(Context(sites={}, index=IndexOptions(days)), "primary", folder / "index"))


def catch_up(index: JobIndex) -> None:
    for _ in range(100):
        index.step()
        if not index.jobs.catching_up:
            return
    raise AssertionError(index.jobs.catching_up)


def days_in(index: JobIndex) -> list[int]:
    found = [day for day in range(DAYS) if index.jobs.job(f"{PREFIX}{day}") is not None]
    assert len(index.jobs.page(JobQuery(text="day-"), 100)[0]) == len(found)
    assert index.jobs.counts(JobQuery()).total() == len(found) + 1, "and the open job"
    return found


def api_of(index: JobIndex) -> TestClient[Any]:
    return TestClient(
        build_app(api_dependencies(index.jobs, Changes()), SimpleNamespace(principal=lambda *_: EVERYBODY))
    )


def test_finished_jobs_leave_the_index_by_age_and_open_ones_stay(site: Site, tmp_path: Path) -> None:
    with index_in(tmp_path) as index:
        catch_up(index)
        assert days_in(index) == list(range(DAYS)), "the wall clock alone deletes nothing"
    with index_in(tmp_path, days=9) as index:
        catch_up(index)
        assert days_in(index) == list(range(30, DAYS))
        assert index.jobs.job(OPEN) is not None


@pytest.mark.parametrize("restarts", [False, True])
def test_a_new_index_reads_no_further_back_than_its_retention(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, restarts: bool
) -> None:
    offsets: list[int] = []

    def read_to_end(*where: Any, upto: int) -> list[Any]:
        offsets.append(where[-1])
        return site.log[where[-1] : upto]

    monkeypatch.setattr(backfill, "read_to_end", read_to_end)
    monkeypatch.setattr(backfill, "_ENTRIES", 2)
    monkeypatch.setattr(IndexWriter, "prune", lambda *_: 0)
    progress = []
    for _ in range(3 * restarts):
        with index_in(tmp_path, days=9) as index:
            index.step()
            progress.append(index.jobs.catching_up)
    assert progress == [catch_up_status.catching_up_with(left) for left in (7, 5, 3)][: len(progress)]
    with index_in(tmp_path, days=9) as index:
        catch_up(index)
        assert days_in(index) == list(range(30, DAYS))
        assert index.jobs.ask(complete_since) == site.log[-1].timestamp - 9 * DAY_MS
    assert min(offsets) == len(site.log) - 10


def test_without_a_saved_state_a_new_index_reads_the_whole_log(site: Site, tmp_path: Path) -> None:
    site.saved = None
    with index_in(tmp_path, days=9) as index:
        catch_up(index)
        assert days_in(index) == list(range(30, DAYS))


@pytest.mark.sqlite_only
def test_jobs_that_leave_the_index_also_leave_its_search(site: Site, tmp_path: Path) -> None:
    with index_in(tmp_path, days=9) as index:
        catch_up(index)
    with closing(sqlite3.connect(tmp_path / "index")) as base:
        assert base.execute("select count(*) from entries").fetchone() == (11,)
        assert base.execute("select count(*) from words where words match 'day'").fetchone() == (10,)


def test_the_lag_counts_what_is_read_but_not_yet_written(site: Site, tmp_path: Path, monkeypatch) -> None:
    """One fetch returns the whole log, as it does after an import."""
    monkeypatch.setattr(follow_log, "_RECORDS", 1_000)
    monkeypatch.setattr(follow_log, "_ENTRIES", 8)
    monkeypatch.setattr(catch_up_status, "_FAR_ENTRIES", 20)
    write = IndexWriter.write
    seen = []

    def watched(*words, **named):
        seen.append((index.metrics()[1].value, index.behind(), bool(index.jobs.catching_up)))
        write(*words, **named)

    with index_in(tmp_path) as index, patch.object(IndexWriter, "write", watched):
        catch_up(index)
        assert index.metrics()[1].value == 0
        assert days_in(index) == list(range(DAYS))
    assert seen[0] == (len(site.log), -1, True)
    assert len(seen) > 4
    assert all(lag > 0 and is_catching_up for lag, _, is_catching_up in seen)


def test_an_unknown_job_is_503_until_the_index_has_caught_up(site: Site, tmp_path: Path) -> None:
    with index_in(tmp_path) as index, api_of(index) as client:
        index.step()
        for part in ("contract-state", "history", "orders"):
            answer = client.get(f"/api/v1/jobs/{PREFIX}39/{part}")
            assert answer.status_code == 503
            assert answer.headers["retry-after"] == "2"
            assert "catching up" in answer.json()["detail"]
        assert client.get(f"/api/v1/jobs/{PREFIX}0/contract-state").status_code == 200
        catch_up(index)
        assert client.get(f"/api/v1/jobs/{PREFIX}39/contract-state").status_code == 200
        assert client.get(f"/api/v1/jobs/{PREFIX}40/contract-state").status_code == 404


def test_a_partial_index_never_looks_like_a_complete_list(site: Site, tmp_path: Path) -> None:
    lists = ("jobs", "series", "summary", "achievement?at=2023-11-15T00:00:00Z")
    with index_in(tmp_path) as index, api_of(index) as client:
        index.step()
        for path in lists:
            assert "records left" in client.get(f"/api/v1/{path}").headers["finality-incomplete"], path
        assert [client.get(f"/api/v1/jobs.{kind}").status_code for kind in ("csv", "ndjson")] == [503, 503]
        catch_up(index)
        for path in (*lists, "jobs.csv"):
            response = client.get(f"/api/v1/{path}")
            assert response.status_code == 200, path
            assert response.headers.get("finality-incomplete") is None, path


def test_the_api_is_not_ready_until_the_index_has_caught_up(site: Site, tmp_path: Path) -> None:
    access: Any = None
    backend = FollowingBackend(Shared(Context(sites={}), "primary", tmp_path / "index"), NoteStore())
    with closing(HttpService(backend, access, [], Address("127.0.0.1", 0))) as service:
        pulse = Pulse()
        ServiceMetrics({}, pulse, dict).watch(service)
        service.step()
        pulse.beat()
        assert "catching up" in pulse.lacks_readiness()
        while service.step():
            pulse.beat()
        assert pulse.lacks_readiness() == ""


@pytest.fixture(params=["new", "outdated", "interrupted"])
def aged(request: pytest.FixtureRequest, site: Site, tmp_path: Path) -> Iterator[JobIndex]:
    """An index on a log that has lost its first 20 days."""
    if request.param == "outdated":
        with index_in(tmp_path) as index, patch.object(follow_log, "_RECORDS", 2):
            index.step()
            assert days_in(index) == []
    site.cut_before(20)
    if request.param == "interrupted":
        with index_in(tmp_path) as index:
            index.step()
            assert index.jobs.catching_up
    with index_in(tmp_path) as index:
        catch_up(index)
        yield index


def test_the_whole_retained_log_is_indexed_when_its_head_is_gone(aged: JobIndex) -> None:
    assert days_in(aged) == list(range(20, DAYS))
    assert sum(row.all for row in aged.jobs.achieved(0, 2**40).values()) == 20, "each outcome counts once"
    with api_of(aged) as client:
        for day in (20, 38, 39):
            assert client.get(f"/api/v1/jobs/{PREFIX}{day}/contract-state").json()["proof"]["chain"]
        state = client.get(f"/api/v1/jobs/{OPEN}/contract-state").json()
    assert (state["phase"], state["final"], state["proven"], state["proof"]["chain"]) == ("RUNNING", False, False, "")
    assert state["expected"]["metrics.accuracy"] == ">= 0.92"
    assert state["actual"]["phase"] == "RUNNING"


def test_an_open_job_without_entries_comes_from_the_saved_state(site: Any) -> None:
    assert jobs.saved_job(site, OPEN, [0]) is None, "a whole log needs no saved state"
    site.cut_before(20)
    found = jobs.saved_job(site, OPEN, [0])
    assert found is not None
    assert found["phase"] == "RUNNING"
    assert found["outcome"] == ""
    assert found["contract"][0] == "nightly-models"
    assert jobs.saved_job(site, f"{PREFIX}0", [0]) is None


def test_the_index_waits_for_a_saved_state_instead_of_ending_its_service(site: Site, tmp_path: Path) -> None:
    site.cut_before(20)
    saved, site.saved = site.saved, None
    with index_in(tmp_path) as index:
        with pytest.raises(Retry, match="needs a saved state"):
            index.step()
        site.saved = saved
        catch_up(index)
        assert days_in(index) == list(range(20, DAYS))


def test_jobs_show_prints_the_saved_state_without_a_proof(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    site.cut_before(20)
    monkeypatch.setattr("finality.cli.direct_access.chosen_site", lambda *_: site)
    monkeypatch.setattr("finality.cli.direct_access._places", lambda site: ([], []))
    monkeypatch.setattr("finality.api.backend.runs.history_of", lambda *_: (0, []))
    monkeypatch.setattr("finality.api.backend.notes.private_notes", lambda site: Notes())
    assert "no proof" in CliRunner().invoke(jobs_command.app, ["show", OPEN], catch_exceptions=False).stdout
    shown = json.loads(CliRunner().invoke(jobs_command.app, ["show", OPEN, "--json"]).stdout)
    assert (shown["phase"], shown["proven"], faults_of("jobs-show", shown)) == ("RUNNING", False, [])


def test_a_report_is_recomputed_from_a_log_without_a_head(site: Any, tmp_path: Path, monkeypatch: Any) -> None:
    site.cut_before(20)
    view = LogView(site.genesis_value, 0, HOME)
    blocks = [entries for record in site.log[:-1] if (entries := view.read(record)) and record.offset >= site.head]
    monkeypatch.setattr(verification, "blocks_before", lambda *_: reversed(blocks))
    site.name, site.records = "primary", lambda kind, partition, offset: site.log[offset:]
    with index_in(tmp_path) as index:
        catch_up(index)
        report = report_and_files(index.jobs, (10, 100))[0]
    with verification.index_up_to(site, report.positions, lambda count: None) as again:
        computed = report_and_files(again, (10, 100))[0]
    assert (computed.contracts, computed.without_contract) == (report.contracts, report.without_contract) != ([], [])
    assert computed.complete_since == report.complete_since != ""
    expired = [LogPosition(partition=0, index=1, chain="")]
    with pytest.raises(Failed, match="has expired"), verification.index_up_to(site, expired, lambda count: None):
        pass
