"""A report that reveals an earlier creation shortens the deadline timer, in every implementation of the fold."""

from __future__ import annotations

from random import Random

import pytest

from support.histories.long_partition import MINUTE, SECOND, START, LongPartition, key
from support.histories.small_partition import JOB


def hung_run(queued_s, second_report):
    """Return the seconds from the start of a run that hangs to its outcome, and that outcome."""
    part = LongPartition({"deadline": "10m", "settle": "none"})
    created = START - queued_s * SECOND
    part.event("RUNNING", start=START, at=START)
    part.wait(SECOND)
    if second_report == "RUNNING":
        part.event("RUNNING", created=created, start=START, at=START + SECOND)
    else:
        part.event("PENDING", at=created)
    while not part.outcomes() and part.time < START + 20 * MINUTE:
        part.wait(SECOND)
    assert part.outcomes() == ["outcome EXPIRED"]
    return (part.time - START) // SECOND, part.last(JOB)


@pytest.mark.parametrize("second_report", ["RUNNING", "PENDING"])
@pytest.mark.parametrize(
    ("queued_s", "expired_s"),
    [(90, 510), (61, 539), (60, 601), (570, 62), (3_600, 62)],
)
def test_a_hung_run_expires_by_the_creation_that_a_later_report_names(queued_s, expired_s, second_report):
    assert hung_run(queued_s, second_report)[0] == expired_s


def test_the_lateness_counts_from_that_creation():
    _, entry = hung_run(3_600, "RUNNING")
    assert entry["actual"]["deadline"] == "1h1m2s"


def test_a_timer_that_is_nearly_due_gets_no_further_minute():
    part = LongPartition({"deadline": "10m", "settle": "none"})
    part.event("RUNNING", start=START, at=START)
    part.wait(1)
    part.wait(590 * SECOND)
    part.event("PENDING", at=START - 5 * MINUTE)
    part.wait(10 * SECOND)
    assert part.outcomes() == ["outcome EXPIRED"]


@pytest.mark.parametrize("log_time", ["ticks", "events"])
@pytest.mark.parametrize("seed", range(4))
def test_the_implementations_agree_on_reports_of_any_age(seed, log_time):
    """`LongPartition` compares the entries after each record."""
    rng = Random(seed)
    spec = {"deadline": rng.choice(("40s", "3m", "10m")), "settle": rng.choice(("none", "30s"))}
    part = LongPartition(spec, log_time=log_time)
    for number in range(400):
        chances = {"at": 0.95, "created": 0.3, "start": 0.4}
        ages = {name: rng.choice((0, 5, 60, 61, 130, 900)) for name in chances if rng.random() < chances[name]}
        fields = {name: part.time - age * SECOND for name, age in ages.items()}
        if rng.random() < 0.2:
            fields["attempt"] = rng.randint(1, 2)
        phase = rng.choice(("PENDING", "RUNNING", "RUNNING", "RUNNING", "FAILED"))
        part.event(phase, key(number // 4 + rng.randint(0, 2)), **fields)
        if rng.random() < 0.7:
            part.wait(rng.choice((1, 7, 20)) * SECOND)
        if number % 97 == 0:
            part.restart()
    assert sum(entry.get("outcome") == "EXPIRED" for entry in part.entries) > 10
