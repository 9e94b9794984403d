"""The documents of summaries, as the API returns them and webhooks get them. Times are in RFC 3339."""

from __future__ import annotations

import msgspec

from finality.features.objectives.documents import RunCounts


class ListedSeries(msgspec.Struct, kw_only=True, frozen=True, omit_defaults=True):
    """A series in a summary, or the runs of `contract` that have no series.

    `met` and `missed` count its runs of the period as a report does, and `repaired` is a part of `met`. A series that
    is getting slower has its earlier and its recent duration.

    `failed`, `timed_out`, `not_started` and `unproven` count its unsuccessful runs by kind, also those that have no
    contract and are therefore not in `missed`. `runs` counts all its runs that have ended or missed.
    """

    tenant: str
    name: str
    contract: str
    met: int
    missed: int
    repaired: int
    runs: int = 0
    failed: int = 0
    timed_out: int = 0
    not_started: int = 0
    unproven: int = 0
    not_judged: int = 0
    earlier_s: float | None = None
    recent_s: float | None = None


class SeriesList(msgspec.Struct, frozen=True):
    """The number of series in a section of a summary, and the ten that matter most."""

    count: int
    first: list[ListedSeries]


class Summary(msgspec.Struct, kw_only=True):
    """A summary of the series that notify `recipient`, from `since` up to `until`.

    - `all_jobs`: whether it covers every series of the recipient's tenant instead.
    - `series`: the number of those series, without the retired ones.
    - `runs`: their runs under a contract, as a compliance report counts them.
    - `without_contract`: the number of their other runs.
    - `awaited`: the number of their slots that had neither a run nor a verdict at the time `made`.
    - `awaited_after_outage`: how many of those slots overlap an outage, so that they may never be judged.
    - `failed_without_contract`: how many of the runs without a contract were unsuccessful.
    - `unjudged`: the series with scheduled runs that an outage has left unjudged.
    - `watched`: the series that have recovered from repeated misses, but whose alert is still open.
    - `failing`: the series that are failing or late at the time `made`.
    - `recovered`: those that had a miss in the period, and are no longer failing.
    - `without_series`: the contracts with a miss of a run that has no series.
    - `slower`, `unmonitored`: those that ran in the period, and are getting slower or have no contract.
    """

    id: str
    recipient: str
    all_jobs: bool = False
    since: str
    until: str
    zone: str
    made: str
    series: int
    runs: RunCounts
    without_contract: int
    awaited: int
    awaited_after_outage: int = 0
    failed_without_contract: int = 0
    unjudged: SeriesList = msgspec.field(default_factory=lambda: SeriesList(0, []))
    watched: SeriesList
    failing: SeriesList
    recovered: SeriesList
    without_series: SeriesList
    slower: SeriesList
    unmonitored: SeriesList


class SummaryPreview(msgspec.Struct, kw_only=True):
    """A summary that is not sent, with the plain text that a mail would have."""

    text: str
    summary: Summary


class SummarySchedule(msgspec.Struct, kw_only=True):
    """When a receiver or a tenant's destination gets its summary. A receiver has no `tenant`.

    `last` is the end of the latest period that it has answered for. `problem` says why it lacks a summary, if it does.
    `all_jobs` means that the summary covers the whole tenant. `warning` says why it would cover nothing, if it would.
    `version` changes with the schedule.
    """

    recipient: str
    tenant: str
    every: str
    zone: str
    all_jobs: bool = False
    last: str = ""
    problem: str = ""
    warning: str = ""
    version: str = ""
