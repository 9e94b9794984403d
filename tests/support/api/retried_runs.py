"""Runs with one, three and thirteen attempts, as the real fold and API describe them."""

from __future__ import annotations

from pathlib import Path

import msgspec

from finality.core.event import Event
from support.api.api_case import CONTRACT, ApiCase
from support.histories.borg_history import encoded_event
from support.histories.long_partition import MINUTE, START

SINGLE = "acme/canonical/nightly/training/single"
RETRIED = "acme/canonical/nightly/training/retried"
MANY = "acme/canonical/nightly/training/many"
ERROR = "KeyError: '<b>id'"


def _attempt(job: str, number: int, phase: str, accuracy: str = "0.95", message: str = "") -> list[Event]:
    start = START + 10 * (number - 1) * MINUTE
    running = Event(job=job, phase="RUNNING", attempt=number, at=str(start), start=str(start), series="training")
    ending = {"phase": phase, "at": str(start + 2 * MINUTE), "metrics": {"accuracy": accuracy}, "message": message}
    return [running, msgspec.structs.replace(running, **ending)]


def retried_runs(folder: Path) -> ApiCase:
    """The second attempt of `RETRIED` decides, because its third was cancelled. The first of `MANY` decides."""
    events = [
        *_attempt(SINGLE, 1, "SUCCEEDED"),
        *_attempt(RETRIED, 1, "FAILED", message=f"Traceback (most recent call last):\n{ERROR}"),
        *_attempt(RETRIED, 2, "SUCCEEDED", accuracy="0.5"),
        *_attempt(RETRIED, 3, "CANCELLED"),
        *_attempt(MANY, 1, "SUCCEEDED"),
        *[event for number in range(2, 14) for event in _attempt(MANY, number, "CANCELLED")],
    ]
    events.sort(key=lambda event: int(event.at))
    return ApiCase(folder, map(encoded_event, events), 1, (), CONTRACT)
