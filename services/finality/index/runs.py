"""The `StoredRun` record that all users of the job index share, and the interface through which rules find runs.

A run without a start time is ordered by the first that is known of its creation, its end, its slot and the time of its
log entry. A run with neither a series nor a name belongs to no series, and is shown under the last part of its key.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Protocol

import msgspec
from msgspec.structs import replace

from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED
from finality.core.job_key import parse_job_key
from finality.core.jobs.describing.description import MAX_LABELS
from finality.core.jobs.entries import AttemptEntry
from finality.core.log.cross_run_evidence import Findings
from finality.core.series_aliases import REPORTED_AS, REPORTED_PREFIX, Aliases, under_name
from finality.index.miss_definition import miss_cause
from finality.index.search_text import searchable, tag_of
from finality.index.series_members import EXPECTED, Member, is_placeholder_key, member_of
from finality.index.timeline.adapter.earlier_results import EarlierResult
from finality.index.timeline.adapter.succession import Succession
from finality.index.timeline.standing import RunState
from finality.index.usage_labels import usage_labels

__all__ = ["LATEST", "RUN_ENTRY_KINDS", "History", "RunState", "StoredRun"]

LATEST = 2**63 - 1  # The latest time that the index can store, in ns.
RUN_ENTRY_KINDS = ("delta", "outcome", "amendment")  # Other entries, such as commands, do not describe a run.

_STATES: dict[str, RunState] = {"VIOLATED": "failed", "EXPIRED": "expired", "UNPROVEN": "unproven"}


class StoredRun(msgspec.Struct, gc=False):
    """The latest known state of one execution: its latest entry, completed from the earlier ones.

    The fields have the names and the form of a certified entry, in which a time is a decimal number of ns, or empty if
    it is unknown. The properties give times as integers. Fold versions 1 and 2 write no field from `name` to `url`.
    """

    kind: str = ""
    job: str = ""
    contract: tuple[str, str] = ("", "")
    delta: dict[str, str] = {}
    expected: dict[str, str] = {}
    actual: dict[str, str] = {}
    end: str = ""
    marks: tuple[str, ...] = ()
    outcome: str = ""
    phase: str = ""
    time: str = ""
    class_: str = msgspec.field(default="", name="class")
    name: str = ""
    series: str = ""
    labels: dict[str, str] = {}
    metrics: dict[str, str] = {}
    parent: str = ""
    slot: str = ""
    message: str = ""
    url: str = ""
    created: str | None = ""
    start: str | None = ""
    attempts: int | None = None
    reason: str = ""
    reruns: tuple[str, ...] = ()
    word: str = ""
    basis: str = ""
    evidence: Findings | None = None
    attempt_history: tuple[AttemptEntry, ...] = ()
    fold: int = 0  # It is 7 if the run has labels and was first seen under that fold version.
    reported_as: str = ""  # The fold sets this to the former name of the series, if the job has used one.
    split: tuple[str, ...] = ()  # The index sets this to the labels that decide its member; see `branches.py`.
    compares_hosts: bool = False  # The index sets this if the rule in `parallel_hosts.py` applies to the run.
    alias: str = ""  # The index sets this to the current name of the series, if the entry has another.
    moved_to: str = ""  # The index sets this to the real series of a slot; see `first_slots.py`.
    stored: str = ""
    arrived: str = ""
    sender: str = ""
    uncounted: bool = False  # The index sets this on a rerun that no job lists among its attempts.
    succession: Succession | None = None  # The index sets this if the run has several jobs; see `successors.py`.
    action: str = ""  # The action of a request's entry. The index copies it to the open run that waits for it.
    certified_ms: int = 0  # The index sets this before a later entry inherits from this one. It is not stored.
    inherited: tuple[str, ...] = ()  # The values of these fields come from an earlier entry.

    # `timeline/adapter/` explains and sets the remaining fields.
    earlier: EarlierResult | None = None
    earlier_message: str = ""
    own_miss_ns: int = 0  # When the miss happened that its reruns follow, or -1 if they follow a success.
    overdue_ns: int = 0
    is_overdue: bool = False  # Whether `overdue_ns` has passed.
    carried_miss: str | None = None  # It replaces the entry's own miss, unless it is None.
    is_repeating: bool = False  # A further attempt is open, although the run has an outcome.

    @property
    def miss(self) -> str:
        """Why the run is a miss (VIOLATED, EXPIRED or UNPROVEN), or "" if it is not one."""
        if self.carried_miss is not None:
            return self.carried_miss
        if self.outcome == "SATISFIED":
            return ""
        return miss_cause(self.outcome, self.phase, self.contract[0], self.marks)

    @property
    def deciding_attempt(self) -> AttemptEntry | None:
        """The listed attempt whose result counts, or None if the entry lists no such attempt."""
        return next((one for one in self.attempt_history if one.decides), None) if self.attempt_history else None

    @property
    def standing_failure(self) -> EarlierResult | None:
        """The earlier result that makes this run a miss, unless its latest attempt has cleared that."""
        return self.earlier if self.carried_miss and self.earlier is not None and self.earlier.cause else None

    @property
    def standing_success(self) -> EarlierResult | None:
        """The earlier success that still counts, because the attempt after it was cancelled."""
        is_kept = self.outcome == "CANCELLED" and self.carried_miss == ""
        return self.earlier if is_kept and self.earlier is not None and self.earlier.is_success else None

    @property
    def as_failed(self) -> StoredRun:
        """The run with the ending of its standing failure, which is what notifications and reports describe."""
        if (failure := self.standing_failure) is None:
            return self
        return replace(self, phase=failure.phase, reason=failure.reason, delta=failure.delta, actual=failure.actual)

    @property
    def judged_attempts(self) -> int | None:
        """The number of attempts up to the one whose result counts."""
        if deciding := self.deciding_attempt:
            return deciding.number
        return failure.attempts if (failure := self.standing_failure) else self.attempts

    @property
    def late_since(self) -> int | None:
        """When it exceeded its first time limit, if it is open and a miss."""
        if self.outcome or not self.miss:
            return None
        if failure := self.standing_failure:
            return failure.missed_ns
        times = [int(self.time)] if self.time else []
        return max(0, min([*times, *self.duration_limits()], default=self.began))

    @property
    def tenant(self) -> str:
        """The tenant, as job keys spell it."""
        return self.job.partition("/")[0]

    @property
    def origin(self) -> tuple[str, str]:
        """The tenant and the source in its key."""
        return _origin(self.job.rpartition("/")[0])

    @property
    def member(self) -> Member:
        """The member of its series that the run belongs to: its instance and its values of the `splitBy` labels."""
        return member_of(self.job, self.labels, self.split, bool(self.split and self.miss))

    @property
    def member_key(self) -> str:
        """The run's series member (instance and `splitBy` labels) as the JSON text that the index stores."""
        if self.split or EXPECTED in self.job:
            return self.member.key
        return _unsplit_member_key(self.job.rpartition("/")[0])

    @property
    def due(self) -> bool:
        """Whether its unmet requirements are overdue, not merely pending."""
        return bool(self.delta) and (bool(self.outcome) or self.class_ == "due")

    @property
    def ended(self) -> int | None:
        """When a run that has an outcome ended, in ns. If its source gave no time, it is that of the outcome."""
        return _time(self.end or self.time) if self.outcome else None

    @property
    def reported_end_ns(self) -> int | None:
        """The end that the source has reported. Unlike `ended`, it is known before the run has an outcome."""
        return int(self.end) if self.end and self.phase in ENDED else None

    @property
    def appeared(self) -> int:
        """When the run first existed, in ns. Unlike `began`, a retry does not move it."""
        appeared = min(self.began, self.created_ns) if self.created else self.began
        if self.succession and self.succession.first_ns:
            appeared = min(appeared, self.succession.first_ns)
        first = self.attempt_history[0].start if self.attempt_history else ""
        return max(0, min(appeared, int(first))) if first else appeared

    @property
    def created_ns(self) -> int:
        """`created` as a number, or 0 if it is unknown."""
        return int(self.created or 0)

    @property
    def start_ns(self) -> int:
        """`start` as a number, or 0 if it is unknown."""
        return int(self.start or 0)

    @property
    def slot_ns(self) -> int:
        """`slot` as a number, or 0 if it is unknown."""
        return int(self.slot or 0)

    @property
    def time_ns(self) -> int:
        """`time` as a number, or 0 if it is unknown."""
        return int(self.time or 0)

    @property
    def display_name(self) -> str:
        """Its name, else its series, else the last part of its key."""
        return self.name or self.series or parse_job_key(self.job).id

    @property
    def group(self) -> str:
        """The series under which the index lists the run, which is its name if it has no series.

        It is empty for a job that has neither, and for a rerun.
        """
        return "" if self.is_rerun else self.alias or self.series or self.name

    @property
    def reported_series(self) -> str:
        """The series under which the job reported the run, whatever name its entry has."""
        own = self.reported_as or self.series or self.name
        if self.metrics and len(self.labels) >= MAX_LABELS - 1:
            names = (name.removeprefix(REPORTED_PREFIX) for name in self.metrics if name.startswith(REPORTED_PREFIX))
            own = own and next(names, own)
        return own and self.labels.get(REPORTED_AS, own)

    @property
    def renamed(self) -> StoredRun:
        """The run as it would be if its job had reported the current name of its series."""
        if not self.alias:
            return self
        name, series = under_name(self.name, self.series, self.alias)
        return replace(self, series=series, name=name, alias="")

    def alias_under(self, aliases: Aliases) -> str:
        """Return the value of the field `alias` under these aliases."""
        name = aliases.current(self.origin[0], self.moved_to or self.reported_series)
        return "" if name == (self.series or self.name) else name

    @property
    def is_rerun(self) -> bool:
        """Whether it counts as an attempt of another job, and therefore not as a run of its own."""
        return ("RERUN" in self.marks and not self.uncounted) or bool(self.succession and self.succession.counted_as)

    @property
    def counted_as(self) -> str:
        """The key of the job that stands for its run, if that is a successor or predecessor of this one."""
        return self.succession.counted_as if self.succession else ""

    @property
    def began(self) -> int:
        """The event time by which runs are ordered, in ns: the start, or the best substitute. 0 if none is known."""
        known = self.start or self.created or self.end or self.slot or self.time
        return max(0, _time(known) or 0)

    @property
    def took(self) -> int | None:
        """The duration of a finished run in ns, if its start and its end are known."""
        start = _time(self.start)
        end = _time(self.end) if self.phase in ENDED else None
        return end - start if self.outcome and start is not None and end is not None and 0 <= start <= end else None

    @property
    def state(self) -> RunState:
        """The run's state for display. A run that ended and neither met nor missed its contract counts as cancelled."""
        if miss := self.miss:
            return "overdue" if not self.outcome else "missed" if self.reason == "NEVER_BEGAN" else _STATES[miss]
        if self.outcome:
            return "succeeded" if self.outcome == "SATISFIED" or self.standing_success else "cancelled"
        if not self.due:
            return "running"
        if is_placeholder_key(self.job) and not (self.start or self.reruns):
            return "missed"
        is_violation = self.pending_cause == "VIOLATED" and miss_cause("VIOLATED", self.phase, self.contract[0], ())
        if self.phase == "FAILED" or is_violation or (self.reported_end_ns is not None and "deadline" in self.delta):
            return "failed"
        is_late = any(self.delta.get(item) == "UNMET" for item in ("deadline", "runTime", "latency"))
        is_dropped = self.phase in ("CANCELLED", "SKIPPED") and not is_late and self.earlier is None
        return "cancelled" if is_dropped else "overdue"

    @property
    def search_text(self) -> str:
        """What a text search matches in addition to the key."""
        return searchable("\n".join(dict.fromkeys(filter(None, (self.name, self.series, self.message)))))

    @property
    def own_search_text(self) -> str:
        """The searchable text without the series name, which the index stores once for each series."""
        group = self.group
        texts = [text for text in (self.name, self.series, self.message) if text and text != group]
        return searchable("\n".join(dict.fromkeys(texts))) if texts else ""

    @property
    def all_labels(self) -> dict[str, str]:
        """Its labels, and those that follow from the node agent's metrics."""
        is_measured = "usage_" in "".join(self.metrics)
        return usage_labels(self.metrics, self.took) | self.labels if is_measured else self.labels

    @property
    def tags(self) -> str:
        """One token for each label and for the parent; see `tag_of`."""
        return _tags(tuple(self.all_labels.items()), self.parent)

    @property
    def pending_cause(self) -> str:
        """The outcome for which an open job would get an action.

        A job that is late only according to its own reported times has no delta.
        """
        if self.outcome or self.phase == "CANCELLED":
            return ""
        if self.delta.get("deadline") == "UNMET" or (self.phase in ENDED and not self.delta):
            return "EXPIRED"
        if self.phase not in ENDED:
            return ""
        return "VIOLATED" if "UNMET" in self.delta.values() else "UNPROVEN"

    def duration_limits(self, has_run_time: bool = True) -> list[int]:
        """The times at which the run's limits `runTime` and `latency` end, in ns."""
        times = []
        for item, begin in (("runTime", self.start if has_run_time else ""), ("latency", self.created)):
            with suppress(ValueError):
                if begin and item in self.expected:
                    times.append(int(begin) + self.limit_of(item))
        return times

    def limit_of(self, item: str) -> int:
        """The duration that the contract allows for a requirement, in ns."""
        return parse_duration(self.expected[item].removeprefix("<= "))

    def reuses_key_of(self, earlier: StoredRun) -> bool:
        """Whether this is a new run under a key that the state machine has forgotten since the earlier entry."""
        return bool(earlier.outcome) and self.kind in ("delta", "outcome")

    def await_action(self, request: StoredRun) -> bool:
        """Record an action request, unless the run has an outcome or a later entry. Returns whether it was recorded."""
        is_waiting = not self.outcome and self.time_ns <= request.time_ns
        if is_waiting:
            self.action = request.action
        return is_waiting


class History(Protocol):
    """The interface through which rules look up earlier runs."""

    def runs(
        self, tenant: str, series: str, span: tuple[int, int], limit: int, labels: Mapping[str, str] = {}
    ) -> Sequence[StoredRun]:
        """The first runs from `span[0]` towards `span[1]`, both included, ordered by `began` and then by key."""

    def member_runs(
        self, tenant: str, series: str, member: Member, span: tuple[int, int], limit: int
    ) -> Sequence[StoredRun]:
        """Return runs like `runs`, but only those whose instance and `splitBy` labels are compatible with `member`."""

    def has(self, job: str) -> bool:
        """Whether the job is still known."""


@lru_cache(8_192)
def _origin(prefix: str) -> tuple[str, str]:
    key = parse_job_key(f"{prefix}/-")
    return key.tenant, key.source


@lru_cache(8_192)
def _unsplit_member_key(prefix: str) -> str:
    return member_of(f"{prefix}/-", {}, ()).key


@lru_cache(2_048)
def _tags(labels: tuple[tuple[str, str], ...], parent: str) -> str:
    found = [tag_of(f"{name}={value}") for name, value in labels]
    return " ".join([*found, tag_of(parent, "parent")] if parent else found)


def _time(text: str | None) -> int | None:
    return time if text and -LATEST <= (time := int(text)) <= LATEST else None
