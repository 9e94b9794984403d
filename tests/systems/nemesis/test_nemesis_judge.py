"""The judge notices each kind of broken promise in a history that is otherwise right."""

import pytest

from systems.nemesis.judge import GAP, Observed, Period, violations
from systems.nemesis.outside import Call, Published
from systems.nemesis.workload import WorkloadRun

HEALTHY = WorkloadRun("run-0001", "a", "http", "succeeds", 0.0, 5.0, 5.0)
FAILED = WorkloadRun("run-0002", "a", "topic", "fails", 0.0, 5.0, 5.0)
BEATS = [Call(float(at), "/heartbeat", {}) for at in range(0, 600, 60)]


def entry(outcome, kind="outcome", at=10.0, marks=()):
    return Published(at, {"kind": kind, "outcome": outcome, "marks": marks})


def alert(at, job, summary=""):
    data = {"alert": job, "summary": summary, "jobs": [{"job": job}]}
    return Call(at, "/", {"type": "finality.alert.opened", "data": data})


def judged(healthy=None, failed=None, at_dr=None, **changes):
    entries = {HEALTHY.name: healthy or [entry("SATISFIED")], FAILED.name: failed or [entry("VIOLATED")]}
    faults = [Period("freeze Redis", 0.0, 400.0, frozenset({"redis"}))]
    published = {"primary": entries, "dr": entries if at_dr is None else at_dr}
    observed = Observed([HEALTHY, FAILED], [], faults, published, [alert(12.0, FAILED.name)], [], BEATS, [])
    return violations(observed._replace(**changes))


def test_a_right_history_has_no_violation():
    assert judged() == []


def test_a_run_that_expired_in_a_recorded_gap_may_page():
    healthy = [entry("EXPIRED", marks=[GAP]), entry("SATISFIED", "amendment")]
    assert judged(healthy, job_alerts=[alert(12.0, FAILED.name), alert(12.0, HEALTHY.name)]) == []


def test_a_long_delay_is_allowed_if_an_alert_or_the_missing_heartbeat_has_reported_it():
    late = [entry("VIOLATED", at=400.0)]
    assert judged(failed=late, system_alerts=[alert(200.0, "STALLED", "no answer (REDIS)")]) == []
    assert judged(failed=late, heartbeats=BEATS[:2]) == []


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"failed": [entry("VIOLATED"), entry("VIOLATED")]}, "it has 2 outcomes"),
        ({"at_dr": {}}, "at dr, it has 0 outcomes"),
        ({"failed": [entry("SATISFIED")]}, "its last outcome is SATISFIED"),
        ({"healthy": [entry("EXPIRED"), entry("SATISFIED", "amendment")]}, "it was EXPIRED without the mark"),
        ({"job_alerts": []}, "nobody was notified"),
        ({"job_alerts": [alert(12.0, FAILED.name), alert(12.0, HEALTHY.name)]}, "a receiver was paged"),
        ({"actions": [Call(12.0, f"/action/{HEALTHY.name}", {})]}, "an action was started"),
        ({"rejections": ["HTTP 400"]}, "a report was rejected"),
        ({"failed": [entry("VIOLATED", at=400.0)]}, "while the heartbeat continued"),
        ({"failed": [entry("VIOLATED", at=400.0)], "system_alerts": [alert(390.0, "STALLED", "(REDIS)")]}, "waited"),
        ({"system_alerts": [alert(200.0, "KAFKA_UNREACHABLE")]}, "does not fit"),
        ({"system_alerts": [alert(900.0, "STALLED", "no answer (REDIS)")]}, "does not fit"),
    ],
)
def test_a_broken_promise_is_noticed(changes, text):
    assert any(text in line for line in judged(**changes))
