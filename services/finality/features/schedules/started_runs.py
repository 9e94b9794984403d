"""Detects from events when a run of a scheduled contract has started, so that it can fill a slot.

A job belongs to the contract that selects it, and is selected again when its name or series arrives, as in the fold. It
has started once an event reports that it runs or ran; one that only waits in a queue, or is suspended, has not. A
manual run, a backfill or a rerun never fills a slot, and `unscheduled_triggers.py` decides about other triggers. Under
`successEvery`, only the event that reports the target phase restarts the interval, whatever started the run. A date
more than a day after the event arrived is ignored. The validator and dry runs share this module.

If only a later attempt is reported, the run's creation counts as its start. If only an ending without an `attempt`
gives the earliest start, and another reported start lies between it and that end, the run tries the later start first.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping
from itertools import islice
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from finality.calendar.days_off import NEVER
from finality.clock import NS_PER_DAY
from finality.core.contracts.contract import Contract
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.errors import Rejected
from finality.core.event import CONTINUES, ENDED, ORDER_LABEL, TRIGGER, UNSCHEDULED, is_time
from finality.core.job_key import JobKey, parse_job_key
from finality.core.jobs.describing.description import MAX_TEXT
from finality.core.jobs.finished_jobs import FinishedJobs
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.schedules.run_facts import StartedRun
from finality.features.schedules.slot_assignment import SKEW
from finality.index.series_members import is_placeholder_key, member_of
from finality.index.successors import links_of

WAITING = ("", "PENDING", "PAUSED", "UNKNOWN")
_KEPT = 100_000  # open jobs of contracts with a schedule, and as many that have ended
_KEPT_OTHERS = 20_000  # jobs that a later name or series may bring under such a contract
_DROPPED_AT_ONCE = 1_024
_KEPT_STARTS = 4
_REQUEST_ID = re.compile("[0-9a-f]{32}")
_Identity = tuple[int, ...]

_PACK_EVERY = 1_024
_encode = msgspec.json.Encoder().encode


class Begun(NamedTuple):
    """A started run, with the tenant and the name of its scheduled contract."""

    tenant: str
    contract: str
    run: StartedRun


class _Said(msgspec.Struct, gc=False):
    job: str = ""
    at: str = ""
    attempt: int = 0
    created: str = ""
    end: str = ""
    ends_children: bool = False
    history: bool | None = None
    labels: dict[str, str] = {}
    name: str = ""
    phase: str = ""
    series: str = ""
    slot: str = ""
    snapshot: bool = False
    start: str = ""


class _Known(msgspec.Struct, array_like=True, gc=False):
    """The fields accumulated from a job's earlier events, which its later events may not repeat."""

    key: JobKey
    seen: int
    contract: Any = None  # `Contract | None`. A packed run holds this and the next field beside the others.
    selected_by: Any = None  # `SelectorIndex | None`
    name: str = ""
    series: str = ""
    labels: dict[str, str] = {}
    slot: int = 0
    start: int = 0
    end: int = 0
    success: int = 0
    created: int = 0
    waited_until: int = 0
    lacks_start: bool = True  # No event has given a start, and none was sent when the job started.
    is_cancelled: bool = False
    is_skipped: bool = False
    is_scheduled: bool = False
    is_unscheduled: bool = False
    has_trigger: bool = False
    has_begun: bool = False
    has_start_time: bool = False
    at: int = 0
    reported: int = 0
    last_seen: int = 0
    starts: tuple[tuple[int, int], ...] = ()  # the earliest starts, each with its end if that came in the same event


_said = msgspec.json.Decoder(_Said)


class _Row(msgspec.Struct, array_like=True, gc=False):
    identity: _Identity
    facts: msgspec.Raw


_decode_row = msgspec.json.Decoder(_Row).decode


class PackedRuns[Facts, Shared: tuple[object, ...]]:
    """Stores the state of ended runs in compressed pages, by job key, because a further event for one is rare.

    As objects, they take 1.2 kB each, and fragment the heap so that the memory of an import is not returned. Each run
    has its own data (`Facts`), which is serialized, and references to shared objects (`Shared`), which are not.
    """

    def __init__(self, facts_type: type[Facts]) -> None:
        self._decode_facts = msgspec.json.Decoder(facts_type).decode
        self._rows = FinishedJobs()
        self._shared: dict[_Identity, Shared] = {}
        self._users: Counter[_Identity] = Counter()
        self._added = 0

    def __len__(self) -> int:
        return len(self._rows)

    def add(self, job: str, facts: Facts, shared: Shared) -> None:
        """Store a run that is not in the store yet."""
        identity = tuple(map(id, shared))
        self._shared.setdefault(identity, shared)
        self._users[identity] += 1
        self._rows.put(job, _encode((identity, facts)))
        self._added += 1
        if self._added % _PACK_EVERY == 0:
            self._rows.pack()

    def pop(self, job: str) -> tuple[Facts, Shared] | None:
        """Remove a run and return its data and shared objects, or None if it is not in the store."""
        if job not in self._rows:
            return None
        row = _decode_row(self._rows.pop(job))
        return self._decode_facts(row.facts), self._release(row.identity)

    def drop_oldest(self, count: int) -> None:
        """Forget the runs that were added first."""
        for job in list(islice(self._rows, count)):
            self._release(_decode_row(self._rows.pop(job)).identity)

    def _release(self, identity: _Identity) -> Shared:
        self._users[identity] -= 1
        if self._users[identity]:
            return self._shared[identity]
        del self._users[identity]
        return self._shared.pop(identity)


class BegunRuns:
    """Detects the starts of runs in a stream of events, and remembers the latest jobs whose contracts have a
    schedule.

    Like the fold, it takes a job key that has been silent for `memory_ns` for that of a new run.
    """

    def __init__(self, memory_ns: int = NEVER) -> None:
        self._memory_ns = memory_ns
        self._known: dict[str, _Known] = {}
        self._others: dict[str, _Known] = {}
        self._ended: PackedRuns[_Known, tuple[Contract, SelectorIndex | None]] = PackedRuns(_Known)

    def take(self, value: bytes, contracts: Mapping[str, SelectorIndex], arrived: int, now_ns: int) -> Begun | None:
        """Process an encoded event, and return the run that it shows to have started, or None.

        `contracts` holds all applied contracts by tenant. `arrived` is used if the event has no time of its own, and
        `now_ns` is the latest time at which it can have arrived.
        """
        try:
            said = _said.decode(value)
            if said.ends_children or not all(map(is_time, filter(None, (said.start, said.at, said.end, said.slot)))):
                return None  # The fold rejects an invalid time.
            known = self._selected(said, contracts, now_ns)
        except msgspec.MsgspecError, UnicodeDecodeError, Rejected:
            return None
        begun = self._begun(known, said, arrived, now_ns)
        if known.end and self._known.pop(said.job, None) is not None:
            self._pack(said.job, known)
        return begun

    def _pack(self, job: str, known: _Known) -> None:
        self._others.pop(job, None)
        self._ended.add(job, replace(known, contract=None, selected_by=None), (known.contract, known.selected_by))
        if len(self._ended) > _KEPT:
            self._ended.drop_oldest(_DROPPED_AT_ONCE)

    def _unpack(self, job: str) -> _Known | None:
        if (found := self._ended.pop(job)) is None:
            return None
        known, (contract, selected_by) = found
        known.contract = contract
        known.selected_by = selected_by
        self._known[job] = known
        return known

    @staticmethod
    def _begun(known: _Known, said: _Said, arrived: int, now_ns: int) -> Begun | None:
        was_ending = known.at != known.start
        could_fill = known.has_begun and not known.is_unscheduled
        had_trigger = known.has_trigger
        is_news = _merge(known, said, arrived, now_ns) or not known.has_begun
        contract: Contract | None = known.contract
        if contract is None or contract.expect is None or not is_news:
            return None
        is_ending = not known.start or 0 < known.end < known.start - SKEW  # A start after an end is a retry's.
        if contract.expect.success_every:
            at = known.success or known.start or known.end
        else:
            at = 0 if is_rerun(known.labels) else known.end if is_ending else known.start
        if not at or is_placeholder_key(said.job):
            return None
        labels = member_of(said.job, known.labels, contract.split_by).labels if contract.split_by else ()
        if not known.end and any(name not in known.labels for name, _ in labels) and contract.expect.per == "series":
            return None  # A later event may still say whose run this is.
        is_repeat = known.has_begun and at == known.at
        known.reported = known.reported if is_repeat else now_ns
        is_linked = CONTINUES in known.labels and not known.is_scheduled
        run = StartedRun(
            *(said.job, at, known.slot, known.is_scheduled, known.series, known.is_unscheduled, is_repeat),
            is_ending=is_ending,
            is_cancelled=known.is_cancelled,
            is_skipped=known.is_skipped,
            name=known.name,
            labels=tuple((name, value[:MAX_TEXT]) for name, value in labels),
            seen=known.seen,
            has_other_cause=known.has_trigger and not (known.is_scheduled or known.is_unscheduled),
            created=_earliest_start(known, at),
            is_success=bool(contract.expect.success_every),
            has_start_time=known.has_start_time,
            end=known.end,
            reported=known.reported,
            lacks_success=bool(contract.expect.success_every) and not known.success,
            certified_start=max((start for start, _ in known.starts if at < start <= known.starts[0][1]), default=0),
            is_history=bool(said.history),
            has_succeeded=bool(known.success),
            links=links_of(said.job, "", "", known.labels) if is_linked else (),
        )
        is_retry = (
            said.attempt > 1 or int(said.start or 0) > at or 0 < known.end < int(said.start or said.end or said.at or 0)
        )
        if could_fill and not is_retry and (not is_repeat or known.has_trigger != had_trigger):
            had_cause = had_trigger and run.has_other_cause
            before = run._replace(at=known.at, is_ending=was_ending, has_other_cause=had_cause)
            run = run._replace(change=(before, run))
        known.at = at
        known.has_begun = True
        return Begun(contract.tenant, contract.name, run)

    def _selected(self, said: _Said, contracts: Mapping[str, SelectorIndex], now_ns: int) -> _Known:
        """Merge an event's name, series and labels into its job's state, select the job's contract, and return that
        state.
        """
        earlier = self._known.get(said.job) or self._others.get(said.job) or self._unpack(said.job)
        if earlier is not None and now_ns - earlier.last_seen > self._memory_ns:
            self._known.pop(said.job, None)
            self._others.pop(said.job, None)
            earlier = None
        known = earlier or _Known(parse_job_key(said.job), now_ns)
        known.last_seen = now_ns
        is_named = (said.name and not known.name) or (said.series and not known.series)
        is_labelled = known.contract is None and not said.labels.items() <= known.labels.items()
        known.name, known.series = said.name or known.name, said.series or known.series
        known.labels.update(said.labels)
        selectors = contracts.get(known.key.tenant)
        if earlier is not None and not is_named and not is_labelled and selectors is known.selected_by:
            return known
        known.selected_by = selectors
        if selectors is not None:
            key = known.key
            chosen = selectors.select(key.source, key.kind, known.name, known.labels, known.series, key.instance)
            if chosen is not None:
                known.has_begun &= known.contract is not None and known.contract.name == chosen.name
                known.contract = chosen
        has_schedule = known.contract is not None and known.contract.expect is not None
        kept, limit = (self._known, _KEPT) if has_schedule else (self._others, _KEPT_OTHERS)
        kept[said.job] = known
        if len(kept) > limit:
            for job in list(islice(kept, limit // 10 + 1)):
                del kept[job]
        return known


def _merge(known: _Known, said: _Said, arrived: int, now_ns: int) -> bool:
    """Add an event's times and phase. Returns whether the event can change which slot the run fills."""

    def first(*times: str) -> int:
        return next((int(text) for text in times if text and int(text) <= now_ns + NS_PER_DAY), arrived)

    if said.phase or said.start or not known.has_begun:  # Otherwise the slot is one that the checker itself has sent.
        known.slot = max(known.slot, int(said.slot or 0))
    known.is_scheduled |= said.labels.get(TRIGGER) == "scheduled"
    known.is_unscheduled |= said.labels.get(TRIGGER) in UNSCHEDULED
    known.has_trigger |= bool(said.labels.get(TRIGGER))
    known.has_start_time |= bool(said.start)
    if is_time(said.created):
        known.created = known.created or int(said.created)
    if said.phase in ("PENDING", "PAUSED"):
        known.waited_until = max(known.waited_until, first(said.at))
    known.is_cancelled = said.phase == "CANCELLED" or (known.is_cancelled and said.phase not in ENDED)
    known.is_skipped |= said.phase == "SKIPPED"
    if said.phase in ENDED:
        known.end = min(filter(None, (known.end, first(said.end, said.at))), default=0)
    if said.phase == (known.contract.target_phase if known.contract else "SUCCEEDED"):
        known.success = first(said.end, said.at)
    if said.start or (said.phase not in WAITING and said.phase not in ENDED):
        known.lacks_start &= said.snapshot and not said.start
        # The start of a later attempt says nothing about the first one, which followed the job's creation.
        created = said.created if said.attempt > 1 and not known.start and is_time(said.created) else ""
        known.start = min(filter(None, (known.start, first(created, said.start, said.at))), default=0)
    if said.start:
        end = first(said.end, said.at) if said.phase in ENDED and not said.attempt else 0
        known.starts = tuple(sorted({*known.starts, (first(said.start), end)})[:_KEPT_STARTS])
    return bool(said.start) or said.phase not in WAITING


def _earliest_start(known: _Known, at: int) -> int:
    """Return the earliest possible start of a run that reported none: when it was created or last seen waiting.

    Return 0 if that is unknown, or if the run was cancelled and so may never have started.
    """
    earliest = max(known.created, known.waited_until)
    return earliest if known.created and known.lacks_start and not known.is_cancelled and earliest < at else 0


def is_rerun(labels: Mapping[str, str]) -> bool:
    """Whether one of Finality's own actions started the job with these labels."""
    return bool(_REQUEST_ID.fullmatch(labels.get(ORDER_LABEL, "")))


def selectors_of(
    contracts: list[Contract], aliases: Callable[[], Aliases] = lambda: NO_ALIASES
) -> dict[str, SelectorIndex]:
    """An index of each tenant's contracts."""
    tenants: dict[str, list[Contract]] = {}
    for contract in contracts:
        tenants.setdefault(contract.tenant, []).append(contract)
    return {tenant: SelectorIndex(rows, aliases) for tenant, rows in tenants.items()}
