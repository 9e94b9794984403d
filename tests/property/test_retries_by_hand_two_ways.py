"""The fold and the verifier number retries by hand by their starts, in any order of their reports."""

import json
from random import Random

import pytest
from msgspec.structs import replace

from finality.api.intake.script_runs import ScriptReport, record_of
from finality.core.errors import UsageError
from finality.core.event import BY_START, decode_event, encode_event
from finality.core.jobs.job import NUMBERED_BY_START
from finality.core.records import EVENT, KIND
from support.histories.drawn import History
from support.histories.long_partition import HOUR, MINUTE, START, LongPartition, key
from support.histories.retried_runs import retried_history
from support.histories.three_ways import compare

JOB = key(1)
CONTRACT = {"deadline": "10m", "targetState": {"phase": "SUCCEEDED", "metrics": {"rows": "> 10"}}}
BEGIN = START - 9 * HOUR


def one_try(start_ns, phase, rows=11, took_ns=MINUTE, **fields):
    """Return the two events that the API makes of one try."""
    began = ScriptReport("backup", "7", "RUNNING", start_ns, **fields)
    ended = replace(began, phase=phase, end=start_ns + took_ns, metrics={"rows": str(rows)})
    return [replace(decode_event(record_of("default", one)[1]), job=JOB) for one in (began, ended)]


def first_call(last_phase):
    return [
        *one_try(BEGIN, "FAILED", will_retry=True),
        *one_try(BEGIN + 2 * MINUTE, "FAILED", will_retry=True, is_retry=True, earlier_tries=1),
        *one_try(BEGIN + 4 * MINUTE, last_phase, is_retry=True, earlier_tries=2),
    ]


def by_hand(hours, phase, **fields):
    return one_try(BEGIN + hours * HOUR, phase, is_retry=True, **fields)


def result_of(events, pause_ns=0, **options):
    part = LongPartition(CONTRACT, **options)
    for event in events:
        part.record(EVENT, encode_event(event))
        part.wait(pause_ns)
        part.restart()
    for wait_ns in (1, 2 * MINUTE, 2 * MINUTE):
        part.wait(wait_ns)
    entry = part.last(JOB)
    return entry["outcome"], entry["attempts"], [row["phase"][0] for row in entry.get("attempt_history", ())]


SECOND_TRY = {"is_retry": True, "earlier_tries": 1, "first_try": BEGIN + HOUR}
RUNS = {
    "fails": (first_call("SUCCEEDED") + by_hand(1, "FAILED"), "VIOLATED", "RRSF"),
    "repairs": (first_call("FAILED") + by_hand(1, "FAILED") + by_hand(2, "SUCCEEDED"), "SATISFIED", "RRFFS"),
    "has too few rows": (
        first_call("FAILED") + by_hand(1, "FAILED") + by_hand(2, "SUCCEEDED", rows=0),
        "VIOLATED",
        "RRFFS",
    ),
    "tries twice": (
        first_call("FAILED")
        + by_hand(1, "FAILED", will_retry=True)
        + one_try(BEGIN + HOUR + 2 * MINUTE, "SUCCEEDED", **SECOND_TRY),
        "SATISFIED",
        "RRFRS",
    ),
    "overtakes one that hangs": (
        first_call("FAILED")
        + by_hand(1, "CANCELLED", rows=0, took_ns=5 * MINUTE)
        + one_try(BEGIN + HOUR + 2 * MINUTE, "SUCCEEDED", is_retry=True),
        "SATISFIED",
        "RRFCS",
    ),
    "runs on a host whose clock is behind": (first_call("SUCCEEDED") + by_hand(-1, "FAILED"), "VIOLATED", "RRSF"),
}


@pytest.mark.parametrize("story", RUNS)
def test_the_retry_that_started_last_decides_in_any_order(story):
    events, outcome, phases = RUNS[story]
    rng = Random(story)
    orders = [events, events[::-1], *(rng.sample(events * 2, 2 * len(events)) for _ in range(6))]
    for number, order in enumerate(orders):
        assert result_of(order, number % 2 * MINUTE) == (outcome, len(phases), list(phases)), number


def test_an_ending_joins_its_start_that_release_1_3_has_numbered():
    began, ended = by_hand(1, "SUCCEEDED")
    numbered = replace(began, attempt=4, conditions={}, revision=str(3 * 10**13 + 1), revision_epoch="")
    assert result_of([*first_call("FAILED"), numbered, ended]) == ("SATISFIED", 4, list("RRFS"))


def test_version_6_takes_a_retry_for_a_correction_of_the_last_attempt():
    assert result_of(first_call("SUCCEEDED") + by_hand(1, "FAILED"), fold=6)[1:] == (3, list("RRF"))


def test_a_retry_without_a_start_is_rejected():
    with pytest.raises(UsageError, match="has no start"):
        record_of("default", ScriptReport("backup", "7", "FAILED", is_retry=True))


def as_retry_by_hand(record, rng):
    if (KIND, EVENT) not in record.headers or rng.random() < 0.7:
        return record
    event = json.loads(record.value) | {"conditions": {BY_START: rng.random() < 0.9}}
    if event.get("start") and rng.random() < 0.8:
        event |= {"attempt": 0, "revision": str(rng.randint(1, 3)), "revision_epoch": str(int(event["start"]) // 10**6)}
    return replace(record, value=json.dumps(event).encode())


def test_both_implementations_number_alike_in_runs_with_other_attempts_and_reruns():
    items = set()
    for seed in range(30):
        rng = Random(seed)
        history = retried_history(seed, 150, "ticks")[0]
        items |= compare(History(history.genesis, [as_retry_by_hand(one, rng) for one in history.records]), 23)
    jobs = [json.loads(item.partition(b"\0")[2]) for item in items if item.startswith(b"j/")]
    assert sum(bool(row[15] & NUMBERED_BY_START and row[8] and row[16][0]) for row in jobs) > 10
