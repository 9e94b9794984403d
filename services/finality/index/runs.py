"""Internal. A run as the terms across runs see it, and the interface through which they find other runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

import msgspec

from finality.core.event import ENDED
from finality.core.log.evidence import Findings
from finality.index.members import Member, member_of

__all__ = ["LATEST", "History", "Run"]

LATEST = 2**63 - 1


class Run(msgspec.Struct, gc=False):
    """The fields of a job's latest entry, together with those that it inherits. Times are decimal ns, "" if unknown."""

    job: str
    contract: tuple[str, str] = ("", "")
    outcome: str = ""
    phase: str = ""
    reason: str = ""
    word: str = ""
    name: str = ""
    series: str = ""
    created: str | None = ""
    start: str | None = ""
    end: str = ""
    slot: str = ""
    time: str = ""
    stored: str = ""
    attempts: int | None = None
    labels: dict[str, str] = {}
    metrics: dict[str, str] = {}
    marks: tuple[str, ...] = ()
    actual: dict[str, str] = {}
    basis: str = ""
    evidence: Findings | None = None
    split: tuple[str, ...] = ()
    uncounted: bool = False

    @property
    def member(self) -> Member:
        """Its instance, and its values of the labels in its contract's `splitBy`."""
        return member_of(self.job, self.labels, self.split)

    @property
    def tenant(self) -> str:
        """The tenant, as job keys spell it."""
        return self.job.partition("/")[0]

    @property
    def group(self) -> str:
        """Its series, or its name if it has none. A rerun belongs to no series."""
        return "" if "RERUN" in self.marks and not self.uncounted else self.series or self.name

    @property
    def began(self) -> int:
        """The time by which a history orders runs: the start of the last attempt, or the best substitute."""
        return max(0, int(self.start or self.created or self.end or self.slot or self.time or 0))

    @property
    def appeared(self) -> int:
        """When the run first existed. Unlike `began`, a retry does not move it."""
        return min(self.began, int(self.created)) if self.created else self.began

    @property
    def ended(self) -> int | None:
        """When it ended, if it has and that is known."""
        return int(self.end) if self.end and self.phase in ENDED else None


class History(Protocol):
    """All runs that are known."""

    def runs(
        self, tenant: str, series: str, span: tuple[int, int], limit: int, labels: Mapping[str, str] = {}
    ) -> Sequence[Run]:
        """The first runs from `span[0]` towards `span[1]`, both included, ordered by `began` and then by key."""

    def member_runs(self, tenant: str, series: str, member: Member, span: tuple[int, int], limit: int) -> Sequence[Run]:
        """Like `runs`, but only those whose member overlaps this one."""

    def has(self, job: str) -> bool:
        """Whether the job is still known."""
