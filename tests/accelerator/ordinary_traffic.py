"""Hourly jobs as pings, `finality exec`, OpenLineage and Airflow report them, and a site that runs in process."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from datetime import UTC, datetime
from random import Random
from typing import NamedTuple
from uuid import UUID

import yaml
from msgspec.structs import replace

from finality.api.intake.script_runs import ScriptReport, record_of
from finality.core.contracts.contract import compile_contract
from finality.core.event import decode_event, encode_event
from finality.core.hashing import encode
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.jobs.fold import Fold
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters
from finality.core.records import COMMAND, HISTORY, KIND, TICK, Record
from finality.features.contracts.stored_runs import Effort
from finality.features.contracts.suggest import suggest_from_events
from finality.features.schedules.dry_run_schedules import RecordedSchedules
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest.map_batch import BatchMapper, Session

FIRST = 1_777_852_800  # 2026-05-04T00:00Z
SECOND = 10**9
VALIDATOR_DELAY_S = 2


class GeneratedRun(NamedTuple):
    name: str
    id: str
    slot: int
    start: int
    end: int
    rows: int
    has_failed: bool


class Report(NamedTuple):
    """time: when it is sent, in seconds."""

    time: int
    source: str
    value: bytes


def hourly_runs(series, first_hour, hours):
    """Each series takes between some seconds and some minutes. About one run in thirty fails."""
    rng = Random(first_hour)
    for hour in range(first_hour, first_hour + hours):
        for number in range(series):
            slot = FIRST + hour * 3_600 + number % 12 * 300
            start = slot + rng.randint(0, 3)
            end = start + int((8, 40, 200)[number % 3] * rng.uniform(0.8, 1.2))
            ident = str(UUID(int=rng.getrandbits(128), version=4))
            yield GeneratedRun(f"job-{number}", ident, slot, start, end, rng.randint(900, 1_100), rng.random() < 1 / 30)


def _script_report(time, report, is_ping):
    event = decode_event(record_of("default", report, is_ping).value)
    labels = {name: value for name, value in event.labels.items() if name != "finality.delayed"}  # by today's clock
    return Report(time, "canonical", encode_event(replace(event, labels=labels)))


def _ending(run, **fields):
    failure = {"phase": "FAILED", "reason": "ERROR", "message": 'Traceback:\n  File "a.py"\nOSError: the disk is full'}
    result = failure if run.has_failed else {"phase": "SUCCEEDED"}
    return ScriptReport(run.name, run.id, end=run.end * SECOND, **result, **fields)


def final_pings(run):
    return [_script_report(run.end, _ending(run), True)]


def pings(run):
    start = ScriptReport(run.name, run.id, "RUNNING", start=run.start * SECOND)
    end = _ending(run, start=start.start, metrics={"exit_code": str(int(run.has_failed))})
    return [_script_report(run.start, start, True), _script_report(run.end, end, True)]


def wrapper(run):
    start = ScriptReport(run.name, run.id, "RUNNING", start=run.start * SECOND, host="web-1")
    metrics = {"exit_code": str(int(run.has_failed)), "cpu_seconds": "0.25", "rows": str(run.rows)}
    end = _ending(run, start=start.start, host="web-1", metrics=metrics)
    return [_script_report(run.start, start, False), _script_report(run.end, end, False)]


def _iso(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def _lineage_report(time, kind, name, ident, facets, **more):
    record = {"eventType": kind, "eventTime": _iso(time), "job": {"namespace": "prod", "name": name}, **more}
    return Report(time, "openlineage", json.dumps(record | {"run": {"runId": ident, "facets": facets}}).encode())


def lineage(run):
    table = {"namespace": "db", "name": run.name, "outputFacets": {"outputStatistics": {"rowCount": run.rows}}}
    error = {"errorMessage": {"message": "the disk is full"}} if run.has_failed else {}
    return [
        _lineage_report(run.start, "START", run.name, run.id, {}),
        _lineage_report(run.end, "FAIL" if run.has_failed else "COMPLETE", run.name, run.id, error, outputs=[table]),
    ]


def airflow(run):
    """A DAG run with three tasks, of which the last can fail."""
    dag_run = {"run_type": "scheduled", "run_after": _iso(run.slot), "start_date": _iso(run.start)}
    own = {"airflowDagRun": {"dagRun": dag_run}}
    reports = [_lineage_report(run.start, "START", run.name, run.id, own)]
    states = {"extract": "success", "clean": "success", "load": "failed" if run.has_failed else "success"}
    for number, (task, state) in enumerate(states.items()):
        facets = {
            "parent": {"run": {"runId": run.id}, "job": {"namespace": "prod", "name": run.name}},
            "airflow": {"dagRun": dag_run, "task": {"task_id": task, "retries": 0}, "taskInstance": {"try_number": 1}},
        }
        for step, kind in enumerate(("START", "FAIL" if state == "failed" else "COMPLETE"), number):
            time = run.start + step * (run.end - run.start) // 3
            reports.append(_lineage_report(time, kind, f"{run.name}.{task}", f"{run.id[:-1]}{number}", facets))
    last = own | {"airflowState": {"tasksState": states}}
    return [*reports, _lineage_report(run.end + 1, "FAIL" if run.has_failed else "COMPLETE", run.name, run.id, last)]


def reports_of(reporter, runs):
    return sorted((report for run in runs for report in reporter(run)), key=lambda report: report.time)


def _sources():
    return {name: with_rules(source_by_name(name), RuleSettings()) for name in ("canonical", "openlineage")}


def _events(reports):
    sources = _sources()
    return [(one.time, event) for one in reports for event in sources[one.source].map(one.value, ()).events]


def suggested_contracts(reports):
    """The documents that `contracts suggest` prints for these reports."""
    found = suggest_from_events((event for _, event in _events(reports)), "UTC", Effort(10**6, 600))
    return [yaml.safe_load(one.text) for one in found.contracts]


def with_validator(reports, documents):
    """The reports, and the events with which the validator gives runs their slots."""
    schedules = RecordedSchedules([compile_contract(encode(document)) for document in documents])
    started = {}
    for time, event in _events(reports):
        schedules.take(event, encode_event(event))
        if event.phase not in ("", "PENDING"):
            started.setdefault(event.job, time)
    added = [
        Report(started[event["job"]] + VALIDATOR_DELAY_S, "canonical", encode(event))
        for event in schedules.events()
        if event["job"] in started
    ]
    return sorted([*reports, *added], key=lambda report: report.time)


class Site:
    """Ingest and the fold of one partition. counts: those of ingest. entries: all that the fold has made."""

    def __init__(self, documents, now):
        voters = (Voters(1, "primary", ("r1",)),)
        self.fold = Fold(Genesis(1, str(now * SECOND), "n", Parameters(), 1, "primary", voters, FOLD_VERSION))
        self.counts = Counter()
        self.entries = []
        self._position = 1
        sources = _sources()
        self._places = {name: SourcePartition(name, name[0].upper() * 22, 0) for name in sources}
        self._sessions = {place: Session(0) for place in self._places.values()}
        self._offsets = Counter()
        self._mapper = BatchMapper(1, lambda topic, *_: sources[topic], {}, 10**6, self.counts)
        for number, document in enumerate(documents, 1):
            self._step(COMMAND, encode({"document": document, "epoch": 1, "number": number, "op": "contract"}))
        self.tick(now)

    def _step(self, kind, value, headers=()):
        self._position += 1
        self.entries += [made.entry for made in self.fold.step(self._position, kind, None, value, headers)]

    def tick(self, now):
        self._step(TICK, encode({"at": str(now * SECOND)}))

    def send(self, reports, now, headers=()):
        batch = []
        for report in reports:
            record = Record(0, self._offsets[report.source], None, report.value, headers, now * 1_000)
            self._offsets[report.source] += 1
            batch.append(RawRecord(self._places[report.source], record))
        for out in self._mapper.map(batch, self._sessions):
            self._step(dict(out.headers)[KIND], out.value, out.headers)

    def follow(self, reports):
        """Each report arrives at its own time, between two ticks."""
        by_time = defaultdict(list)
        for report in reports:
            by_time[report.time].append(report)
        for now, own in by_time.items():
            self.tick(now)
            self.send(own, now)
            self.tick(now + 1)
        self.tick(max(by_time) + 120)

    def import_history(self, reports, now):
        """All reports arrive at once, as `finality replay --history` sends them."""
        for at in range(0, len(reports), 2_000):
            self.send(reports[at : at + 2_000], now, ((HISTORY, b"true"),))
            now += 1
            self.tick(now)
        self.tick(now + 120)
