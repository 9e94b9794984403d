"""What the API says of contracts, and is told of them."""

from __future__ import annotations

from typing import Any

import msgspec

from finality.features.contracts.documents import Comparison, ObjectiveResult

__all__ = [
    "CheckedContract",
    "ContractFault",
    "ContractRow",
    "ContractText",
    "ExpectedRuns",
    "MissedRun",
    "Rehearsal",
    "RehearsalAsked",
    "RehearsedJob",
    "UnjudgedRuns",
]


class MissedRun(msgspec.Struct, kw_only=True):
    """A moment at which a run should have begun, and the job that stands for it."""

    slot: str
    job: str


class UnjudgedRuns(msgspec.Struct, kw_only=True):
    """Expected runs that could not be judged, because their input was deleted before the validator read it."""

    first: str
    last: str
    slots: int


class ExpectedRuns(msgspec.Struct, kw_only=True):
    """What a contract with `expect` waits for. next: the coming moments. missed: the last ones without a run, newest
    first. minded: a validator looks after them."""

    tenant: str
    contract: str
    next: list[str]
    missed: list[MissedRun]
    minded: bool
    unjudged: list[UnjudgedRuns] = []


class ContractFault(msgspec.Struct, kw_only=True):
    """A fault of a contract: where, why, what to write instead. A warning refuses nothing. line 0: not known."""

    line: int
    path: str
    reason: str
    suggestion: str
    warning: bool


class ContractRow(msgspec.Struct, kw_only=True):
    """A contract that rules. document: as it was given, canonical. warnings: told to who has just applied it.

    last_selected: the time of the latest run that it selected, "" if the job index has none, or null if unknown.
    """

    tenant: str
    name: str
    version: str
    number: int
    document: dict[str, Any]
    warnings: list[ContractFault] = []
    last_selected: str | None = None


class ContractText(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A contract file, YAML or JSON."""

    text: str


class CheckedContract(msgspec.Struct, kw_only=True):
    """One document of a contract file. ok: it can be applied; else its name is "" and faults say why."""

    ok: bool
    tenant: str
    name: str
    version: str
    expected: dict[str, str]
    faults: list[ContractFault]


class RehearsalAsked(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """Contracts to try on recorded events or on stored runs. Set either `events` or `history`.

    source: "" = by the shape of the records. zone: of times without one. history: a duration such as 30d, or a time.
    """

    contract: str
    events: str | None = None
    source: str = ""
    zone: str = ""
    history: str = ""


class RehearsedJob(msgspec.Struct, kw_only=True):
    """What would have come of a job. outcome OPEN: it had not ended."""

    key: str
    contract: str
    outcome: str
    phase: str
    expected: dict[str, str]
    actual: dict[str, str]
    delta: dict[str, str]
    reason: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    error: str = ""
    url: str = ""
    marks: list[str] = []


class Rehearsal(msgspec.Struct, kw_only=True):
    """What would have come of recorded events. outcomes: of the selected jobs. results: at most 1,000 of them.

    notes: what was not evaluated. history: the comparison with the stored outcomes, if the request had `history`.
    """

    outcomes: dict[str, int]
    jobs: int
    selected: int
    rejected: int
    results: list[RehearsedJob]
    notes: list[str] = []
    objectives: list[ObjectiveResult] = []
    history: Comparison | None = None
