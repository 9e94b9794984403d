"""The API's requests and responses about contracts."""

from __future__ import annotations

from typing import Any

import msgspec

from finality.features.contracts.documents import Comparison, ObjectiveResult
from finality.formats.if_version import IfVersion


class MissedRun(msgspec.Struct, kw_only=True):
    """A scheduled time at which no run started, and the key of the job that represents the missed run."""

    slot: str
    job: str


class UnjudgedRuns(msgspec.Struct, kw_only=True):
    """Expected runs that could not be judged, because their input was deleted before the validator read it."""

    first: str
    last: str
    slots: int


class ExpectedRuns(msgspec.Struct, kw_only=True):
    """The schedule of a contract with `expect`.

    `next` has the upcoming times, and `missed` the latest times without a run, newest first. `minded` is true if a
    validator monitors the schedule.
    """

    tenant: str
    contract: str
    next: list[str]
    missed: list[MissedRun]
    minded: bool
    unjudged: list[UnjudgedRuns] = []


class ContractFault(msgspec.Struct, kw_only=True):
    """An error or warning in a contract, with its location, reason and suggested fix.

    A warning does not reject the contract. `line` is 0 if it is unknown.
    """

    line: int
    path: str
    reason: str
    suggestion: str
    warning: bool


class ContractRow(msgspec.Struct, kw_only=True):
    """An applied contract.

    `document` is the submitted document in canonical form. `warnings` is returned only to the caller that has just
    applied it. `last_selected` is the time of the latest run that it selected, "" if the job index has none, or null if
    unknown.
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


class ContractChange(ContractText, kw_only=True, forbid_unknown_fields=True):
    """A contract to apply."""

    if_version: IfVersion = None


class CheckedContract(msgspec.Struct, kw_only=True):
    """The result of checking one document. Unless `ok` is true, `name` is "" and `faults` gives the reasons."""

    ok: bool
    tenant: str
    name: str
    version: str
    expected: dict[str, str]
    faults: list[ContractFault]


class RehearsalAsked(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A request for a dry run of contracts on recorded events or on stored runs. Set either `events` or `history`.

    If `source` is empty, Finality detects it from the records. `zone` applies to timestamps without a time zone.
    `history` is a duration such as 30d, or a time.
    """

    contract: str
    events: str | None = None
    source: str = ""
    zone: str = ""
    history: str = ""


class RehearsedJob(msgspec.Struct, kw_only=True):
    """A job's result in a dry run. The outcome OPEN means that the job had not ended."""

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
    """The result of a dry run.

    `outcomes` counts the selected jobs, and `results` lists at most 1,000 of them. `notes` describes what was not
    evaluated. `history` is the comparison with the stored outcomes, if the request had `history`.
    """

    outcomes: dict[str, int]
    jobs: int
    selected: int
    rejected: int
    results: list[RehearsedJob]
    notes: list[str] = []
    objectives: list[ObjectiveResult] = []
    history: Comparison | None = None
