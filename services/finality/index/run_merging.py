"""Builds a `StoredRun` from a job's entries, each of which inherits what it omits from the earlier ones."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import compress
from operator import attrgetter

import msgspec

from finality.core.event import ENDED
from finality.index.miss_definition import MISS_CAUSES
from finality.index.runs import RUN_ENTRY_KINDS, StoredRun
from finality.index.successors import apply_succession
from finality.index.timeline.adapter.earlier_results import EarlierResult
from finality.index.timeline.adapter.version_4.inherited_results import (
    apply_earlier_result,
    inherit_own_miss,
    inherit_result,
    inherit_unlisted_result,
    is_reopened,
    relies_on_history,
)

# An entry may omit these. Every entry states the current message, so a retry clears the error of the attempt before.
_DESCRIPTIVE: tuple[str, ...] = ("name", "series", "labels", "fold", "url")
_OF_THE_KEY = (*_DESCRIPTIVE, "moved_to")  # No entry has `moved_to`, but a later one must not undo the move.
_OF_ONE_RUN = ("created", "start", "attempts", "metrics", "parent", "slot")
_SET_BY_INDEX = (
    "uncounted",
    "split",
    "compares_hosts",
    "alias",
    "earlier",
    "earlier_message",
    "overdue_ns",
    "is_overdue",
    "action",
    "own_miss_ns",
    "succession",
)
_set_by_index = attrgetter(*_SET_BY_INDEX)
_decode = msgspec.json.Decoder(StoredRun).decode


def decode_run(entry: bytes, inherited: bytes | None = None) -> StoredRun:
    """Decode an entry, and complete it with the result of `encode_inherited`."""
    run = _decode(entry)
    if inherited:
        earlier = _decode(inherited)
        inherit(run, earlier)
        for name in _SET_BY_INDEX:
            setattr(run, name, getattr(earlier, name))
        apply_earlier_result(run)
    if run.attempt_history:
        _read_attempts(run)
    if run.succession:
        apply_succession(run, run.succession)
    return run


def merge_entries(entries: Iterable[bytes]) -> StoredRun | None:
    """Return the run that a job's entries describe, oldest first, or None if none of them describes a run."""
    merged = None
    request = None
    for run in map(_decode, entries):
        if run.kind == "command":
            request = run
        elif run.kind in RUN_ENTRY_KINDS:
            if merged is not None:
                inherit(run, merged)
            merged = run
    if merged is not None and request is not None:
        merged.await_action(request)
    if merged is not None and not is_reopened(merged):  # Only the index knows whether that attempt is overdue.
        apply_earlier_result(merged)
        _read_attempts(merged)
    return merged


def inherit(run: StoredRun, earlier: StoredRun) -> bool:
    """Copy the fields that an entry omits from an earlier one. Returns whether anything was copied."""
    kept = _OF_THE_KEY if run.reuses_key_of(earlier) else (*_OF_THE_KEY, *_OF_ONE_RUN)
    if run.kind == "amendment":
        kept = (*kept, "time")  # The time is that of the amended outcome.
    if run.outcome:  # Only a delta omits a slot that its job has.
        kept = tuple(name for name in kept if name != "slot")
    if run.attempt_history:  # The earlier entry may describe another attempt.
        kept = tuple(name for name in kept if name != "start" and (name != "metrics" or run.kind == "delta"))
    names = [name for name in kept if not getattr(run, name) and getattr(earlier, name)]
    for name in names:
        setattr(run, name, getattr(earlier, name))
    run.inherited += tuple(names)
    if run.attempt_history:
        return inherit_unlisted_result(run, earlier) or bool(names)
    has_own_miss = inherit_own_miss(run, earlier)
    return inherit_result(run, earlier) or has_own_miss or bool(names)


def encode_inherited(run: StoredRun) -> bytes | None:
    """The inherited fields, which are stored beside the entry for `decode_run`."""
    values = _set_by_index(run)
    if not (run.inherited or any(values)):
        return None
    names = [*run.inherited, *compress(_SET_BY_INDEX, values)]
    return msgspec.json.encode({"kind": "", **{name: getattr(run, name) for name in names}})


def _read_attempts(run: StoredRun) -> None:
    """Set the fields that describe a run's earlier and open attempts from its `attempt_history`."""
    deciding = run.deciding_attempt
    if deciding is None or not relies_on_history(run):
        return
    last = run.attempt_history[-1]
    run.is_repeating = bool(run.outcome) and last.phase not in ENDED and (deciding is not last or bool(last.missed))
    if run.outcome and deciding.phase not in ENDED:
        run.end = deciding.missed  # The time of an amendment is that of the first outcome.
    run.earlier = run.carried_miss = None
    if deciding is last or not run.miss:
        return
    cause = run.miss if run.outcome or deciding.result not in MISS_CAUSES else deciding.result
    is_shown = bool(run.outcome) or run.phase == deciding.phase
    unmet = deciding.unmet or {}
    run.earlier = EarlierResult(
        cause=cause,
        was_miss=False,
        missed_ns=int(deciding.missed or deciding.end or run.time or 0),
        time_ns=int(deciding.start or deciding.end or run.time or 0),
        attempts=deciding.number,
        reruns=sum(bool(one.rerun) for one in run.attempt_history if one.number <= deciding.number),
        outcome=run.outcome,
        phase=deciding.phase,
        reason="NEVER_BEGAN" if deciding.number == 0 else run.reason if is_shown else "",
        end=deciding.end,
        delta=run.delta if run.outcome else dict.fromkeys(unmet, "UNKNOWN" if cause == "UNPROVEN" else "UNMET"),
        actual=run.actual if run.outcome else unmet,
    )
    run.carried_miss = cause
    run.message = deciding.message or run.message
