"""Assigns the times other than a run's start and end to fields. A name suggests one, which the samples must allow."""

from statistics import median
from typing import NamedTuple

from finality.sources.suggesting.time_columns import Clock
from finality.sources.suggesting.time_spans import MINUTE_NS, RARE, Span, gaps_of, is_fixed, is_reversed

_NOUNS = {"startedAt": "start", "endedAt": "end"}


class TimeRoles(NamedTuple):
    """Each field's column, why the samples do not confirm some fields, and why other guesses were rejected."""

    clocks: dict[str, Clock]
    doubts: dict[str, str]
    refusals: list[str]


def assign_roles(clocks: list[Clock], span: Span, rival: Span | None) -> TimeRoles:
    """Choose the column for each field that has one. `rival` is almost as plausible as the start and end in `span`."""
    chosen = {role: one for role, one in zip(_NOUNS, span[:2], strict=True) if one}
    found = TimeRoles(chosen, {}, [])
    rest = [one for one in clocks if one not in chosen.values()]
    rest.sort(key=lambda one: (bool(one.qualifier), -len(one.times), len(one.steps)))
    for role in ("startedAt", "endedAt", "createdAt", "scheduledAt", "at"):
        named = [one for one in rest if one.role == role and role not in chosen]
        reasons = {one: _contradiction(role, one, chosen) for one in named}
        if fitting := [one for one in named if not reasons[one]]:
            chosen[role] = fitting[0]
        elif named and role != "at":  # Without `at`, a record takes its time from the other fields.
            path = named[0].column.path
            found.refusals.append(f"{path} is not used as {role}, because in the samples it {reasons[named[0]]}.")
    if chosen.keys() == {"createdAt"}:  # In a change log, this is the time of the record.
        return TimeRoles({"at": chosen["createdAt"]}, {"at": ""}, found.refusals)
    found.doubts.update({role: _doubt(role, clock, span) for role, clock in chosen.items()})
    for role, other in zip(_NOUNS, rival[:2] if rival else (), strict=False):
        if other and other is not chosen.get(role):
            found.doubts[role] = f"{other.column.path} could as well be the {_NOUNS[role]}."
    return found


def _contradiction(role: str, clock: Clock, chosen: dict[str, Clock]) -> str:
    start = chosen.get("startedAt")
    for field, noun in _NOUNS.items():
        if other := chosen.get(field):
            is_later = role in ("at", "endedAt")
            if is_reversed(other, clock) if is_later else is_reversed(clock, other):
                return f"{'precedes' if is_later else 'follows'} the {noun}"
            if len(clock.steps) > len(other.steps) == 1 and role == "createdAt":
                return "belongs to another object"
    if role in _NOUNS:
        return f"does not give plausible run times with {', '.join(one.column.path for one in chosen.values())}"
    if role == "scheduledAt" and start and len(clock.column.texts) == 1 and len(start.column.texts) > 3:
        return "is the same for all runs"
    return "is not the time of every record" if role == "at" and not _dates_records(clock, chosen) else ""


def _dates_records(clock: Clock, chosen: dict[str, Clock]) -> bool:
    """Whether a time can be `at`. One with an unknown name must be needed as the end, and must not be a limit."""
    dated = {row for field in ("createdAt", *_NOUNS) if field in chosen for row in chosen[field].times}
    is_limit = is_fixed(chosen.get("startedAt") or chosen.get("createdAt"), clock)
    is_usual = len(dated - clock.times.keys()) <= RARE * len(dated)
    return is_usual and (clock.is_of_record or not (is_limit or "endedAt" in chosen))


def _doubt(role: str, clock: Clock, span: Span) -> str:
    gaps = gaps_of(span.start, clock)
    if role in _NOUNS and clock.role == "at":
        return f"only the order of the times in the samples suggests that this is the {_NOUNS[role]}."
    if role in _NOUNS and clock.qualifier:
        return f"this must be the {_NOUNS[role]} of the run itself, and not of its data or of a part."
    if role == "endedAt" and span.start and not any(gaps):
        return "no sample shows that this time follows the start."
    if role == "endedAt" and is_fixed(span.start, clock):
        return "all run times in the samples are round, as those of a window or a limit are."
    if role == "createdAt" and span.start and not gaps:
        return "no sample shows that this time precedes the start."
    if role == "scheduledAt":
        on_the_minute = sum(time % MINUTE_NS == 0 for time in clock.times.values())
        if not gaps or 2 * on_the_minute < len(clock.times) or median(gaps) < -60 * MINUTE_NS:
            return "this must be the time at which the schedule was due to start the run."
    if role == "at" and span.end is None and clock.qualifier not in ("", "updated"):
        return "this must be the time of the status, because a run that has ended takes it as its end."
    return ""
