"""Defines the results of the operations on series, which the API and the command line both return."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.clock import rfc3339
from finality.core.contracts.quantity import format_duration
from finality.features.series.records import Break, Excuse


class SeriesBreak(msgspec.Struct, kw_only=True, omit_defaults=True):
    """A pause or a retirement of a series. `until` is "" for a retirement and for a repeating pause.

    - `renamed_to`: the series' new name, if a rename of release 1.2 retired it.
    - `labels`: those of a retired member.
    - `every`, `zone`, `duration`: the windows of a repeating pause. In `paused`, they mean that a window is open.
    - `contract`: the contract whose pause without an end this is. `by` and `until` are then "".
    """

    by: str
    reason: str
    at: str
    until: str
    renamed_to: str = ""
    labels: dict[str, str] = {}
    every: str = ""
    zone: str = ""
    duration: str = ""
    contract: str = ""


class SeriesSettings(msgspec.Struct, kw_only=True):
    """The settings of a series, such as its owner, alert destinations and pause.

    - `overridden`: the fields whose values do not come from the series' contract or runs.
    - `notify`: the series' own alert destinations, without those of its contract.
    - `downstream`: the tenant's contracts that require the series in `after`.
    - `successor`: a new series that runs at the scheduled times that this one is missing, as happens when a job is
      renamed.
    - `notifies_no_one`: a failed or missing run would reach no receiver or destination.
    - `repeating_pause`: the recurring windows in which no runs are expected.
    - `retired_members`: the members that were retired, until they run again or age out.
    - `renamed_from`, `renamed_to`: the series' former names, and its name if it was requested by a former one.
    - `warning`: what may undo the change that was just made. It is absent if nothing may.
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
    notifies_no_one: bool = False
    repeating_pause: SeriesBreak | None = None
    retired_members: list[SeriesBreak] = []
    renamed_from: list[str] = []
    renamed_to: str = ""
    warning: str | msgspec.UnsetType = msgspec.UNSET


class AudienceWarning(msgspec.Struct):
    """The warning that a change would leave series whose misses reach no receiver or destination, or "".

    `is_caused_by_change` says that one of those series notifies someone now.
    """

    warning: str = ""
    is_caused_by_change: bool = False


class SeriesChanges(msgspec.Struct, kw_only=True):
    """The result of renaming or deleting a series, or of undoing that.

    - `contracts`: the contracts that are changed or removed.
    - `changes`: one sentence for each thing that the operation does.
    - `remarks`: one sentence for each thing that it leaves, such as a contract that it may not change.
    - `audience`: the warning that the renamed series notifies no one.
    """

    tenant: str
    name: str
    contracts: list[str] = []
    changes: list[str] = []
    remarks: list[str] = []
    audience: AudienceWarning | None = None


class SharedSeries(msgspec.Struct, kw_only=True):
    """A series that its tenant shares with other tenants. `status` is "" if it has no runs."""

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
    """An additional destination for the alerts of a series or a contract.

    `contract` is the contract on which the destination is set, if any. `problem` explains why the destination gets no
    messages, and is otherwise "".
    """

    destination: str
    contract: str
    problem: str


class Destinations(msgspec.Struct, kw_only=True):
    """The destinations that get the alerts of a series or a contract, in addition to the matching receivers.

    `allowed_channels` and `allowed_domains` limit the destinations that the tenant may choose. For a contract,
    `of_series` has the destinations that its series have of their own. `version` changes with those that are set
    directly on the series or the contract.
    """

    tenant: str
    destinations: list[Destination]
    allowed_channels: list[str]
    allowed_domains: list[str]
    of_series: dict[str, list[str]] = {}
    version: str = ""


class DeletedSeries(msgspec.Struct, kw_only=True):
    """A deleted series, with who deleted it, when and why. `is_restorable` is whether that can be undone."""

    tenant: str
    name: str
    former_names: list[str]
    by: str
    at: str
    reason: str
    is_restorable: bool


class DestinationTest(msgspec.Struct):
    """The result of sending a test message to an alert destination. `answer` describes it in a sentence."""

    destination: str
    accepted: bool
    answer: str


def break_document(period: Break) -> SeriesBreak:
    """Convert a stored pause or retirement to its API document."""
    return SeriesBreak(
        by=period.by,
        reason=period.reason,
        at=_time(period.since),
        until=_time(period.until),
        renamed_to=period.renamed_to,
        labels=period.labels,
        every=period.every,
        zone=period.zone,
        duration=format_duration(period.lasts * 10**6) if period.lasts else "",
    )


def excuse_document(job: str, excuse: Excuse) -> Excused:
    """Convert a stored excuse to its API document."""
    return Excused(job=job, by=excuse.by, reason=excuse.reason, at=_time(excuse.at))


def _time(at: int) -> str:
    return rfc3339(at // 1_000 * 10**9) if at else ""
