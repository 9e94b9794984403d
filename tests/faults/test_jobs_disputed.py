"""A job is quarantined by a command, ends meanwhile, and has its outcome once it is released."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.command import CommandResult, faults_of, finality
from support.waiting import until


def ask(case: Case, *words: str) -> CommandResult:
    """A command of the product."""
    return finality(*words, folder=case.folder, FINALITY_CONFIG=str(case.config))


def test_a_quarantined_job_has_no_outcome_until_it_is_released(case: Callable[..., Case]) -> None:
    here = case()
    work = Workload(borg_rows(60))
    key = next(job for job, outcome in work.outcomes.items() if outcome[1] == "SATISFIED")
    place = max(number for number, event in enumerate(work.events) if event.job == key)
    load = here.feed_load(work)
    here.launch("reconciler", "--lease-ms", "1000")

    def told() -> dict[str, Any]:
        done = ask(here, "jobs", "list", "--limit", "0", "--json")
        assert done.code == 0
        assert faults_of("jobs-list", done.document) == []
        return next((row for row in done.document["jobs"] if row["key"] == key), {})

    until(lambda: load.sent >= place, "the rows before its ending", lambda: load.step(place))
    until(told, "the job")
    done = ask(here, "jobs", "quarantine", key, "--json")
    assert done.code == 0, done
    assert faults_of("jobs-quarantine", done.document) == [], done
    load.finish()
    until(lambda: told()["phase"] == "SUCCEEDED", "its last event")
    assert told()["outcome"] == ""
    assert told()["marks"] == ["QUARANTINED"]
    assert "quarantined" in ask(here, "jobs", "show", key).out
    assert ask(here, "jobs", "release", key).code == 0
    here.await_outcomes(work)
    late = ask(here, "jobs", "quarantine", key)
    assert late.code == 2, late
    assert "is final" in late.err, late
    unknown = ask(here, "jobs", "release", key + "0")
    assert unknown.code == 2, unknown
    assert "no open job" in unknown.err, unknown
    here.judge(work)
