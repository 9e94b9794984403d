"""A mapping gives every field of an event, and rejects or counts what it cannot read."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import asdict

from finality.core.errors import Rejected
from finality.core.event import Answer, Event, Lease, check_event
from finality.options import RedactOptions
from finality.sources.base import NOTHING
from finality.sources.event_rules import RuleSettings
from support.contract_documents import DETERMINISTIC
from support.records.declared_sources import event_of, jobs_of, source_of

AT = "1777860420000000000"  # 2026-05-04T02:07:00Z
EVERYTHING = """
id: {join: [team, run]}
kind: {from: type}
name: job.name
series: {cel: "record.job.name.split('-')[0]"}
phase: {join: [state, result], map: {done/ok: SUCCEEDED, done/*: FAILED}}
reason: result
message: errors[-1].text
url: {template: "https://ci.example.com/{job.name}?team={team}"}
at: ts
createdAt: ts
startedAt: ts
endedAt: ts
scheduledAt: ts
attempt: {from: retries, add: 1}
maxAttempts: {value: 3}
revision: [version, lsn]
revisionEpoch: {from: epoch, default: 4}
parent: up
parentKind: flow
root: up
rootKind: flow
labels: {trigger: {value: manual}, owner: 'tags[key=owner].value'}
labelsFrom: extra
metrics: {seconds: {from: ms, scale: 0.001}}
metricsFrom: counts
conditions: {loaded: loaded}
parts: shards
holder: team
lease: {holder: team, op: {value: keep}}
answers: {command: run, ok: loaded}
deleted: {type: step}
snapshot: "record.retries > 0"
endsChildren: {state: done}
"""
RECORD = {
    **{"team": "a/b", "run": 7, "type": "step", "job": {"name": "etl-1"}, "state": "done", "result": "timed out"},
    **{"errors": [{"text": "x"}, {"text": "token=s3"}], "ts": 1777860420, "retries": 1, "lsn": 9, "up": 6, "ms": 1500},
    **{"tags": [{"key": "owner", "value": "ann"}], "extra": '{"zone": 1}', "counts": {"rows": 0}, "loaded": True},
    "shards": [1, "b"],
}
FULL = source_of(EVERYTHING)


def test_a_mapping_sets_every_field() -> None:
    job = "acme/pay/default/step/a%252Fb%2F7"
    flow = "acme/pay/default/flow/6"
    event, ending = FULL.map(json.dumps(RECORD).encode(), ()).events
    assert asdict(event) == {
        **{"job": job, "parent": flow, "root": flow, "name": "etl-1", "series": "etl", "message": "token=s3"},
        **{"phase": "FAILED", "word": "done/timed out", "reason": "TIMED_OUT", "precision": "s", "holder": "a/b"},
        **dict.fromkeys(("at", "created", "start", "end", "slot"), AT),
        **{"attempt": 2, "max_attempts": 3, "revision": "9", "revision_epoch": "4", "parts": ["1", "b"]},
        **{"labels": {"trigger": "manual", "owner": "ann", "zone": "1"}, "metrics": {"seconds": "1.5", "rows": "0"}},
        **{"conditions": {"loaded": True}, "lease": Lease("a/b", "keep"), "answers": Answer("7", True)},
        **{"repairs": "", "history": False, "stored": ""},
        **{"deleted": True, "snapshot": True, "ends_children": False, "url": "https://ci.example.com/etl-1?team=a%2Fb"},
    }
    assert ending == Event(job=job, at=AT, ends_children=True)


def test_redaction_applies() -> None:
    rules = RuleSettings(RedactOptions(mask_messages=("token=\\S+",), drop_labels=("owner",)))
    event = FULL.with_rules(rules).map(json.dumps(RECORD).encode(), ()).events[0]
    assert event.message == "***"
    assert "owner" not in event.labels


def test_a_rerun_also_reports_for_the_original_job() -> None:
    source = source_of("id: i\nlabels: {finality.dev/order: request}")
    record = {"i": 1, "request": "a" * 32}
    events = source.with_rules().map_decoded(record, (), None, -1).events
    assert [event.repairs for event in events] == ["", "a" * 32]


def test_values_come_from_the_key_the_headers_and_the_timestamp() -> None:
    source = source_of("id: $key.id\nat: $timestamp\nname: $headers.x.name\nlabels: {k: {cel: 'string(key.id)'}}")
    (event,) = source.map_record(b"\0\0\0\0\7{}", [("x.name", b"n")], b'\0\0\0\0\1{"id": 5}', 1777860420000).events
    assert event.job == "acme/pay/default/job/5"
    assert event.at == AT
    assert event.name == "n"
    assert event.labels == {"k": "5"}


def test_decoded_values_are_read_like_json() -> None:
    source = source_of("id: $key.id\nat: t\nendedAt: p\nname: b\nmetrics: {cost: d}")
    record = {"t": datetime(2026, 5, 4, 2, 7, tzinfo=UTC), "p": {"seconds": 1777860420}, "b": b"x"}
    (event,) = source.map_decoded(record | {"d": Decimal("0.12345678901234567890")}, (), {"id": UUID(int=1)}, -1).events
    assert event.at == AT
    assert event.end == AT
    assert event.name == "x"
    assert event.metrics == {"cost": "0.12345678901234567890"}
    assert event.job.endswith(str(UUID(int=1)))


def test_an_unmapped_status_is_counted_and_never_guessed() -> None:
    source = source_of("id: i\nword: i\nphase: {from: s, map: {ok: SUCCEEDED, tick: IGNORE}, default: PENDING}")
    mapped = source.map(b'{"i": 1, "s": "FAILED"}', ())
    assert [(event.phase, event.word) for event in mapped.events] == [("UNKNOWN", "FAILED")]
    assert mapped.unknown == ("status FAILED",)
    assert source.map(b'{"s": "tick"}', ()) == NOTHING
    assert source.map(b'{"i": 1}', ()).events[0].phase == "PENDING"


def test_envelopes_lists_filters_and_types() -> None:
    source = source_of("""
        unwrap: Message
        each: runs
        where: {$record.env: "prod*", hidden: ""}
        id: id
        types:
          - {where: {t: beat}, skip: true}
          - {where: "item.code == 0", phase: {value: SUCCEEDED}}
          - {where: {t: [end]}, kind: other, phase: {value: FAILED}}
    """)
    runs = [{"id": 1, "code": 0}, {"id": 2, "t": "end"}, {"t": "beat"}, {"t": "new"}, {"t": "end", "hidden": True}]
    records = [{"Message": json.dumps({"env": "prod-1", "runs": runs})}, {"env": "test", "runs": runs}]
    mapped = source.map(json.dumps(records).encode(), ())
    assert [(event.job[17:], event.phase) for event in mapped.events] == [("job/1", "SUCCEEDED"), ("other/2", "FAILED")]
    assert mapped.unknown == ("record type t=new",)


def test_a_deletion_cancels_an_open_job_and_never_undoes_an_ending(tmp_path) -> None:
    source = source_of("id: i\nphase: s\nrevision: v\ndeleted: {op: d}")
    records = [{"i": 1, "s": "succeeded", "v": 1}, {"i": 1, "op": "d", "v": 2}]
    records += [{"i": 2, "s": "running", "v": 1}, {"i": 2, "s": "running", "op": "d", "v": 2}]
    jobs = jobs_of(source, records, tmp_path)
    assert [(job["phase"], job["reason"]) for job in jobs.values()] == [("SUCCEEDED", ""), ("CANCELLED", "DELETED")]


def test_a_tombstone_deletes_only_if_the_document_says_so() -> None:
    assert source_of("id: i").map_record(None, (), b"a", 5) == NOTHING
    source = source_of("id: i\ntombstones: {id: $key}")
    (event,) = source.map_record(None, (), b"a", 1777860420000).events
    assert event == Event(job="acme/pay/default/job/a", at=AT, precision="ms", deleted=True)
    assert source.map(b"null", ()) == NOTHING


def test_a_built_in_source_gets_the_tenant_and_cannot_write_to_another() -> None:
    source = source_of("builtin: canonical\ninstance: eu")
    assert source.map(b'\0\0\0\0\1{"job": {"id": "1"}}', ()).events[0].job == "acme/canonical/eu/job/1"
    with pytest.raises(Rejected, match="only jobs of the tenant acme"):
        source.map(b'{"job": "other/a/b/c/d"}', ())


@pytest.mark.parametrize(
    ("options", "written"),
    [
        *(("", value) for value in (1777860420, 1777860420.0, "1777860420000", 1777860420000000, int(AT))),
        *(("", value) for value in ("2026-05-04T02:07:00Z", "2026-05-04T07:37:00.0+05:30", "2026-05-04 02:07:00 UTC")),
        ("zone: Europe/Berlin", "2026-05-04 04:07:00"),
        ("format: '%d.%m.%y %H:%M', zone: UTC", "4.5.26 2:07"),
        ("format: '%m/%d/%Y %I:%M:%S %p', zone: America/New_York", "5/3/2026 10:07:00 PM"),
        ("format: '%a, %d %b %Y %H:%M:%S %Z'", "Mon, 04 May 2026 02:07:00 GMT"),
        ("format: '%Y%m%d%H%M%S', zone: UTC", 20260504020700),
    ],
)
def test_spellings_of_one_time(options: str, written: object) -> None:
    assert event_of(f"id: i\nat: {{from: t, {options}}}", {"i": 1, "t": written}).at == AT


@pytest.mark.parametrize(
    ("spec", "value", "code"),
    [
        *(("at: v", value, "BAD_EVENT") for value in ("04/05/2026 02:07", 46146.088, 20260504020700, True)),
        ("at: v", "2026-02-30T00:00:00Z", "BAD_EVENT"),
        ("at: {from: v, unit: ms}", 1777860420, "BAD_EVENT"),
        ("at: {from: v, unit: s}", 1777860420000, "BAD_EVENT"),
        ("parent: v", "1.23457E+17", "BAD_EVENT"),
        ("parent: v", 2**70, "BAD_EVENT"),
        ("parent: v", {"a": 1}, "BAD_FIELD"),
        ("attempt: v", 1.5, "BAD_EVENT"),
        ("name: {cel: 'record.v + 1'}", "a", "BAD_FIELD"),
        ("where: 'record.v'", 1, "BAD_FIELD"),
        ("each: v", [{}] * 10_001, "TOO_LARGE"),
    ],
    ids=lambda value: str(value)[:24],
)
def test_a_value_that_could_be_misread_rejects_the_record(spec: str, value: object, code: str) -> None:
    with pytest.raises(Rejected) as error:
        event_of(f"id: i\n{spec}", {"i": 1, "v": value})
    assert error.value.code == code


@pytest.mark.parametrize(
    ("spec", "value", "said"),
    [
        ("at: v", "2026-05-04 02:07:00", "has no time zone"),
        ("at: v\nzone: Europe/Berlin", "2026-10-25 02:30:00", "clock change"),
        ("metrics: {m: v}", "1,200", "metrics.m is not a plain number"),
    ],
)
def test_an_uncertain_value_is_counted_and_the_ending_is_kept(spec: str, value: str, said: str) -> None:
    mapped = source_of(f"id: i\nphase: {{value: FAILED}}\n{spec}").map_decoded({"i": 1, "v": value}, (), None, -1)
    metrics = {"m": "NaN"} if "metrics" in spec else {}
    assert [(event.phase, event.at, event.metrics) for event in mapped.events] == [("FAILED", "", metrics)]
    assert said in mapped.unknown[0]


SCALARS = st.none() | st.booleans() | st.integers() | st.floats() | st.text(st.characters(), max_size=8)
VALUES = st.recursive(
    SCALARS, lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text(), inner, max_size=2)
)


@settings(DETERMINISTIC, max_examples=100)
@given(st.dictionaries(st.sampled_from(sorted(RECORD)), VALUES, max_size=2))
def test_any_record_gives_valid_events_or_is_rejected(changes: dict[str, object]) -> None:
    try:
        mapped = FULL.with_rules().map(json.dumps(RECORD | changes).encode(), ())
    except Rejected:
        return
    for event in mapped.events:
        check_event(event)
    assert json.dumps(mapped.unknown, ensure_ascii=False).encode()
