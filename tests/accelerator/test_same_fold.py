"""The fold gives the same bytes with and without the accelerator, and so does a state that was saved and loaded."""

from __future__ import annotations

import json
import os
from random import Random

import pytest
from msgspec.structs import replace

from accelerator.plain_jobs import plain_history, python_alone
from accelerator.scheduled_jobs import scheduled_history
from finality.accelerator import ACCELERATOR
from finality.core.hashing import item_sum
from finality.core.jobs.accelerated.state import FastState
from finality.core.jobs.fold import Fold
from finality.core.quorum import accelerated_state_loading
from finality.core.quorum.replica import Replica
from finality.core.quorum.state_topic import MARKER, Contents
from finality.core.records import EVENT, KIND, Record
from support.histories.drawn import HOME, History
from support.histories.retried_runs import retried_history
from support.histories.timed_runs import timed_history

ROUNDS = range(int(os.environ.get("FINALITY_EFFORT", "0")) or 1)
SPLINTERS = (
    *(bytes([byte]) for byte in b'"\\{}[],: -.0e\xff\x00\n'),
    b"\\u0041",
    b"\\ud800",
    b"\\/",
    b"null",
    b'"at":"1",',
)


def compare(history: History, rng: Random) -> tuple[int, int]:
    """How many events the accelerator folded, and how many it left."""
    fast = Replica(history.genesis, 0, HOME)
    with python_alone():
        slow = Replica(history.genesis, 0, HOME)
    fast.unsaved = {}
    slow.unsaved = {}
    counts = [0, 0]
    for record in history.all:
        assert fast.feed(record) == slow.feed(record), record
        assert list(fast.window) == list(slow.window), record
        fast.window.clear(), slow.window.clear()
        state = fast.fold.state
        reference = slow.fold.state
        if rng.random() < 0.05:
            assert sorted(state.items()) == sorted(reference.items())
            assert list(state.tombstones) == list(reference.tombstones)
            assert fast.unsaved == slow.unsaved
            assert len(state.jobs) == len(reference.jobs)
            assert {key: state.at_digest(key) for key in list(state.keys())} == {
                key: reference.at_digest(key) for key in list(reference.keys())
            }
        if rng.random() < 0.02:
            counts = [counts[0] + fast.fold.fast.accelerated, counts[1] + fast.fold.fast.fallbacks]
            items = list(reference.items())
            rng.shuffle(items)
            fast.fold = Fold(fast.genesis, FastState.restore(fast.genesis, items, state.index))
            assert fast.fold.state.digest() == reference.digest()
            fast.fold.state.changed = {}
            reference.changed = {}
    return counts[0] + fast.fold.fast.accelerated, counts[1] + fast.fold.fast.fallbacks


@pytest.mark.parametrize("fields", [{"labels": {"trigger": "scheduled"}}, {"reason": "TIMEOUT"}])
def test_cancelled_runs_that_are_misses_fold_identically(fields):
    history = plain_history(0, length=0)
    for number, phases in enumerate((["CANCELLED"], ["RUNNING", "CANCELLED"])):
        for phase in phases:
            event = {"job": f"default/s/i/run/{number}", "phase": phase, **fields}
            history.records.append(Record(0, 0, None, json.dumps(event).encode(), ((KIND, EVENT),)))
    accelerated, fallbacks = compare(history, Random(0))
    assert accelerated == 1
    assert fallbacks == 2


@pytest.mark.parametrize("first", [round_ * 60 + part for round_ in ROUNDS for part in (0, 30)])
def test_random_histories_fold_identically(first):
    """Every other history lacks what most often moves a job to Python: the fields of a retry and of a limit."""
    omitted = ((), ("attempt", "start", "upto"))
    counts = [compare(plain_history(seed, omit=omitted[seed % 2]), Random(seed)) for seed in range(first, first + 30)]
    accelerated, fallbacks = map(sum, zip(*counts, strict=True))
    assert min(accelerated, fallbacks) > (accelerated + fallbacks) / 5


@pytest.mark.parametrize("first", [round_ * 40 for round_ in ROUNDS])
def test_histories_with_limits_imports_and_reruns(first):
    counts = [compare(timed_history(seed)[0], Random(seed)) for seed in range(first, first + 40)]
    accelerated, fallbacks = map(sum, zip(*counts, strict=True))
    assert accelerated > fallbacks / 10


@pytest.mark.parametrize("first", [round_ * 20 for round_ in ROUNDS])
def test_histories_with_many_attempts(first):
    seeds = range(first, first + 20)
    counts = [compare(retried_history(seed)[0], Random(seed)) for seed in seeds]
    counts += [compare(timed_history(seed + 10_000)[0], Random(seed)) for seed in seeds]
    accelerated, fallbacks = map(sum, zip(*counts, strict=True))
    assert accelerated > fallbacks / 20


@pytest.mark.parametrize("first", [round_ * 40 for round_ in ROUNDS])
def test_histories_of_scheduled_and_imported_runs(first):
    counts = [compare(scheduled_history(seed), Random(seed)) for seed in range(first, first + 40)]
    accelerated, fallbacks = map(sum, zip(*counts, strict=True))
    assert accelerated > fallbacks


def damaged(value: bytes, rng: Random) -> bytes:
    at = rng.randrange(len(value))
    return value[:at] + rng.choice((*SPLINTERS, b"", value[at : at + 20])) + value[at + rng.choice((0, 1, 1, 9)) :]


@pytest.mark.parametrize("first", [round_ * 20 for round_ in ROUNDS])
def test_damaged_events_are_read_or_rejected_alike(first):
    for seed in range(first, first + 20):
        rng = Random(seed)
        history = plain_history(seed)
        records = [
            replace(row, value=damaged(row.value, rng)) if (KIND, EVENT) in row.headers else row
            for row in history.records
        ]
        compare(History(history.genesis, records), rng)


@pytest.mark.parametrize("seed", ROUNDS)
def test_a_damaged_item_never_gives_the_saved_digest(seed):
    rng = Random(seed)
    history = plain_history(seed, 120)
    replica = Replica(history.genesis, 0, HOME)
    for record in history.all:
        replica.feed(record)
    items = list(replica.fold.state.items())
    saved = replica.fold.state.digest()
    jobs = [at for at, item in enumerate(items) if item.startswith(b"j/")]
    for _ in range(600):
        changed = list(items)
        at = rng.choice(jobs)
        changed[at] = damaged(items[at], rng)
        try:
            assert (FastState.restore(replica.genesis, changed, 0).digest() == saved) == (changed == items)
        except ValueError, TypeError, LookupError:
            assert changed != items


def test_the_sum_over_items_is_that_of_hashlib():
    rng = Random(1)
    items = [rng.randbytes(size) for size in (*range(700), *range(2_600, 2_720), 70_000)]
    total = ACCELERATOR.module.sum_items(items[::2], items[1::2])
    assert int.from_bytes(total) == (sum(map(item_sum, items[::2])) - sum(map(item_sum, items[1::2]))) % 2**2048


@pytest.mark.parametrize("most", [2**20, 300])
@pytest.mark.parametrize("seed", range(5))
def test_the_state_topic_is_read_alike_also_when_python_takes_over(monkeypatch, seed, most):
    monkeypatch.setattr(accelerated_state_loading, "_MAX_BYTES", most)
    rng = Random(seed)
    fast = accelerated_state_loading.FastContents()
    slow = Contents()
    for number in range(400):
        key = rng.choice((MARKER, *[b"j/%d" % rng.randrange(40)] * 8, b"t"))
        value = rng.choice((None, *[b"7 [%d,1]" % rng.choice((0, number))] * 4)) if key != MARKER else b"%d" % number
        fast.read_all([(key, value)]), slow.read(key, value)
    items = list(fast.items())
    assert sorted(items) == sorted(slow.items())
    assert fast.marker == slow.marker
    assert fast.records == slow.records
    finals = [int(item.split(b"[")[1][:-3]) for item in items if item.startswith(b"j/")]
    assert fast.is_ordered == (most > 300) == (finals == sorted(finals))
    assert list(fast.rows()) == list(slow.rows())
