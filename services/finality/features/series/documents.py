"""The results of the operations on series. The API and the command line use the same ones."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.clock import rfc3339
from finality.features.series.records import Break, Excuse

__all__ = [
    "Destination",
    "DestinationTest",
    "Destinations",
    "Excused",
    "SeriesBreak",
    "SeriesSettings",
    "SharedSeries",
    "break_document",
    "excuse_document",
]


class SeriesBreak(msgspec.Struct, kw_only=True):
    """A pause, or a retirement, whose `until` is empty."""

    by: str
    reason: str
    at: str
    until: str


class SeriesSettings(msgspec.Struct, kw_only=True):
    """How a series is managed. `overridden` names the fields that do not come from its contract or its runs.

    `notify` has its own destinations, without those of its contract.

    `downstream` names the tenant's contracts that require the series in `after`. `successor` is a new series that runs
    in the slots which this one is missing, as happens when a job is renamed.
    """

    tenant: str
    name: str
    owner: str = ""
    description: str = ""
    runbook: str = ""
    severity: str = ""
    labels: dict[str, str] = {}
    overridden: list[str] = []
    paused: SeriesBreak | None = None
    retired: SeriesBreak | None = None
    shared_with: list[str] = []
    downstream: list[str] = []
    notify: list[str] = []
    successor: str = ""


class SharedSeries(msgspec.Struct, kw_only=True):
    """A series that its tenant shares with others. Its status is empty if it has no runs."""

    tenant: str
    name: str
    status: Literal["failing", "late", "running", "ok", "paused", "retired", ""]


class Excused(msgspec.Struct, kw_only=True):
    """Who excused a run, why and when. The run's outcome is unchanged."""

    job: str
    by: str
    reason: str
    at: str


class Destination(msgspec.Struct):
    """`contract` names the contract on which it is set, if any. `problem` says why it gets no messages, if so."""

    destination: str
    contract: str
    problem: str


class Destinations(msgspec.Struct, kw_only=True):
    """Where the alerts of a series or a contract go besides the matching receivers, and what its tenant may choose."""

    tenant: str
    destinations: list[Destination]
    allowed_channels: list[str]
    allowed_domains: list[str]


class DestinationTest(msgspec.Struct):
    """The result of a test message. `answer` is a sentence for people."""

    destination: str
    accepted: bool
    answer: str


def break_document(period: Break) -> SeriesBreak:
    """Convert a stored pause or retirement to its API document."""
    return SeriesBreak(by=period.by, reason=period.reason, at=_time(period.since), until=_time(period.until))


def excuse_document(job: str, excuse: Excuse) -> Excused:
    """Convert a stored excuse to its API document."""
    return Excused(job=job, by=excuse.by, reason=excuse.reason, at=_time(excuse.at))


def _time(at: int) -> str:
    return rfc3339(at // 1_000 * 10**9) if at else ""
