"""What each source costs: real records to canonical events as bytes, which is what ingest does with them.

Recorded sets as they are; sources that have none get the events of a recorded set in their own form. What was mapped is
held against the truth tables first: a source that is quick because it is wrong fails here.
"""

from __future__ import annotations

import gc
from datetime import UTC, datetime
from functools import partial
from statistics import median

import orjson

from bench.bench_parts import bare_cost
from bench.bench_rows import Row, Table, cpu_us
from finality.core.errors import Rejected
from finality.core.event import check_event, encode_event
from finality.sources.base import Headers, Reading, Source
from finality.sources.declared.document import load_source_documents
from finality.sources.declared.mapping import compile_source
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from support.histories.borg_history import event_records, sample_events
from support.records.mapped_files import map_file
from support.records.reduce_events import reduce_events
from support.records.truth_tables import SETS, table_status, truth_of

_SOME = 20_000
_ROUNDS = 15
_GOAL = 1.5
_MAPPING = """
apiVersion: finality.dev/v1alpha1
kind: Source
metadata: {name: payments, tenant: acme}
spec:
  id: job_id
  name: job.name
  at: ts
  phase: {from: status, map: {STARTED: RUNNING, COMPLETED: SUCCEEDED, ERROR: FAILED}}
  metrics: {latency_ms: latency_ms}
  labels: {zone: zone}
  message: error.text
"""
_ENVELOPE: Headers = (
    ("content-type", b"application/json"),
    ("ce_id", b"1"),
    ("ce_source", b"/bench"),
    ("ce_specversion", b"1.0"),
    ("ce_type", b"dev.finality.event.v1"),
)
_CDEVENT = (
    b'{"context":{"specversion":"0.5.0","id":"%d","source":"/ci","type":"dev.cdevents.taskrun.finished.0.3.0",'
    b'"timestamp":"2026-11-30T20:00:00Z"},"subject":{"id":"run-%d","content":{"taskName":"build","outcome":"success"}}}'
)


def _map(source: Source, readings: list[Reading]) -> int:
    """Map, check and encode, as ingest does; how many events."""
    events = 0
    for reading in readings:
        try:
            mapped = source.map(reading.value, reading.headers)
        except Rejected:
            continue
        for event in mapped.events:
            check_event(event)
            encode_event(event)
            events += 1
    return events


def _recorded() -> dict[str, list[Reading]]:
    found = {}
    for one in SETS:
        source = source_by_name(one.source)
        events = [event for file in one.files for event in map_file(source, file).events]
        told = {job: table_status(state.table_phase) for job, state in reduce_events(events).items()}
        assert told == truth_of(one), f"{one.source} does not say what its table says"
        found[one.source] = [reading for file in one.files for reading in source.read(file)][-_SOME:]
    return found


def sources() -> list[Table]:
    """One row for each source."""
    own = [Reading(event.value.replace(b'"us"', b'"ns"')) for event in sample_events()[:_SOME]]  # times of a trace
    work = {
        "canonical": own,
        "cloudevents": [Reading(reading.value, tuple(_ENVELOPE)) for reading in own],
        "cdevents": [Reading(_CDEVENT % (number, number)) for number in range(_SOME)],
        **_recorded(),
    }
    gc.freeze()
    bare = bare_cost(event_records(sample_events()[:40_000]))
    rows = []
    for name, readings in work.items():
        source = with_rules(source_by_name(name), RuleSettings())
        events = _map(source, readings)
        assert events, f"{name} made nothing of its records"
        repeat = max(1, 2_000 // len(readings))  # small sets several times, so that the clock can tell

        def run(source: Source = source, readings: list[Reading] = readings, repeat: int = repeat) -> int:
            for _ in range(repeat):
                _map(source, readings)
            return repeat * len(readings)

        cost = cpu_us(run)
        size = sum(len(reading.value) for reading in readings) / len(readings)
        note = f"{1e6 / cost:,.0f} records/CPU s of {size:,.0f} bytes, {events / len(readings):.2f} events/record"
        rows.append(Row(name, cost, "µs/record", cost / bare, note))
    return [Table("Sources: map, check and encode, real records", rows), _declared()]


def _declared() -> Table:
    """A path-only mapping against `canonical`, on records that give the same events. The two take turns."""
    mapping = compile_source(load_source_documents(_MAPPING, "bench")[0])
    canonical = source_by_name("canonical")
    rows = []
    times = {
        "milliseconds": lambda number: 1_796_075_725_532 + number,
        "RFC 3339": lambda number: datetime.fromtimestamp(1_796_075_725.532 + number, UTC).isoformat(),
    }
    for spelling, time_of in times.items():
        theirs = [Reading(orjson.dumps(_own_record(number, time_of(number)))) for number in range(_SOME // 4)]
        events = [mapping.map(reading.value, ()).events[0] for reading in theirs]
        ours = [Reading(encode_event(event)) for event in events]  # The form that canonical reads fastest.
        assert [canonical.map(reading.value, ()).events[0] for reading in ours] == events
        rounds = [
            (cpu_us(partial(_map, mapping, theirs), 1), cpu_us(partial(_map, canonical, ours), 1))
            for _ in range(_ROUNDS)
        ]
        cost = median(one for one, _ in rounds)
        ratio = median(one / other for one, other in rounds)
        note = f"{ratio:.2f} times canonical (the goal is at most {_GOAL})"
        rows.append(Row(f"path-only mapping, times in {spelling}", cost, "µs/record", None, note))
    return Table("A declared source against canonical", rows)


def _own_record(number: int, time: object) -> dict[str, object]:
    status = ("STARTED", "COMPLETED", "STARTED", "ERROR")[number % 4]
    record = {"job_id": f"a{number // 2}", "job": {"name": "settle"}, "status": status, "ts": time, "zone": "eu-1"}
    return record | {"latency_ms": number} | ({"error": {"text": "timeout"}} if status == "ERROR" else {})
