"""The fold's own evidence of jobs says what the truth tables and the rules say, in any order of the records."""

from __future__ import annotations

import csv
import gzip
from functools import cache

import pytest

from finality.core.event import ENDED, Event
from finality.core.jobs.job import NO_TIME, Job
from finality.sources.base import SourceSettings
from finality.sources.registry import source_by_name
from support.records.folded import folded
from support.records.mapped_files import DATA, SHIPPED, event_orderings, map_file
from support.records.reduce_events import reduce_events
from support.records.truth_tables import openlineage_job

FILES = [
    ("openlineage", "openlineage/events.ndjson.gz"),
    ("dbt", "dbt/structured-logs.jsonl.gz"),
    ("google-borg", "google-borg-2011/job-events-rare.csv"),
    ("kubernetes", "kubernetes/objects.ndjson"),
    ("github", "github-actions/polls.ndjson"),
    ("github", "github-actions/webhooks.ndjson"),
    ("gitlab", "gitlab/webhooks.ndjson"),
    ("jenkins", "jenkins/notifications.ndjson"),
    ("temporal", "temporal/histories.ndjson.gz"),
    ("slurm", "slurm/sacct.log"),
]
CONFLICTS = [
    "ansiblejob/aj-1",
    "check-run/701",
    "run/8005",
]
CONTRADICTED = [
    *CONFLICTS,
    "job/j-both",
]


@cache
def read(name: str, file: str) -> list[Event]:
    settings = SourceSettings(zone="Europe/Berlin") if name == "slurm" else SourceSettings()
    return map_file(source_by_name(name, settings), DATA / file).events


def short(key: str) -> str:
    return key.split("/", 3)[3]


def told(job: Job) -> tuple[str, ...]:
    times = ["" if time == NO_TIME else str(time) for time in (job.start, job.end)]
    return ("CONFLICT", *times) if job.conflict else (job.phase, job.reason, job.word, *times)


@pytest.mark.parametrize(("name", "file"), FILES)
def test_fold_agrees_with_reference_reducer_in_any_order(name: str, file: str) -> None:
    events = read(name, file)
    expected = {
        key: (
            ("CONFLICT", state.start, state.end)
            if state.phase == "CONFLICT"
            else (state.phase, state.reason, state.word, state.start, state.end)
        )
        for key, state in reduce_events(events).items()
    }
    for order, mixed in event_orderings(events):
        assert {key: told(job) for key, job in folded(mixed).items()} == expected, order


def test_the_fold_finds_the_described_contradictions_and_no_other() -> None:
    jobs = {short(key): job for name, file in FILES for key, job in folded(read(name, file)).items()}
    assert sorted(key for key, job in jobs.items() if job.conflict) == CONFLICTS
    assert sorted(key for key, job in jobs.items() if job.rivals) == sorted(CONTRADICTED)


def test_fold_gives_expected_phase_for_every_openlineage_run() -> None:
    jobs = folded(read(*FILES[0]))
    with (DATA / "openlineage" / "runs.expected.tsv").open(encoding="utf-8") as lines:
        for row in csv.DictReader(lines, delimiter="\t"):
            phase = jobs[openlineage_job(row)].phase
            assert (phase if phase in ENDED else "ACTIVE" if phase else "UNKNOWN") == row["expected"]


@pytest.mark.slow
def test_fold_matches_the_trace_for_all_54042_borg_jobs() -> None:
    phases = {0: "PENDING", 1: "RUNNING", 2: "FAILED", 3: "FAILED", 4: "SUCCEEDED", 5: "CANCELLED", 6: "INCONCLUSIVE"}
    path = SHIPPED / "borg-jobs.csv.gz"
    last: dict[str, tuple[int, int]] = {}
    for line in gzip.decompress(path.read_bytes()).decode().splitlines():
        time, _, ident, code, _ = line.split(",")
        if int(code) < 7:
            last[ident] = max(last.get(ident, (0, 0)), (int(time), int(code)))
    expected = {f"default/google-borg/default/job/{ident}": phases[code] for ident, (_, code) in last.items()}
    events = map_file(source_by_name("google-borg"), path).events
    for order, mixed in event_orderings(events, seeds=(7,)):
        assert {key: job.phase for key, job in folded(mixed).items()} == expected, order
