"""Order and repetition of events change nothing: the effective outcome of each job is the same.

Histories without rules of time (no deadline, settle window, lease, hold or compensation): those are allowed to see
which record came first. The effective outcome is the outcome with its amendments. A job whose newest evidence is an
open phase has none: one order sees it open, another one final and then amended to that open phase.
"""

from __future__ import annotations

import json
import random
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from finality.core.event import OPEN
from finality.core.jobs.fold import Fold
from finality.core.log.genesis import decode_genesis
from finality.core.records import COMMAND, EVENT, KIND, Record
from finality.verify.refold.state_machine import Folding
from support.histories.drawn import JOBS, History, HistoryOptions, histories, seeds
from support.histories.effort import search_settings

TIMELESS = HistoryOptions(timeless=True, records=24)
WHEN = ("amends", "class", "kind", "marks", "time")  # when and how it was said, not what
DESCRIBING = ("attempt_history", "labels", "message", "metrics", "name", "parent", "series", "slot", "url")


def effective(history: History, records: list[Record]) -> dict[str, dict[str, Any]]:
    """What is said of each job in the end, and its description. A late change to that alone is not published."""
    fold = Fold(decode_genesis(history.genesis))
    said: dict[str, dict[str, Any]] = {}
    for position, record in enumerate(records, 2):
        kind = dict(record.headers)[KIND] or b""
        for made in fold.step(position, kind, record.key, record.value, record.headers):
            if made.kind in ("outcome", "amendment"):
                entry = json.loads(made.entry)
                said[entry["job"]] = {name: item for name, item in entry.items() if name not in (*WHEN, *DESCRIBING)}
    for key, entry in said.items():
        job = fold.state.revive(key)
        entry["description"] = job.description and job.description.row()
    return {job: entry for job, entry in said.items() if entry["phase"] not in OPEN and entry["phase"]}


def effective_in_verifier(history: History, records: list[Record]) -> dict[str, dict[str, Any]]:
    """What the verifier says of each job in the end."""
    fold = Folding(json.loads(history.genesis))
    said: dict[str, dict[str, Any]] = {}
    for position, record in enumerate(records, 2):
        for entry in map(json.loads, fold.fold(position, dict(record.headers)[KIND], record.value, [])):
            if entry["kind"] in ("outcome", "amendment"):
                said[entry["job"]] = {name: item for name, item in entry.items() if name not in (*WHEN, *DESCRIBING)}
    return {job: entry for job, entry in said.items() if entry["phase"] not in OPEN and entry["phase"]}


def assert_order_changes_nothing(history: History, seed: int, outcomes) -> None:
    """Contracts first, in their order; then the events as they come, shuffled, reversed, each up to three times."""
    commands = [record for record in history.records if dict(record.headers)[KIND] == COMMAND]
    events = history.records[len(commands) :]
    expected = outcomes(history, commands + events)
    rng = random.Random(seed)
    shuffled = rng.sample(events, len(events))
    repeated = [event for event in events for _ in range(rng.randrange(1, 4))]
    rng.shuffle(repeated)
    for order in (shuffled, events[::-1], repeated):
        assert outcomes(history, commands + order) == expected


def with_attempt_and_time(record: Record) -> Record:
    if dict(record.headers)[KIND] != EVENT:
        return record
    event = json.loads(record.value)
    event.setdefault("at", "7")
    event["attempt"] = event.get("attempt") or 1
    return Record(0, 0, record.key, json.dumps(event).encode(), record.headers)


@search_settings(60)
@given(histories(TIMELESS), seeds)
def test_order_and_duplicates_do_not_change_outcomes(history: History, seed: int) -> None:
    """Attempts are judged apart, so the promise covers the reports that have their own attempt and time."""
    records = [with_attempt_and_time(record) for record in history.records]
    assert_order_changes_nothing(History(history.genesis, records), seed, effective)


@pytest.mark.parametrize("version", [1, 2, 3, 4])
@search_settings(15)
@given(st.data(), seeds)
def test_order_changes_no_outcome_of_the_versions_that_merge_attempts(version: int, data, seed: int) -> None:
    history = data.draw(histories(replace(TIMELESS, fold=version)))
    assert_order_changes_nothing(history, seed, effective_in_verifier)


@search_settings(40)
@given(histories(TIMELESS), seeds)
def test_a_dispute_that_ends_leaves_no_trace(history: History, seed: int) -> None:
    """Jobs quarantined and released at any moments, some of them twice, or before they exist."""
    commands = [record for record in history.records if dict(record.headers)[KIND] == COMMAND]
    events = history.records[len(commands) :]
    rng = random.Random(seed)
    orders = [(rng.choice(JOBS), op) for op in ("quarantine", "quarantine", "release", "quarantine")]
    orders += [(job, "release") for job in JOBS]
    places = sorted(rng.randrange(len(events) + 1) for _ in orders[:4]) + [len(events)] * len(JOBS)
    rest = list(events)
    for number, (place, (job, op)) in enumerate(zip(places, orders, strict=True)):
        command = {"epoch": 1, "job": job, "number": len(commands) + number + 1, "op": op}
        rest.insert(place + number, Record(0, 0, None, json.dumps(command).encode(), ((KIND, COMMAND),)))
    assert effective(history, commands + rest) == effective(history, history.records)


@search_settings(25)
@given(histories(TIMELESS))
def test_duplicate_record_produces_no_entry(history: History) -> None:
    """An event twice in a row: the second time the fold has nothing to say."""
    fold = Fold(decode_genesis(history.genesis))
    position = 1
    for record in history.records:
        kind = dict(record.headers)[KIND] or b""
        for again in (False, True):
            position += 1
            made = fold.step(position, kind, record.key, record.value, record.headers)
            assert not again or [row.kind for row in made if row.kind != "digest"] == []
