"""Sources report a run's start, end and last values without guessing."""

import json

import pytest

from finality.core.errors import UsageError
from finality.sources.registry import source_by_name
from finality.sources.suggesting.suggest import suggest_source
from support.records.declared_sources import event_of, source_in, source_of

T = 1_796_075_725
BASE = "id: i\nphase: s\n"


def ns(seconds):
    return str((T + seconds) * 10**9)


@pytest.mark.parametrize(
    ("spec", "value", "times"),
    [
        ("startedAt: t\nduration: d", 90, (ns(0), ns(90))),
        ("startedAt: t\nduration: d", 0, (ns(0), ns(0))),
        ("startedAt: t\nduration: d", "25:00:01", (ns(0), ns(90_001))),
        ("startedAt: t\nduration: {from: d, scale: 60}", "1.5", (ns(0), ns(90))),
        ("endedAt: t\nduration: {from: d, unit: ms}", 2000, (ns(-2), ns(0))),
        ("at: t\nduration: d", 5, (ns(-5), "")),
        ("startedAt: t\nendedAt: t\nduration: d", 5, (ns(0), ns(0))),
    ],
)
def test_a_duration_gives_the_missing_time(spec, value, times):
    event = event_of(BASE + spec, {"i": 1, "s": "failed", "t": T, "d": value})
    assert (event.start, event.end) == times


@pytest.mark.parametrize(("status", "value"), [("running", 5), ("failed", -1), ("failed", "NaN"), ("failed", 10**18)])
def test_an_open_run_or_a_bad_duration_gives_no_end(status, value):
    source = source_of(BASE + "startedAt: t\nduration: d")
    mapped = source.map_decoded({"i": 1, "s": status, "t": T, "d": value}, (), None, -1)
    assert mapped.events[0].end == ""
    assert bool(mapped.unknown) == (status == "failed")


def test_a_status_marks_the_start():
    spec = "id: i\nat: t\nphase: {from: s, map: {go: RUNNING, beat: RUNNING}}\nstartsOn: [go]"
    assert [event_of(spec, {"i": 1, "s": word, "t": T}).start for word in ("go", "beat")] == [ns(0), ""]
    for wrong in (spec.replace("[go]", "[og]"), spec.replace("at: t\n", "")):
        with pytest.raises(UsageError, match="startsOn"):
            source_of(wrong)


@pytest.mark.parametrize(("more", "end"), [({}, ""), ({"duration_seconds": 60}, ns(60)), ({"elapsed_ms": 3000}, ns(3))])
def test_a_draft_never_takes_the_start_for_the_end(more, end):
    record = {"run_id": 1, "status": "succeeded", "start_time": T, **more}
    (event,) = source_in(suggest_source([record])).map_decoded(record, (), None, -1).events
    assert (event.start, event.at, event.end) == (ns(0), end, end)


@pytest.mark.parametrize("value", [float("nan"), float("inf"), "NaN", "oops"])
@pytest.mark.parametrize("spec", ["metrics: {loss: m.loss}", "metricsFrom: m"])
def test_a_metric_that_is_not_a_number_is_unreadable(spec, value):
    mapped = source_of(BASE + spec).map(json.dumps({"i": 1, "s": "failed", "m": {"loss": value}}).encode(), ())
    assert mapped.events[0].metrics == {"loss": "NaN"}


@pytest.mark.parametrize("pods", [{}, {"active": 1}, {"failed": 1}, {"uncountedTerminatedPods": {"failed": ["a"]}}])
def test_a_kubernetes_job_starts_with_its_first_pod(pods):
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "namespace": "b", "uid": "c"}}
    job["status"] = {"startTime": "2026-05-04T02:00:00Z", **pods}
    (event,) = source_by_name("kubernetes").map(json.dumps(job).encode(), ()).events
    assert (event.phase, bool(event.start)) == (("RUNNING", True) if pods else ("PENDING", False))
