"""When the alert on a condition opens, what it remembers, and when it ends."""

from __future__ import annotations

import msgspec

from finality.features.alerts.alert_state import KNOWN, StoredAlert, short_name
from finality.features.alerts.outbox.conditions import (
    add_job,
    end_if_due,
    keep_only,
    remove_job,
)
from support.api.alert_case import HOUR, MINUTE, problem

T = 1_750_000_000_000


def standing(cause: str = "VIOLATED") -> StoredAlert:
    return StoredAlert("acme", "nightly", cause)


def opened(cause: str = "VIOLATED", jobs: int = 1) -> StoredAlert:
    alert = standing(cause)
    for number in range(jobs):
        assert add_job(alert, problem(number, T + number, cause), T + number, HOUR)
    return alert


def test_a_drift_alert_resolves_when_every_job_has_recovered() -> None:
    alert = opened("DRIFT", jobs=3)
    assert not remove_job(alert, "acme/canonical/nightly/training/other", T + MINUTE)
    for number in range(3):
        assert not end_if_due(alert, T + 40 * 24 * HOUR, HOUR)
        assert remove_job(alert, problem(number, T).job, T + MINUTE)
    assert end_if_due(alert, T + MINUTE, HOUR), "at once: it is certain"


def test_an_alert_that_reopens_soon_keeps_its_id_and_does_not_flap() -> None:
    alert = opened("PROBE")
    first = alert.id
    job = problem(0, T).job
    remove_job(alert, job, T + MINUTE)
    assert end_if_due(alert, T + MINUTE, HOUR)
    assert add_job(alert, problem(0, T + 2 * MINUTE, "PROBE"), T + 2 * MINUTE, HOUR)
    assert alert.id == first
    assert alert.turn == 3
    for minute in range(3, 60, 2):
        assert remove_job(alert, job, T + minute * MINUTE)
        assert not end_if_due(alert, T + minute * MINUTE, HOUR)
        assert add_job(alert, problem(0, T + (minute + 1) * MINUTE, "PROBE"), T + (minute + 1) * MINUTE, HOUR)
    assert remove_job(alert, job, T + HOUR)
    assert not end_if_due(alert, T + 2 * HOUR - 1, HOUR)
    assert end_if_due(alert, T + 2 * HOUR, HOUR)
    assert add_job(alert, problem(0, T + 4 * HOUR, "PROBE"), T + 4 * HOUR, HOUR)
    assert alert.id != first, "another day, another alert"


def test_an_alert_of_any_size_fits_into_a_record() -> None:
    alert = standing()
    item = "x" * 10_000
    for number in range(3 * KNOWN):
        long = {f"{item}{place}": item for place in range(50)} if number < 20 else {"phase": "SUCCEEDED"}
        key = f"acme/canonical/nightly/{'k' * 480}/{number}"
        add_job(alert, problem(number, T, owed=long, got=long, job=key, proof=item, text=item), T, HOUR)
    assert alert.count == 3 * KNOWN
    assert len(msgspec.json.encode(alert)) < 100 * KNOWN
    assert [row.lacks for row in alert.worst] == [50] * 5, "the worst, not the last"
    assert end_if_due(alert, T, HOUR) is False
    assert keep_only(alert, {short_name(problem(0, T).job)}, T)
    assert alert.count == 0
    assert end_if_due(alert, T, HOUR)


def test_resynchronizing_keeps_only_the_jobs_that_are_still_broken() -> None:
    alert = opened("DRIFT", jobs=3)
    assert not keep_only(alert, {short_name(problem(number, T).job) for number in range(5)}, T + MINUTE)
    assert keep_only(alert, {short_name(problem(1, T).job)}, T + MINUTE)
    assert [row.job for row in alert.worst] == [problem(1, T).job]
    assert alert.count == 1
