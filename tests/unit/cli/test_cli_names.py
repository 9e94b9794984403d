"""Commands show a job's name, series, message and URL, and a dry run finds missed runs."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from finality.cli import jobs
from finality.core.errors import UsageError
from finality.core.hashing import encode
from finality.core.log.read_entries import CertifiedEntry
from finality.core.notes import Notes
from finality.core.results.latest_entry import latest_entry_of
from finality.site.jobs import LatestEntries
from support.command import CommandResult, faults_of, finality
from support.histories.small_partition import BASE, JOB, Partition

HOSTILE = "no \x1b[2J space\nsecond \x07 line"
DAILY = {"selector": {"series": "billing"}, "expect": {"cron": "0 5 * * *", "grace": "1h"}}


def run(day: int, time: str = "05:01", **more: Any) -> dict[str, Any]:
    at = f"2026-05-{day:02}T{time}:00Z"
    return {"job": {"id": f"{day}-{time}"}, "series": "billing", "phase": "SUCCEEDED", "start": at, "at": at, **more}


def dry_run(folder: Path, spec: dict[str, Any], events: list[dict[str, Any]], *words: str) -> CommandResult:
    (folder / "c.yaml").write_text(json.dumps({**BASE, "metadata": {"name": "c"}, "spec": spec}))
    (folder / "events").write_text("\n".join(map(json.dumps, events)))
    return finality("contracts", "dry-run", "c.yaml", "events", *words, folder=folder)


@pytest.mark.parametrize(
    ("fourth", "missed"),
    [
        ([], 1),
        ([run(4)], 0),
        ([run(4, labels={"trigger": "manual"})], 1),
        ([run(4, labels={"trigger": "backfill"}, slot="2026-05-04T05:00:00Z", phase="RUNNING"), run(4)], 1),
        ([run(4, slot="2026-04-20T05:00:00Z", phase="RUNNING"), run(4)], 1),
        ([run(4, "05:08", labels={"trigger": "scheduled"}, slot="2026-05-04T05:07:00Z")], 0),
        ([run(4, "06:01", labels={"trigger": "scheduled"}, slot="2026-05-04T05:00:00Z")], 1),
    ],
    ids=["none", "scheduled", "manual", "backfill", "for another day", "slot off by minutes", "too late"],
)
def test_a_dry_run_finds_the_run_that_never_came(tmp_path: Path, fourth: list[Any], missed: int) -> None:
    done = dry_run(tmp_path, DAILY, [run(5), *fourth, run(3)], "--json", "--fail-on", "VIOLATED")
    found = [(row["job"][-17:], row["series"]) for row in done.document["results"] if row["reason"] == "NEVER_BEGAN"]
    assert done.code == missed
    assert found == [("2026-05-04T05:00Z", "billing")] * missed
    assert faults_of("contracts-dry-run", done.document) == []


def test_a_dry_run_counts_the_deadline_from_the_slot(tmp_path: Path) -> None:
    events = [run(3, "05:50", phase="RUNNING"), run(3, "05:50", at="2026-05-03T07:10:00Z")]
    assert dry_run(tmp_path, DAILY | {"deadline": "2h"}, events, "--json").document["by_outcome"] == {"EXPIRED": 1}


def test_a_dry_run_that_selects_nothing_shows_the_names_that_it_saw(tmp_path: Path) -> None:
    events = [run(3, name="load\x1b"), run(4, name="load\x1b")]
    spec = DAILY | {"selector": {"job": "typo"}}
    done = dry_run(tmp_path, spec, events)
    assert done.out.splitlines()[1].split() == ["canonical", "job", "billing", "load\\x1b", "2"]
    assert "'expect' was not checked" in done.err
    document = dry_run(tmp_path, spec, events, "--json").document
    assert document["names"][0]["series"] == "billing"
    assert faults_of("contracts-dry-run", document) == []


def test_offline_commands_apply_the_configured_rules(tmp_path: Path) -> None:
    settings = '[redact]\nmask_messages = ["space"]\n[sources.canonical]\nurl_template = "https://ci.example/{series}"'
    (tmp_path / "rules.toml").write_text(settings)
    assert "billing: second   line\n" in dry_run(tmp_path, {}, [run(3, phase="FAILED", message=HOSTILE)]).out
    check = ("sources", "check", "events")
    dry = ("contracts", "dry-run", "c.yaml", "events")
    for words, member in ((check, "jobs"), (dry, "results")):
        (job,) = finality("--config", "rules.toml", *words, "--json", folder=tmp_path).document[member]
        assert (job["message"], job["url"]) == (HOSTILE.replace("space", "***"), "https://ci.example/billing")
    unconfigured = finality(*check, folder=tmp_path)
    assert "billing" in unconfigured.out
    assert "\x1b" not in unconfigured.out


def test_jobs_list_and_show_name_the_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("finality.api.backend.notes.private_notes", lambda site: Notes())
    part = Partition(fold=3)
    part.event("PENDING", at=1, name="load", series="billing", url="https://ci.example/1", labels={"a": "\x1b"})
    part.event("RETRYING", at=2, message=HOSTILE)
    history = [
        CertifiedEntry(n, n, 0, encode(row), b"", bytes(32), 0, 1, 1, ()) for n, row in enumerate(part.entries, 1)
    ]
    _, latest = latest_entry_of(history[-1])
    monkeypatch.setattr("finality.cli.direct_access.chosen_site", lambda *_: SimpleNamespace(genesis=part.genesis))
    monkeypatch.setattr("finality.cli.direct_access._places", Mock(side_effect=UsageError("psycopg is missing")))
    monkeypatch.setattr("finality.api.backend.runs.history_of", lambda *_: (0, history))
    monkeypatch.setattr(
        "finality.api.backend.runs.latest_entries", lambda *_: LatestEntries({JOB: (0, latest)}, [], {})
    )

    def out(*words: str) -> str:
        return CliRunner().invoke(jobs.app, words, catch_exceptions=False).stdout

    assert out("show", JOB).splitlines()[:5] == [
        "name     load",
        "series   billing",
        "message  no \\x1b[2J space",
        "         second \\x07 line",
        "url      https://ci.example/1",
    ]
    assert "\x1b" not in out("show", JOB) + out("list")
    assert out("list", "--name", "bill").splitlines()[1].split()[:2] == [JOB, "load"]
    assert JOB not in out("list", "--name", "payroll")
    assert faults_of("jobs-show", json.loads(out("show", JOB, "--json"))) == []
    assert faults_of("jobs-list", json.loads(out("list", "--json"))) == []
