"""Both implementations agree on runs with many attempts, also after they have loaded a saved state."""

from __future__ import annotations

import json
import os

import pytest

from support.histories.retried_runs import retried_history
from support.histories.three_ways import compare

SEEDS = 36
ROUNDS = range(int(os.environ.get("FINALITY_EFFORT", "0")) or 1)


def cases_in_entries(entries):
    """Yield the cases that the attempt histories of these entries show."""
    for entry in entries:
        history = entry.get("attempt_history", ())
        numbers = [attempt["number"] for attempt in history]
        cases = {
            "rerun": any("rerun" in attempt for attempt in history),
            "reopened attempt": len(set(numbers)) < len(numbers),
            "dropped attempts": len(numbers) >= 10 and entry["attempts"] > len(numbers),
            "terms across runs": bool(history) and "evidence" in entry,
            "overtaken attempt": any(attempt.get("decides") for attempt in history[:-1]),
            "failure that waits after a success": entry.get("outcome") == "SATISFIED"
            and any(attempt.get("result") == "VIOLATED" for attempt in history[-1:]),
            "overdue": bool(history) and "OVERDUE" in entry.get("marks", ()),
            "expired further attempt": bool(history) and entry["kind"] == "amendment" and "end" not in entry,
        }
        yield from (case for case, is_reached in cases.items() if is_reached)


def cases_in_items(items):
    """Yield the cases that these state items show."""
    for item in items:
        row = json.loads(item.partition(b"\0")[2])
        if item.startswith(b"w/"):
            yield "attempt timer"
        if not item.startswith(b"j/") or len(row) < 25:
            continue
        reports, requests, _ = row[24]
        if requests:
            yield "request"
        if any(number == 0 and first != last for number, _, first, last, *_ in reports):
            yield "merged unnumbered reports"


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("first", [SEEDS * number for number in ROUNDS])
def test_all_implementations_agree(first):
    reached = set()
    for seed in range(first, first + SEEDS):
        history, entries = retried_history(seed, 200, "ticks" if seed % 5 else "events")
        reached.update(cases_in_items(compare(history, restore_every=23)), cases_in_entries(entries))
    assert reached == {
        "attempt timer",
        "dropped attempts",
        "expired further attempt",
        "failure that waits after a success",
        "merged unnumbered reports",
        "overdue",
        "overtaken attempt",
        "reopened attempt",
        "request",
        "rerun",
        "terms across runs",
    }
