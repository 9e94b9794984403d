"""Entries say which job they are about. Every record goes through both implementations."""

from __future__ import annotations

from itertools import permutations
from typing import Any

import pytest

from finality.core.hashing import encode
from finality.core.log.accept_blocks import MAX_ENTRY_BYTES
from support.histories.long_partition import DAY, HOUR, MINUTE, START, LongPartition, key
from support.histories.small_partition import kinds
from unit.core.jobs.test_entry_size import document

JOB = key(1)
PARENT = key("dag")
NAMED = {"name": "billing.load", "series": "billing", "labels": {"team": "data"}, "url": "https://ci.example/1"}
SCHEDULE = {"settle": "none", "deadline": "1h", "expect": {"cron": "0 5 * * *"}}
RERUN = {"settle": "none", "compensations": [{"on": "VIOLATED", "action": "rerun"}]}


def test_the_first_delta_and_the_outcome_carry_the_description() -> None:
    part = LongPartition()
    whole = {**NAMED, "parent": PARENT, "slot": "7"}
    (first,) = part.event("PENDING", at=10, **whole)
    (second,) = part.event("RUNNING", at=20, start=20)
    (outcome,) = part.event("FAILED", at=30, message="no space left", metrics={"rows": "3"})
    assert first.items() >= {**whole, "created": "10"}.items()
    assert second.items() >= {"name": "billing.load", "series": "billing", "start": "20", "attempts": 1}.items()
    assert not {"labels", "url", "parent", "slot"} & second.keys()
    assert outcome.items() >= {**whole, "message": "no space left", "metrics": {"rows": "3"}}.items()


def test_a_name_that_becomes_known_is_published_once() -> None:
    part = LongPartition()
    part.event("RUNNING", at=1)
    (delta,) = part.event("RUNNING", at=2, **NAMED)
    assert delta.items() >= NAMED.items()
    assert part.event("RUNNING", at=3, **NAMED | {"name": "other"}) == []


def test_a_series_and_a_label_select_the_contract() -> None:
    part = LongPartition({"selector": {"series": "bill*", "labels": {"team": "data"}}, "settle": "none"})
    part.event("RUNNING", at=1, slot=1, parent=PARENT, **NAMED)
    (outcome,) = part.event("FAILED", at=2, message="boom", **NAMED)
    assert outcome["contract"][0] == "c"
    assert outcome["message"] == "boom"


@pytest.mark.parametrize(
    ("later", "message"),
    [
        ({"phase": "SUCCEEDED", "at": 9, "attempt": 2}, None),
        ({"phase": "SUCCEEDED", "at": 9, "attempt": 1}, None),
        ({"phase": "RUNNING", "at": 9, "attempt": 2}, None),
        ({"phase": "FAILED", "at": 9, "attempt": 2}, None),
        ({"phase": "FAILED", "at": 9, "attempt": 2, "message": "a new error"}, "a new error"),
        ({"phase": "FAILED", "at": 9, "attempt": 1}, "the first error"),
        ({"phase": "RUNNING", "at": 2, "attempt": 1, "message": "warming up"}, "the first error"),
    ],
)
def test_the_message_is_that_of_the_latest_attempt(later: dict[str, Any], message: str | None) -> None:
    failed = {"phase": "FAILED", "at": 5, "attempt": 1, "message": "the first error"}
    for events in permutations((failed, later)):
        part = LongPartition({"settle": "1s"})
        for event in events:
            part.event(**event)
        part.wait(MINUTE)
        part.wait(MINUTE)
        assert part.last(JOB).get("message") == message


def test_a_later_start_supersedes_the_message_of_an_unnumbered_attempt() -> None:
    part = LongPartition()
    part.event("RETRYING", at=5, start=1, message="boom")
    assert "message" not in part.event("RUNNING", at=8, start=8)[0]


def test_order_and_duplicates_do_not_change_the_description() -> None:
    events: list[dict[str, Any]] = [
        {"phase": "RUNNING", "at": 1, "name": "z", "labels": {"host": "z", "team": "data"}, "url": "https://z"},
        {"phase": "RUNNING", "at": 2, "name": "a", "labels": {"host": "a"}, "slot": 9},
        {"phase": "RUNNING", "at": 2, "name": "b", "series": "s", "slot": 10},
    ]
    for order in permutations(events):
        part = LongPartition()
        for event in (*order, order[0]):
            part.event(**event)
        part.restart()
        (outcome,) = part.event("SUCCEEDED", at=3)
        found = [outcome[field] for field in ("name", "series", "labels", "url", "slot")]
        assert found == ["b", "s", {"host": "a", "team": "data"}, "https://z", "10"]


def test_late_events_amend_only_to_add_what_was_missing() -> None:
    part = LongPartition()
    part.event("FAILED", at=100, created=0)
    for step in range(1, 50):
        part.event(at=step, message=f"line {step}", metrics={"loss": str(step)}, labels={"step": str(step)})
    assert part.outcomes() == ["outcome VIOLATED", "amendment VIOLATED"]
    assert part.last(JOB)["class"] == "evidence"
    assert part.last(JOB)["message"] == "line 1"


def test_labels_and_names_are_cut_but_the_trigger_stays() -> None:
    labels = {f"l{number:02}": "v" * 300 for number in range(40)} | {"trigger": "manual", "é": "x"}
    (outcome,) = LongPartition().event("SUCCEEDED", name="ü" * 300, labels=labels, metrics={"é": "1"})
    assert outcome["labels"] == {f"l{number:02}": "v" * 256 for number in range(31)} | {"trigger": "manual"}
    assert outcome["name"] == "ü" * 256
    assert "metrics" not in outcome


@pytest.mark.parametrize("spec", [{"settle": "none"}, document("a")["spec"]], ids=["fast path", "largest contract"])
def test_an_entry_drops_its_labels_before_it_exceeds_the_limit(spec: dict[str, Any]) -> None:
    part = LongPartition(spec)
    labels = {f"{number:02}".ljust(128, '"'): "\0" * 256 for number in range(32)}
    part.event("RUNNING", at=1, labels=labels, name="\0" * 256)
    part.event("PAUSED", at=2, message="\0" * 1024, url="\0" * 1024, series="\0" * 256)
    part.event("FAILED", at=3)
    assert kinds(part.entries[-2:]) == ["delta", "outcome"]
    assert max(len(encode(entry)) for entry in part.entries) <= MAX_ENTRY_BYTES
    assert all("labels" not in entry and "message" in entry and "name" in entry for entry in part.entries[-2:])


@pytest.mark.parametrize(
    ("spec", "trigger", "outcomes"),
    [
        (SCHEDULE, "scheduled", ["outcome EXPIRED"]),
        (SCHEDULE, "", ["outcome EXPIRED"]),
        (SCHEDULE, "backfill", []),
        (SCHEDULE, "manual", []),
        ({"settle": "none", "deadline": "1h"}, "scheduled", []),
    ],
)
def test_only_a_scheduled_run_under_expect_counts_from_its_slot(spec: Any, trigger: str, outcomes: list[str]) -> None:
    part = LongPartition(spec)
    part.event("RUNNING", at=START, slot=START - DAY, labels={"trigger": trigger} if trigger else {})
    part.wait(1)
    part.wait(MINUTE)
    assert (part.outcomes(), part.last(JOB)["slot"]) == (outcomes, str(START - DAY))


def test_the_end_of_a_parent_ends_the_children_that_fell_silent() -> None:
    part = LongPartition()
    part.event("RUNNING", key("killed"), at=1, attempt=3, parent=PARENT)
    part.event("RETRYING", key("retry"), at=2, attempt=1, parent=PARENT, message="boom")
    part.event("RUNNING", key("cleared"), at=9, attempt=2, parent=PARENT)
    part.event("RUNNING", key("stranger"), at=1, parent=key("other"))
    part.restart()
    ended = part.event(job=PARENT, at=5, ends_children=True)
    assert [(row["job"], row["phase"], row["reason"], row["end"], row.get("message")) for row in ended] == [
        (key("killed"), "INCONCLUSIVE", "PARENT_ENDED", "5", None),
        (key("retry"), "INCONCLUSIVE", "PARENT_ENDED", "5", "boom"),
    ]
    assert part.event(job=PARENT, at=5, ends_children=True) == []
    assert part.state.jobs.keys() == {key("cleared"), key("stranger")}
    assert part.result("SUCCEEDED", key("killed"), at=4, attempt=3) == "SATISFIED"


@pytest.mark.parametrize(
    ("fields", "kind"),
    [
        ({"at": START - 2 * HOUR}, "outcome"),
        ({"at": START - 59 * MINUTE}, "command"),
        ({"at": START - DAY, "reason": "NEVER_BEGAN"}, "command"),
        ({}, "command"),
    ],
)
def test_a_run_that_ended_long_before_its_import_requests_no_action(fields: Any, kind: str) -> None:
    assert kinds(LongPartition(RERUN).event("FAILED", stored=START, **fields))[-1] == kind


def test_a_run_that_an_outage_delayed_still_requests_its_action() -> None:
    part = LongPartition(RERUN)
    part.wait(DAY)
    assert kinds(part.event("FAILED", at=START + HOUR, stored=START + HOUR))[-1] == "command"
    assert kinds(part.event("FAILED", key(2), at=START - HOUR, stored=START + HOUR))[-1] == "outcome"


def test_a_run_that_waited_for_ingest_still_requests_its_action() -> None:
    part = LongPartition(RERUN)
    times = {"at": START - 5 * HOUR, "stored": START}
    assert kinds(part.event("FAILED", **times, labels={"finality.delayed": "true"}))[-1] == "command"
    assert kinds(part.event("FAILED", key(2), **times))[-1] == "outcome"


def test_a_contract_without_the_new_fields_keeps_its_version() -> None:
    (entry,) = LongPartition().contract({"selector": {"job": "n*"}})
    assert entry["version"] == "fa8ecaa8f4ac"  # as release 7594eb5 computes it
