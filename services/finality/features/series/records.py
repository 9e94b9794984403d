"""Defines the stored settings, pauses, shares and excuses of series and runs. Times are ms UTC.

Each is a separate record in the notes topic, so that a pause cannot overwrite a simultaneous change of the sharing.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal
from urllib.parse import quote

import msgspec

from finality.core.note_collections import Collection, Expiry, Limit, after_days

_KEPT_MS = 400 * 86_400_000


class Settings(msgspec.Struct, frozen=True):
    """The stored settings of a series. `fields` override those of the contract, and `labels` those of the runs."""

    tenant: str
    name: str
    fields: dict[str, str] = {}
    labels: dict[str, str] = {}


class Break(msgspec.Struct, frozen=True, omit_defaults=True):
    """A period in which no runs are expected. `until` is 0 while a retirement or a repeating pause lasts.

    - `renamed_to`, `is_deleted`: why the series was retired, if a deletion or a rename of release 1.2 did it.
    - `is_undone`: the deletion was undone, so it no longer covers the misses from before it.
    - `labels`: those of the members that are retired, if the others are not.
    - `every`, `zone`, `lasts`: when each window of a repeating pause starts, and its length in ms.
    """

    kind: Literal["paused", "retired"]
    since: int
    until: int
    by: str
    reason: str
    renamed_to: str = ""
    is_deleted: bool = False
    is_undone: bool = False
    labels: dict[str, str] = {}
    every: str = ""
    zone: str = ""
    lasts: int = 0

    def outlasts(self, time: int) -> bool:
        """Whether the pause or retirement has not ended by `time`."""
        return not self.until or time < self.until

    def applies_to(self, labels: Mapping[str, str]) -> bool:
        """Whether it concerns the member with these labels."""
        return self.labels.items() <= labels.items()

    @property
    def member(self) -> str:
        """The labels of the retired member as text, such as `host=db1`, or ""."""
        return ", ".join(map("=".join, sorted(self.labels.items())))

    @property
    def text(self) -> str:
        """A clause that says who paused, retired, renamed or deleted the series, and why."""
        verb = "deleted" if self.is_deleted else self.kind
        what = (
            f"renamed the series to {self.renamed_to}" if self.renamed_to else f"{verb} {self.member or 'the series'}"
        )
        return f"{self.by} {what}" + (f": {self.reason}" if self.reason else "")


class Breaks(msgspec.Struct, frozen=True):
    """A series' latest pauses and retirements, oldest first.

    Ended ones are kept, because their slots may be decided much later. Repeating pauses and the retirements of members
    have their own fields, because release 1.1 would apply them to the whole series at all times.
    """

    tenant: str
    name: str
    periods: tuple[Break, ...]
    repeating: tuple[Break, ...] = ()
    members: tuple[Break, ...] = ()


class Share(msgspec.Struct, frozen=True):
    """The other tenants that may see the status of a series."""

    tenant: str
    name: str
    tenants: tuple[str, ...]


class Deletion(msgspec.Struct, frozen=True):
    """What the deletion of a series has removed. `contracts` has the destinations of each contract document.

    `interrupted` is the pause or retirement that the deletion has ended.
    """

    tenant: str
    settings: Settings
    contracts: dict[str, tuple[str, ...]] = {}
    destinations: tuple[str, ...] = ()
    repeating_pause: Break | None = None
    shared_with: tuple[str, ...] = ()
    interrupted: Break | None = None


class Excuse(msgspec.Struct, frozen=True):
    """An excuse for a run. It does not cover further attempts. `member` is the key of the run's `Member`.

    It also ends that member's misses up to the time `began`, except on the hosts with the tags `other_hosts`.
    """

    tenant: str
    series: str
    member: str
    began: int
    attempts: int
    by: str
    reason: str
    at: int
    other_hosts: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        """Who excused the run, and why."""
        return f"{self.by} excused the run: {self.reason}"


def series_id(tenant: str, name: str) -> str:
    """Return the key under which a series' records are stored in the notes topic."""
    return f"{quote(tenant, safe='')}/{name}"


def _end_of(breaks: Breaks, now_ns: int) -> int:
    ends = [one.until for one in (*breaks.periods, *breaks.repeating, *breaks.members)]
    return (max(ends) + _KEPT_MS) * 10**6 if all(ends) else 0


SETTINGS = Collection(
    "series",
    Settings,
    key="TENANT/SERIES",
    about="The owner, description, runbook, severity and labels of a series",
    limit=Limit(10_000, "series with settings", "clear some, or set the fields in contracts", per_tenant=True),
    is_audited_by_writer=True,
)
BREAKS = Collection(
    "series-break",
    Breaks,
    key="TENANT/SERIES",
    about="The pauses and retirements of a series",
    expiry=Expiry("Until 400 days after the last one has ended", _end_of),
    limit=Limit(10_000, "series that are or were paused or retired", "use a silence instead", per_tenant=True),
    is_audited_by_writer=True,
)
SHARES = Collection(
    "series-share",
    Share,
    key="TENANT/SERIES",
    about="The tenants with which a series is shared",
    limit=Limit(1_000, "shared series", "stop sharing some of them first", per_tenant=True),
    is_audited_by_writer=True,
)
DELETIONS = Collection(
    "series-deletion",
    Deletion,
    key="TENANT/SERIES",
    about="The contracts and settings of a deleted series, with which the deletion can be undone",
    expiry=after_days(400),
)
EXCUSES = Collection(
    "excuse",
    Excuse,
    key="JOB",
    about="The excuse for a run",
    expiry=Expiry("While the job index has the run, and at least 30 days longer than `index.retention_days`"),
    limit=Limit(20_000, "excuses", "withdraw some, or close the alert instead", per_tenant=True),
    is_audited_by_writer=True,
)
