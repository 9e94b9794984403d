"""Switching to fold version 3 while events flow changes no outcome.

The same source records go through a site that stays on version 2, and through one that switches at a random record and
whose ingest notices some records later.
"""

from __future__ import annotations

import json
from random import Random
from typing import Any
from unittest.mock import patch

import pytest
from hypothesis import given

from finality.core.errors import Rejected
from finality.core.event import ORDER_LABEL, encode_event
from finality.core.records import EVENT
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from support.histories.contracts import THEMES, HistoryOptions, contract_of
from support.histories.drawn import seeds
from support.histories.effort import search_settings
from support.histories.small_partition import Partition
from support.records.drawn_events import JOBS, event_of

DESCRIBING = ("labels", "message", "metrics", "name", "parent", "series", "slot", "url")
SOURCES = {fold: with_rules(source_by_name("canonical"), RuleSettings(), fold) for fold in (2, 3)}


def results(seed: int, switch_at: int, lag: int) -> list[dict[str, Any]]:
    """All outcomes, action requests and rejections, and the amendments that say more than a description."""
    rng = Random(seed)
    theme = rng.choice(THEMES)
    part = Partition(fold=2)
    for name in ("one", "two"):
        part.command(op="contract", document=contract_of(rng, name, HistoryOptions(described=0), theme))
    has_schedules = all(contract.expect for contract in part.fold.state.contracts.values())
    for number in range(60):
        if number == switch_at:
            part.command(op="fold", fold=3)
        event = event_of(rng, HistoryOptions(described=2), JOBS[0], theme) | {"precision": "ns"}
        event.pop("ends_children", None)  # These three rules are meant to change outcomes.
        if ORDER_LABEL in event.get("labels", ()):
            del event["labels"]
        if not has_schedules or "trigger" in event.get("labels", ()):
            event.pop("slot", None)
        try:
            mapped = SOURCES[3 if number >= switch_at + lag else 2].map(json.dumps(event).encode(), ())
        except Rejected:
            continue
        part.record(EVENT, encode_event(mapped.events[0]))
        if rng.random() < 0.3:
            part.tick(2)
    found: list[dict[str, Any]] = []
    last: dict[str, dict[str, Any]] = {}
    for entry in part.entries:
        if entry["kind"] not in ("delta", "control"):
            ignored = (*DESCRIBING, "amends", "class", "kind", "time", "length", "position", "sha256")
            said = {name: value for name, value in entry.items() if name not in ignored}
            if entry["kind"] != "amendment" or said != last.get(entry["job"]):
                found.append(said | {"kind": entry["kind"], "time": entry.get("time")})
            if "outcome" in entry:
                last[entry["job"]] = said
    return found


@pytest.mark.slow(also_in_python=True)
@search_settings(30)
@given(seeds, seeds)
def test_the_switch_changes_no_outcome(seed: int, moment: int) -> None:
    rng = Random(moment)
    # It is also intended that a repeated ending no longer ends the wait for an action request.
    with patch("finality.core.jobs.compensation.awaited_ending", return_value=None):
        assert results(seed, rng.randrange(50), rng.randrange(10)) == results(seed, 60, 0)
