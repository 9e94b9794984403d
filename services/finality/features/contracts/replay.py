"""Turns stored runs back into events, and evaluates contracts on them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED, TRIGGER, UNSCHEDULED, Event
from finality.features.contracts.dry_run import Rehearsal
from finality.features.contracts.dry_run_notes import replayable
from finality.features.contracts.shortcuts import Shortcuts
from finality.features.contracts.stored_runs import Effort, Period, is_placeholder
from finality.index.runs import StoredRun

_HOUR = 3_600 * 10**9
_DECIMAL = re.compile(r"-?[0-9]{1,19}(\.[0-9]{1,19})?")
_CLOCK = "finality.clock/canonical/clock/run/"
Applied = Mapping[tuple[str, str], Contract]  # by tenant and name


def first_start(run: StoredRun) -> int | None:
    """Return when a run first started. Only the last attempt is stored, so a retried run uses its creation time."""
    if run.succession and run.succession.first_ns < run.began:
        return run.succession.first_ns
    if run.start and not ((run.attempts or 0) > 1 and run.created):
        return run.start_ns
    known = run.created if run.start or run.phase not in ("", "PENDING", "UNKNOWN") else ""
    return min(int(known), int(run.start or known)) if known else None


def own_slot(run: StoredRun, applied: Applied) -> str:
    """Return the run's scheduled time if its source reported it, or "" if the validator derived it.

    A derived time belongs to the old schedule, so a replay must not use it.
    """
    start = first_start(run)
    if not run.slot or run.labels.get(TRIGGER) in ("scheduled", *UNSCHEDULED) or not run.contract[1]:
        return run.slot
    contract = applied.get((run.tenant, run.contract[0]))
    grace = _HOUR
    if contract is not None and contract.version == run.contract[1]:
        if contract.expect is None or (contract.deadline is None and run.phase != "CANCELLED"):
            return run.slot
        if contract.expect.reports == "end" and not run.start:
            return ""
        grace = parse_duration(contract.expect.grace)
    return "" if start is not None and abs(start - run.slot_ns) <= grace else run.slot


def is_misdated(run: StoredRun, period: Period) -> bool:
    """Whether a time is so far in the future that it would move the clock of a replay."""
    return any(int(text) > period.until + 24 * _HOUR for text in (run.created, run.start, run.end) if text)


def events_of(run: StoredRun, slot: str) -> Iterator[Event]:
    """Rebuild the creation, start and end events of a stored run, as far as they are known."""
    created = str(run.succession.since_ns) if run.succession and run.created else run.created or ""
    start = run.start or ""
    attempts = run.attempts or 0
    common = Event(job=run.job, name=run.name, series=run.series, labels=run.labels, slot=slot, created=created)
    if deciding := run.deciding_attempt:
        attempts = deciding.number
    if created and (not start or int(created) < int(start)):
        is_retried = attempts > 1
        yield replace(common, at=created, phase="RUNNING" if is_retried else "PENDING", attempt=int(is_retried))
    if start:
        yield replace(common, at=start, start=start, phase="RUNNING", attempt=attempts)
    has_ended = run.phase in ENDED
    at = (run.end or ("" if run.outcome else run.time)) if has_ended else start or created
    phase = "INCONCLUSIVE" if run.actual.get("phase") == "CONFLICT" else run.phase
    texts = {"reason": run.reason, "word": run.word, "message": run.message, "url": run.url}
    yield replace(common, at=at, phase=phase, start=start, attempt=attempts, metrics=_metrics(run), **texts)


def _metrics(run: StoredRun) -> dict[str, str]:
    """Return a stored run's metrics. Entries from before fold version 3 have only those with a contract bound."""
    judged = {item[8:]: text for item, text in run.actual.items() if item.startswith("metrics.")}
    metrics = {name: text for name, text in judged.items() if _DECIMAL.fullmatch(text)} | run.metrics
    metrics.pop(FINISH_METRIC, None)
    return metrics


def replay(
    contracts: Sequence[Contract],
    runs: Iterable[StoredRun],
    applied: Applied,
    period: Period,
    effort: Effort,
    takes_shortcuts: bool = False,
) -> Rehearsal:
    """Fold the runs in the order of their times. Placeholders of missed runs and reruns are not runs of their own.

    For `takes_shortcuts`, see `Shortcuts`.
    """
    shortcuts = Shortcuts(contracts) if takes_shortcuts else None
    timed: list[tuple[int, Event]] = []
    for run in runs:
        if not (run.is_rerun or is_placeholder(run) or is_misdated(run, period)):
            at = 0
            events = list(events_of(run, own_slot(run, applied)))
            for event in events[-1:] if shortcuts and shortcuts.needs_only_ending(run) else events:
                at = max(at, int(event.at or run.began))
                timed.append((at, event))
    timed.sort(key=lambda row: row[0])
    if period.is_live:  # The fold's time jumps ahead only when two jobs agree on it.
        timed += [(0, Event(job=_CLOCK + name, at=str(period.until), phase="PENDING")) for name in "ab"]
    rehearsal = Rehearsal([replayable(contract) for contract in contracts], shortcuts)
    for number, (_, event) in enumerate(timed):
        rehearsal.fold(event)
        if number % 1_000 == 0:
            effort.report(number, f"{number:,} of {len(timed):,} events evaluated")
    rehearsal.finish(lambda: effort.report(len(timed), "evaluating schedules and terms across runs"))
    for name in "ab":
        rehearsal.said.pop(_CLOCK + name, None)
    return rehearsal
