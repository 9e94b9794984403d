"""Events of our own as programs and people write them: what is read, and what a refusal says."""

import json
import pickle

import pytest
from msgspec.structs import replace

from finality.core.errors import Rejected
from finality.core.event import MAX_WORD, Event, encode_event
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical

JOB = "default/ours/default/job/1"
AT = "1796075725532000000"
SOURCE = Canonical(SourceSettings())


def event_of(source=SOURCE, **fields):
    return source.map(json.dumps({"job": JOB} | fields).encode(), ()).events[0]


def refusal_of(**fields):
    with pytest.raises(Rejected) as refusal:
        event_of(**fields)
    return refusal.value


@pytest.mark.parametrize(
    ("given", "at", "precision"),
    [
        (1796075725, "1796075725000000000", "s"),
        (1796075725.532, AT, "ms"),
        (1796075725532, AT, "ms"),
        (1796075725532000, AT, "us"),
        (1796075725532000000, AT, "ns"),
        ("1796075725532", AT, "ms"),
        ("1796075725", "1796075725000000000", "s"),
        ("1796075725532000", AT, "us"),
        ("2026-11-30T21:15:25.532Z", "1796073325532000000", "ms"),
        ("2026-11-30T22:15:25.532+01:00", "1796073325532000000", "ms"),
        ("2026-11-30 21:15:25", "", ""),  # no zone: not certain
    ],
)
def test_a_time_of_any_unit_is_read(given, at, precision):
    event = event_of(at=given, phase="SUCCEEDED")
    assert event.at == at
    assert event.precision == precision
    assert event.phase == "SUCCEEDED"


def test_time_without_zone_is_reported_or_uses_the_configured_zone():
    fields = json.dumps({"job": JOB, "end": "2026-11-30 21:15:25"}).encode()
    assert SOURCE.map(fields, ()).unknown == ("end without a zone: name it with --zone, or in the setting zone",)
    mapped = Canonical(SourceSettings(zone="UTC")).map(fields, ())
    assert mapped.events[0].end == "1796073325000000000"
    assert mapped.unknown == ()


def test_canonical_event_times_round_trip_unchanged():
    event = Event(at=AT, job=JOB, phase="RUNNING", precision="us", start="1796075000000000000")
    trace = Event(at="201042121678000", job=JOB, precision="ns")
    early = Event(at="201042121678000", end="20104212167800", job=JOB)  # no other unit is of this size
    for one in (event, trace, early, replace(early, precision="us")):
        assert SOURCE.map(encode_event(one), ()).events == (one,)


@pytest.mark.parametrize(
    "given", [17960757255, "179607572", 12345678, "20261130211525", "05", "yesterday", True, [1], 1e300]
)
def test_a_time_whose_unit_is_not_certain_is_refused(given):
    refusal = refusal_of(at=given)
    assert refusal.field == "at"
    assert refusal.found == json.dumps(given)
    assert "RFC 3339" in refusal.wanted


@pytest.mark.parametrize(
    ("field", "given", "read"),
    [
        ("phase", "succeeded", "SUCCEEDED"),
        ("phase", " Failed ", "FAILED"),
        ("revision", 7, "7"),
        ("revision_epoch", "2", "2"),
        ("attempt", "2", 2),
        ("attempt", 2.0, 2),
        ("deleted", "true", True),
        (
            "metrics",
            {"accuracy": 0.93, "loss": 1e-05, "rows": 7, "old": None},
            {"accuracy": "0.93", "loss": "0.00001", "rows": "7"},
        ),
        ("metrics", {"loss": "1e-05", "same": "0.930"}, {"loss": "0.00001", "same": "0.930"}),
        ("labels", {"port": 17, "on": True, "none": None, "list": [1]}, {"port": "17", "on": "true", "list": "[1]"}),
        ("reason", "Out of memory", "OUT_OF_MEMORY"),
        ("name", None, ""),
        ("name", "caf\udce9", "caf\ufffd"),
        ("word", "w" * 300, "w" * (MAX_WORD - 1) + "…"),
        ("conditions", {"approved": "true", "applied": False}, {"approved": True, "applied": False}),
    ],
)
def test_field_values_are_normalized(field, given, read):
    assert getattr(event_of(**{field: given}), field) == read


@pytest.mark.parametrize(
    ("fields", "line"),
    [
        ({"phase": "SUCCESS"}, 'phase is "SUCCESS"; did you mean SUCCEEDED?'),
        ({"phase": "canceled"}, 'phase is "canceled"; did you mean CANCELLED?'),
        ({"metrics": {"m": "93%"}}, 'metrics.m is "93%"; a metric is a number of at most 40 digits, such as 0.93'),
        ({"metrics": {"m": "0,93"}}, 'metrics.m is "0,93"; a metric is a number of at most 40 digits, such as 0.93'),
        ({"metrics": {"m": True}}, "metrics.m is true; a metric is a number of at most 40 digits, such as 0.93"),
        ({"phases": "FAILED"}, "'phases' is no field of an event; did you mean 'phase'?"),
        ({"precision": "minutes"}, 'precision is "minutes"; it is s, ms, us, ns or none'),
        (
            {"lease": {"holder": "h", "op": "take"}},
            'lease.op is "take"; it is none of grant, keep, release',
        ),
        ({"lease": 7}, "lease is 7; Expected `object | null`, got `int`"),
        ({"attempt": -1}, "attempt is -1; it must be a whole number from 0 to 1000000"),
    ],
)
def test_rejection_shows_field_value_and_expected_form(fields, line):
    refusal = refusal_of(**fields)
    assert refusal.detail == line
    assert refusal.field
    assert refusal.found
    assert refusal.wanted


@pytest.mark.parametrize("value", ["x" * 5000, "\u2028a" * 5000, {"a": ["b"] * 999}])
@pytest.mark.parametrize(
    "field", ["job", "at", "phase", "metrics", "lease", "answers", "parts", "y" * 999, "attempt", "precision"]
)
def test_a_refusal_is_one_line_of_at_most_300_characters(field, value):
    detail = refusal_of(**{field: value}).detail
    assert len(detail) <= 300
    assert len(detail.splitlines()) == 1


def test_rejection_survives_pickling():
    refusal = refusal_of(phase="SUCCESS")
    again = pickle.loads(pickle.dumps(refusal))
    assert vars(again) == vars(refusal)


@pytest.mark.parametrize(
    "spelling",
    [
        "default/ours/a%20b/run/x%20%28nightly%29",
        "default/ours/a b/run/x (nightly)",
        "default/ours/a%20b/run/x%20(nightly)",
        {"tenant": "default", "source": "ours", "instance": "a b", "kind": "run", "id": "x (nightly)"},
    ],
)
@pytest.mark.parametrize("field", ["job", "parent", "root"])
def test_two_spellings_of_a_key_are_one_job(field, spelling):
    assert getattr(event_of(**{field: spelling}), field) == "default/ours/a%20b/run/x%20(nightly)"


def test_small_and_capital_hex_digits_are_one_job():
    keys = {event_of(job=f"default/ours/i/run/a{slash}b").job for slash in ("%2f", "%2F")}
    assert keys == {"default/ours/i/run/a%2Fb"}


def test_structured_job_key_defaults_to_configured_tenant_and_instance():
    source = Canonical(SourceSettings(tenant="acme", instance="prod"))
    event = event_of(source, job={"id": 42}, parent={"kind": "batch", "id": "7"})
    assert event.job == "acme/canonical/prod/job/42"
    assert event.parent == "acme/canonical/prod/batch/7"


@pytest.mark.parametrize(
    "job", [None, "", "a/b", "a/b/c/d/", {"id": ""}, {"ident": "1"}, 7, {"id": "\ud800"}, "a/b/c/d/\ud800"]
)
def test_invalid_job_key_is_rejected(job):
    assert refusal_of(job=job).field.startswith("job")
