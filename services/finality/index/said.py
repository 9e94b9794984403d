"""Internal. What the index reads from a certified entry, and what follows from it for lists and series."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache
from hashlib import blake2b
from typing import Literal

import msgspec

from finality.core.contracts.quantity import parse_duration
from finality.core.job_key import parse_job_key
from finality.core.log.evidence import Findings
from finality.index.members import Member, member_of
from finality.index.misses import miss_cause
from finality.index.usage_labels import usage_labels

__all__ = ["RunState", "Said", "decode_said", "searchable", "tag_of"]

RunState = Literal["succeeded", "failed", "expired", "missed", "cancelled", "unproven", "overdue", "running"]

_STATES: dict[str, RunState] = {"VIOLATED": "failed", "EXPIRED": "expired", "UNPROVEN": "unproven"}
_KEPT = ("name", "series", "labels", "metrics", "parent", "slot", "url", "created", "start", "attempts")
_LATEST = 2**63 - 1


class Said(msgspec.Struct, gc=False):
    """A job's latest entry. Entries of fold versions 1 and 2 have none of the fields from `name` to `url`.

    `inherited` names the fields whose values come from an earlier entry, because this one omits them. The message
    is never inherited: every entry states the current one, so a retry clears the error of the attempt before.
    The index sets `uncounted` on a job that is marked as a rerun while no job lists it among its attempts.
    It also sets `split` to the `splitBy` labels of the job's contract.
    """

    kind: str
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
    split: tuple[str, ...] = ()
    stored: str = ""
    arrived: str = ""
    sender: str = ""
    uncounted: bool = False
    inherited: tuple[str, ...] = ()

    @property
    def miss(self) -> str:
        """The cause under which it alerts if it is a miss, or ""."""
        return miss_cause(self.outcome, self.phase, self.contract[0], self.marks)

    @property
    def late_since(self) -> int | None:
        """When it exceeded its first time limit, if it is open and a miss."""
        if self.outcome or not self.miss:
            return None
        times = [int(self.time)] if self.time else []
        for item, begin in (("runTime", self.start), ("latency", self.created)):
            with suppress(ValueError):
                if begin and item in self.expected:
                    times.append(int(begin) + parse_duration(self.expected[item].removeprefix("<= ")))
        return max(0, min(times, default=self.began))

    @property
    def origin(self) -> tuple[str, str]:
        """The tenant and the source in its key."""
        return _origin(self.job.rpartition("/")[0])

    @property
    def member(self) -> Member:
        """Its instance, and its values of the labels in its contract's `splitBy`."""
        return member_of(self.job, self.labels, self.split)

    @property
    def due(self) -> bool:
        """Whether its unmet requirements are overdue, not merely pending."""
        return bool(self.delta) and (bool(self.outcome) or self.class_ == "due")

    @property
    def ended(self) -> int | None:
        """When the job ended in ns, or when its outcome was decided if its source does not say."""
        return _time((self.end or self.time) if self.outcome else "")

    @property
    def display_name(self) -> str:
        """Its name, else its series, else the last part of its key."""
        return self.name or self.series or parse_job_key(self.job).id

    @property
    def group(self) -> str:
        """The series under which the index lists it: its own, else its name. Empty for a job that has neither, and
        for a rerun."""
        return "" if self.is_rerun else self.series or self.name

    @property
    def is_rerun(self) -> bool:
        """Whether it counts as an attempt of another job, and therefore not as a run of its own."""
        return "RERUN" in self.marks and not self.uncounted

    @property
    def began(self) -> int:
        """The event time by which runs are ordered, in ns: the start, or the best substitute. 0 if none is known."""
        known = self.start or self.created or self.end or self.slot or self.time
        return max(0, _time(known) or 0)

    @property
    def took(self) -> int | None:
        """The duration of a finished run in ns, if its start and its end are known."""
        start, end = _time(self.start), _time(self.end)
        return end - start if self.outcome and start is not None and end is not None and 0 <= start <= end else None

    @property
    def state(self) -> RunState:
        """One word for the run. One that ended and neither met nor missed its contract counts as cancelled."""
        if miss := self.miss:
            return "overdue" if not self.outcome else "missed" if self.reason == "NEVER_BEGAN" else _STATES[miss]
        if self.outcome:
            return "succeeded" if self.outcome == "SATISFIED" else "cancelled"
        if self.due:
            return "failed" if self.phase == "FAILED" else "overdue"
        return "running"

    @property
    def search_text(self) -> str:
        """What a text search matches in addition to the key."""
        return searchable("\n".join(dict.fromkeys(filter(None, (self.name, self.series, self.message)))))

    @property
    def all_labels(self) -> dict[str, str]:
        """Its labels, and those that follow from the node agent's metrics."""
        is_measured = self.metrics and any(name.startswith("usage_") for name in self.metrics)
        return usage_labels(self.metrics, self.took) | self.labels if is_measured else self.labels

    @property
    def tags(self) -> str:
        """One token for each label and for the parent; see `tag_of`."""
        found = [tag_of(f"{name}={value}") for name, value in self.all_labels.items()]
        return " ".join([*found, tag_of(self.parent, "parent")] if self.parent else found)

    def inherit(self, earlier: Said) -> bool:
        """Take the descriptive fields that this entry omits from an earlier one. Returns whether there were any."""
        kept = (*_KEPT, "time") if self.kind == "amendment" else _KEPT  # The time is that of the amended outcome.
        names = [name for name in kept if not getattr(self, name) and getattr(earlier, name)]
        for name in names:
            setattr(self, name, getattr(earlier, name))
        self.inherited += tuple(names)
        return bool(names)

    def encode_inherited(self) -> bytes | None:
        """The inherited fields, which are stored beside the entry for `decode_said`."""
        names = self.inherited + ("uncounted",) * self.uncounted + ("split",) * bool(self.split)
        return msgspec.json.encode({"kind": "", **{name: getattr(self, name) for name in names}}) if names else None


_decode = msgspec.json.Decoder(Said).decode


def decode_said(entry: bytes, inherited: bytes | None = None) -> Said:
    """An entry, completed with the result of `Said.encode_inherited`."""
    said = _decode(entry)
    if inherited:
        said.inherit(earlier := _decode(inherited))
        said.uncounted, said.split = earlier.uncounted, earlier.split
    return said


def searchable(text: str) -> str:
    """Text without case, and without the characters that SQLite cannot search for."""
    return text.casefold().replace("\0", " ").encode(errors="replace").decode()


@lru_cache(8_192)
def tag_of(text: str, kind: str = "label") -> str:
    """A fixed-length token for a label (`name=value`) or a parent's key, which the full-text index finds exactly."""
    return blake2b(text.encode(errors="replace"), digest_size=8, person=kind.encode()).hexdigest()


@lru_cache(8_192)
def _origin(prefix: str) -> tuple[str, str]:
    key = parse_job_key(f"{prefix}/-")
    return key.tenant, key.source


def _time(text: str | None) -> int | None:
    return int(text) if text and abs(int(text)) <= _LATEST else None
