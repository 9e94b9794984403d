"""`finality jobs` shows a run's attempts."""

from __future__ import annotations

import json
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from finality.cli import job_list, jobs
from finality.cli.job_attempts import show_amendments, show_attempts
from finality.core.errors import UsageError
from finality.core.event import ORDER_LABEL
from finality.core.log.genesis import decode_genesis
from finality.core.notes import Notes
from finality.core.results.latest_entry import latest_entry_of
from finality.site.jobs import LatestEntries
from support.api.rerun_chain import CHAIN, RerunChain
from support.api.retried_runs import MANY, RETRIED, SINGLE, retried_runs
from support.command import faults_of
from support.histories.long_partition import MINUTE, START
from support.histories.small_partition import JOB, Partition


@pytest.fixture
def output(tmp_path, monkeypatch):
    with closing(retried_runs(tmp_path)) as case:
        site = SimpleNamespace(genesis=decode_genesis(case.genesis))
        rows = {key: (0, row) for key, row in map(latest_entry_of, case.entries()) if row is not None}
        monkeypatch.setattr("finality.api.backend.notes.private_notes", lambda site: Notes())
        monkeypatch.setattr("finality.cli.direct_access.chosen_site", lambda *_: site)
        monkeypatch.setattr("finality.cli.direct_access._places", Mock(side_effect=UsageError("psycopg is missing")))
        monkeypatch.setattr("finality.api.backend.runs.history_of", lambda _, __, key, order: case.history(key, 0))
        monkeypatch.setattr("finality.api.backend.runs.latest_entries", lambda *_: LatestEntries(rows, [], {}))
        yield lambda *words: CliRunner().invoke(jobs.app, words, catch_exceptions=False).stdout


def lines_of(text):
    return [" ".join(line.split()) for line in text.splitlines()]


def test_show_lists_the_attempts(output):
    lines = lines_of(output("show", RETRIED))
    first = lines.index("attempt started duration phase result decides")
    assert lines[first + 1 : first + 6] == [
        "1 2027-01-15 08:00:00Z 2m FAILED VIOLATED",
        "2 2027-01-15 08:10:00Z 2m SUCCEEDED VIOLATED yes",
        "3 2027-01-15 08:20:00Z 2m CANCELLED CANCELLED",
        "attempt 1: KeyError: '<b>id'",
        "attempt 2: missed metrics.accuracy (0.5)",
    ]
    assert "not listed" not in output("show", RETRIED)
    assert "2 other attempts are not listed" in output("show", MANY)
    assert "attempt" not in output("show", SINGLE)


def test_the_json_has_the_attempts_only_if_there_are_several(output):
    shown = json.loads(output("show", RETRIED, "--json"))
    assert shown["attempt_history"] == shown["history"][-1]["attempt_history"]
    assert faults_of("jobs-show", shown) == []
    assert "attempt_history" not in output("show", SINGLE, "--json")
    listed = json.loads(output("list", "--json"))
    assert {job["key"]: len(job.get("attempt_history", ())) for job in listed["jobs"]} == {
        SINGLE: 0,
        RETRIED: 3,
        MANY: 11,
    }
    assert faults_of("jobs-list", listed) == []


def test_an_overtaken_attempt_has_a_remark(capsys):
    show_attempts([{"number": 1, "phase": "RUNNING"}, {"number": 2, "phase": "RUNNING"}])
    assert lines_of(capsys.readouterr().out)[3:] == ["attempt 1: reported no ending, and a later attempt has followed"]


def test_a_try_that_was_repeated_has_failed(capsys):
    part = Partition({"settle": "none"}, fold=5)
    part.event("RUNNING", attempt=1, at=1, start=1)
    part.event("RETRYING", attempt=1, at=3, start=1, end=3, message="exit code 4")
    part.event("FAILED", attempt=2, at=9 * 10**9, start=5 * 10**9, end=9 * 10**9)
    show_attempts(part.entries[-1]["attempt_history"])
    lines = lines_of(capsys.readouterr().out)
    assert "at most 5s" in lines[1]
    assert lines[3:] == ["attempt 1: failed, and was retried", "attempt 1: exit code 4"]


def test_each_amendment_says_what_it_changed(capsys):
    part = Partition({"settle": "none"}, fold=5)
    part.event("FAILED", attempt=1, at=1)
    part.event(attempt=1, at=1, message="disk full")
    part.event("RUNNING", attempt=2, at=2)
    part.event("SUCCEEDED", attempt=2, at=3)
    origin = {"sender": "local", "arrived": str(START)}
    show_amendments([entry | (origin if entry["kind"] == "amendment" else {}) for entry in part.entries])
    assert [line.partition("Z: ")[2] for line in lines_of(capsys.readouterr().out)] == [
        "it changed message",
        "attempt 2 reported RUNNING",
        "attempt 2 reported SUCCEEDED; the outcome changed from VIOLATED to SATISFIED",
    ]


def test_only_the_latest_amendments_are_printed(capsys):
    part = Partition({"settle": "none"}, fold=5)
    for attempt in range(1, 26):
        part.event("FAILED", attempt=attempt, at=attempt)
    origin = {"sender": "local", "arrived": str(START)}
    show_amendments([entry | (origin if entry["kind"] == "amendment" else {}) for entry in part.entries])
    omitted, *lines = lines_of(capsys.readouterr().out)
    assert omitted == "4 earlier amendments not shown; --json lists all"
    assert [line.partition("Z: ")[2] for line in lines] == [f"attempt {one} reported FAILED" for one in range(6, 26)]


@pytest.mark.parametrize(("marks", "shown"), [([], "CANCELLED"), (["CUT_SHORT"], "CANCELLED, a miss")])
def test_the_list_says_if_a_cancelled_run_is_a_miss(marks, shown):
    job = {"key": JOB, "ended": "", "phase": "CANCELLED", "outcome": "CANCELLED", "delta": {}, "marks": marks}
    assert job_list._row(job)[3] == shown


def test_an_attempt_names_its_rerun(tmp_path, capsys):
    with closing(RerunChain(tmp_path)) as chain:
        show_attempts(chain.case.history(CHAIN, 0)[1][-1].decoded()["attempt_history"])
    assert f"attempt 3: rerun {chain.reruns[1]}" in capsys.readouterr().out


def test_attempt_0_is_the_missed_slot(capsys):
    part = Partition(
        {"settle": "none", "compensations": [{"on": "VIOLATED", "action": "rerun", "backoff": "1s"}]}, fold=5
    )
    part.tick(START)
    part.event("FAILED", at=START, reason="NEVER_BEGAN")
    part.tick()
    part.tick(MINUTE)
    (request,) = [entry["id"] for entry in part.entries if entry["kind"] == "command"]
    times = {"start": START + MINUTE, "at": START + 2 * MINUTE}
    part.event("SUCCEEDED", "default/s/i/run/2", labels={ORDER_LABEL: request}, repairs=request, **times)
    show_attempts([entry for entry in part.entries if entry.get("job") == JOB][-1]["attempt_history"])
    assert lines_of(capsys.readouterr().out)[1:] == [
        "missed slot FAILED VIOLATED",
        "1 2027-01-15 08:01:00Z 1m SUCCEEDED SATISFIED yes",
        "attempt 1: rerun default/s/i/run/2",
    ]
