"""Builds the event of the placeholder job that represents a missed slot."""

from __future__ import annotations

from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.schedule_fields import FINISH_METRIC, NO_ACTION_METRIC
from finality.core.contracts.selector_index import SelectorIndex
from finality.features.schedules.example_job import example_job, example_series
from finality.features.schedules.expected_runs import moment
from finality.features.schedules.slot_assignment import closing_time, first_choice_of
from finality.features.schedules.timetable import Owner, Silence, Timetable
from finality.index.missed_slot_facts import NO_START_ADVICE, Awaited, MissedSlot
from finality.index.series_members import EXPECTED
from finality.index.slot_keys import LAST_RUN, OWN_STARTS, slot_key

__all__ = [
    "NO_START_ADVICE",
    "in_silence",
    "is_selected",
    "missed_job",
    "missed_run",
    "needs_start",
    "under_version",
    "with_seconds",
]

_PHASES = ("FAILED", "SKIPPED")  # A placeholder takes the first that its contract does not allow.


def missed_job(contract: Contract, slot: int, over: int) -> dict[str, Any]:
    """Return the event for a run that never started. `over` is when its grace period ended. Times are in ns UTC."""
    example = example_job(contract)
    assert example is not None, "admission refuses such a contract"
    _, _, name, labels = example
    return {
        "job": slot_key(contract, slot),
        "name": name,
        "labels": labels,
        "phase": next((phase for phase in _PHASES if phase not in contract.target_phases), "INCONCLUSIVE"),
        "reason": "NEVER_BEGAN",
        "word": f"no run began by {moment(over)}",
        "created": str(slot),
        "at": str(over),
        "slot": str(slot),
    }


def missed_run(timetable: Timetable, slot: int, others: SelectorIndex, owner: Owner | None = None) -> dict[str, Any]:
    """Build the placeholder event of a missed slot, with a message and a series. `others` are the tenant's contracts.

    Without an `owner`, the series is that of the last run, unless another contract would then select the event.
    """
    contract = timetable.contract
    over = timetable.closes_at(slot)
    event = missed_job(contract, slot, over)
    series = example_series(contract)
    if owner is not None:
        event |= {"job": f"{event['job']}~{owner.suffix}", "labels": event["labels"] | dict(owner.labels)}
        event["name"], series = owner.name if contract.names or not owner.series else "", owner.series
    elif timetable.series and is_selected(contract, Owner(timetable.series, (), event["name"]), others):
        series = timetable.series
    scheduled = with_seconds(slot)
    limit = with_seconds(over)
    message = f"The run scheduled for {scheduled} had not started by {limit}."
    facts = MissedSlot(closed_ns=over)
    if timetable.schedule.is_rolling:
        verb: Awaited = "succeeded" if timetable.expect.success_every else "started"
        facts = MissedSlot(verb, over, timetable.schedule.interval)
        interval = timetable.expect.success_every or timetable.expect.every
        message = f"No run had {verb} by {limit}, although one is expected at least every {interval}."
        event["word"] = f"no run {verb} by {moment(over)}"
    elif timetable.follows_endings:
        facts = MissedSlot("ended", over)
        message = f"The run scheduled for {scheduled} had not reported its end by {limit}."
        event["word"] = f"no run ended by {moment(over)}"
    elif needs_start(timetable):
        facts = facts._replace(lacks_start=True)
        message = f"The run scheduled for {scheduled} had not reported by {limit}. {facts.remarks}"
    elif timetable.starts.state == "unknown" and timetable.expect.reports is None:
        facts = facts._replace(or_ended_ns=closing_time(contract, timetable.schedule, slot, implies_end=True))
    event["metrics"] = facts.metrics
    if not timetable.schedule.is_rolling and facts.awaited == "started":
        starts = first_choice_of(timetable.schedule, slot)
        if starts != (slot - timetable.grace, over):
            event["metrics"] |= {name: str(time // 10**9) for name, time in zip(OWN_STARTS, starts, strict=True)}
    if owner is not None and timetable.expect.per is None:  # Only its companions' runs say that it was due.
        event["metrics"][NO_ACTION_METRIC] = "1"
    if contract.finish_by:  # A make-up run is an attempt of this job, and has the same finish time.
        event["metrics"][FINISH_METRIC] = str(timetable.schedule.finish_time(slot, slot) // 10**9)
    return event | ({"series": series} if series else {}) | {"message": message}


def in_silence(event: dict[str, Any], silence: Silence) -> dict[str, Any]:
    """Add its silence to an interval's placeholder. Its key gets seconds if its minute may have another placeholder."""
    if not silence.since:
        return event
    minute, _, suffix = event["job"].rpartition("Z")
    seconds = f":{int(event['slot']) // 10**9 % 60:02}" * silence.may_share_minute
    metrics = event.get("metrics", {}) | {LAST_RUN: str(silence.since // 10**9)}
    return event | {"job": f"{minute}{seconds}Z{suffix}", "metrics": metrics}


def with_seconds(time: int) -> str:
    """Format a time, with seconds if they are not zero.

    Otherwise a grace period under a minute would appear to end at the scheduled time.
    """
    seconds = time // 10**9 % 60
    return f"{moment(time).removesuffix('Z')}:{seconds:02}Z" if seconds else moment(time)


def under_version(event: dict[str, Any], contract: Contract, others: SelectorIndex) -> dict[str, Any]:
    """Adapt a replaced version's missed-slot event, so that the newest version selects it and counts it as a miss."""
    if example_job(contract) is None:
        return event
    own = missed_job(contract, int(event["slot"]), int(event["at"]))
    _, mark, suffix = event["job"].partition("Z~")
    event = event | {"job": f"{own['job']}~{suffix}" if mark else own["job"], "phase": own["phase"]}
    event["labels"] = event["labels"] | own["labels"]
    if not is_selected(contract, Owner(event.get("series", ""), tuple(event["labels"].items()), event["name"]), others):
        event.pop("series", None)
        event |= {"name": own["name"]} | ({"series": series} if (series := example_series(contract)) else {})
    if contract.finish_by:
        event["metrics"] = {FINISH_METRIC: "0"} | event.get("metrics", {})
    return event


def needs_start(timetable: Timetable) -> bool:
    """Whether the schedule checks start times that its runs do not report."""
    return timetable.lacks_starts and not timetable.schedule.is_rolling and not timetable.follows_endings


def is_selected(contract: Contract, owner: Owner, others: SelectorIndex) -> bool:
    """Whether `contract`, and not a more specific one, would select a missed-slot job with `owner`'s series
    and labels.
    """
    if (example := example_job(contract)) is None:
        return False
    source, kind, _, labels = example
    instance = contract.instance or EXPECTED
    chosen = others.select(source, kind, owner.name, labels | dict(owner.labels), owner.series, instance)
    return chosen is not None and chosen.name == contract.name
