"""Lists the pairs of times that could be the start and the end of runs. The samples veto pairs, and names rank them."""

from collections.abc import Mapping
from typing import NamedTuple

from finality.sources.suggesting.columns import whole_words
from finality.sources.suggesting.time_columns import Clock

SECOND_NS = 10**9
MINUTE_NS = 60 * SECOND_NS  # Clocks differ by this much, and schedulers may start a run a little early.
RARE = 0.1  # the largest share of samples that may have inconsistent times
_ZONE_SLACK_NS = 14 * 60 * MINUTE_NS
_ROUND_NS = 15 * MINUTE_NS
_MAX_COMPARED = 6
_NOT_ENDED = ("PENDING", "RUNNING", "PAUSED", "CANCELLING")
# No sample can tell a forecast from the time that it predicts.
_FORECAST = whole_words(r"next|prev(ious)?|expected|estimated|earliest|deadline|expir\w+|(sched|plan)\w* (end|fin\w+)")
_PLAIN = 8  # the score of a name such as `started_at`; `load_start` has 2.5, and `picked_up_at` has 2


class Span(NamedTuple):
    """A possible start and end, either of which may be missing. A higher score is more plausible."""

    start: Clock | None
    end: Clock | None
    score: float

    def times_in(self, row: int) -> tuple[int, int]:
        """A sample's start and end in nanoseconds, each 0 if it is unknown."""
        return self.start.times.get(row, 0) if self.start else 0, self.end.times.get(row, 0) if self.end else 0


def gaps_of(earlier: Clock | None, later: Clock | None) -> list[int]:
    """By how much one time follows the other, in the samples that have both. Ambiguous dates cannot be compared."""
    if earlier is None or later is None or len(earlier.formats) > 1 or len(later.formats) > 1:
        return []
    return [time - earlier.times[row] for row, time in later.times.items() if row in earlier.times]


def is_reversed(earlier: Clock, later: Clock) -> bool:
    """Whether the samples show that the time `later` comes first."""
    gaps = gaps_of(earlier, later)
    slack_ns = MINUTE_NS if earlier.needs_zone == later.needs_zone else _ZONE_SLACK_NS
    is_always = bool(gaps) and slack_ns == MINUTE_NS and max(gaps) < -SECOND_NS
    return is_always or sum(gap < -slack_ns for gap in gaps) > RARE * len(gaps)


def is_fixed(start: Clock | None, end: Clock | None) -> bool:
    """Whether two times are a window or a limit: they are a constant round time apart, or both are always round."""
    gaps = gaps_of(start, end)
    is_round = len(gaps) > 1 and all(-gap % _ROUND_NS <= SECOND_NS for gap in gaps)  # A day may end at 23:59:59.
    return is_round and ((len(set(gaps)) == 1 and gaps[0] > 0) or _is_always_on(start, _ROUND_NS))


def own_clocks(clocks: list[Clock]) -> list[Clock]:
    """Leave out forecasts, limits such as `lease_end`, and pairs such as `window_start` and `window_end`."""
    clocks = [one for one in clocks if not _FORECAST.search(" ".join(one.column.steps))]
    pairs = [(start, end) for start in _named(clocks, "startedAt") for end in _named(clocks, "endedAt")]
    for start, end in pairs:
        if start.qualifier == end.qualifier and is_fixed(start, end):
            rest = [one for one in clocks if one not in (start, end)]
            if start.qualifier or any(len(set(gaps_of(*span[:2]))) > 1 for span in spans_of(rest, {})):
                clocks = rest
    limits = [end for end in _named(clocks, "endedAt") if end.qualifier]
    return [end for end in clocks if end not in limits or not any(is_fixed(one, end) for one in clocks)]


def spans_of(clocks: list[Clock], phases: Mapping[int, str]) -> list[Span]:
    """Return the pairs that the samples allow, best first. `phases` has what is known of the samples' phases."""
    ran = {row for one in clocks for row in one.times if phases.get(row) not in (*_NOT_ENDED, "SKIPPED", "CANCELLED")}
    usual = [one for one in clocks if not one.is_of_record and 2 * len(ran & one.times.keys()) > len(ran)]
    unnamed = _named(usual, "at")
    starts = {one: _score(one, phases, ("PENDING",)) for one in (*_named(clocks, "startedAt"), *unnamed)}
    ends = {one: _score(one, phases, _NOT_ENDED) for one in (*_named(clocks, "endedAt"), *unnamed)}
    pairs = [(start, end) for start in starts for end in ends if starts[start] and ends[end] and _allows(start, end)]
    # Among equals, the run ends at the latest time, and what precedes the last step before that is waiting.
    pairs.sort(key=lambda pair: [-max(one.times.values(), default=0) for one in reversed(pair)])
    twins = {start.qualifier for start, end in pairs if start.qualifier == end.qualifier} - {""}
    spans = [Span(start, end, starts[start] + ends[end] + _fit(start, end, twins)) for start, end in pairs]
    spans += [Span(one, None, score) for one, score in starts.items() if one not in unnamed]
    spans += [Span(None, one, score) for one, score in ends.items() if one not in unnamed]
    return sorted([*spans, Span(None, None, 0)], key=lambda one: -one.score)


def ends_of(span: Span, clocks: list[Clock], phases: Mapping[int, str]) -> list[Clock]:
    """Return the end, and the times such as `failed_at` that other ended runs have instead."""
    others = [one for one in clocks if span.end and one.times.keys().isdisjoint(span.end.times)]
    others = [one for one in others if one.role in ("at", "endedAt") and min(gaps_of(span.start, one), default=0) > 0]
    ended = [one for one in others if not any(phases.get(row) in (*_NOT_ENDED, "RETRYING") for row in one.times)]
    return [span.end, *ended] if span.end else []


def _allows(start: Clock, end: Clock) -> bool:
    """Whether the runs make sense. The less the names say, the more the samples must show."""
    if is_reversed(start, end) or (is_fixed(start, end) and (start.qualifier or end.qualifier)):
        return False
    gaps = gaps_of(start, end)
    is_slot = start.role == "at" and _is_always_on(start, MINUTE_NS) and not _is_always_on(end, MINUTE_NS)
    return "at" not in (start.role, end.role) or (any(gaps) and min(gaps) >= 0 and not is_slot)


def _fit(start: Clock, end: Clock, twins: set[str]) -> float:
    """Score a pair beyond its names. It should vary in length, and mix neither objects nor `twins` like `load_*`."""
    gaps = gaps_of(start, end)
    is_mixed = start.steps[:-1] != end.steps[:-1] or bool(twins & ({start.qualifier} ^ {end.qualifier}))
    return 1 - 1.5 * is_mixed - 2.5 * (len(gaps) > 2 and len(set(gaps)) == 1)


def _named(clocks: list[Clock], role: str) -> list[Clock]:
    return sorted((one for one in clocks if one.role == role), key=lambda one: -_score(one, {}, ()))[:_MAX_COMPARED]


def _score(clock: Clock, phases: Mapping[int, str], too_early: tuple[str, ...]) -> float:
    """Score a time's name. A run in one of the phases `too_early` should not have it yet, and 0 rules it out."""
    is_early = any(phases.get(row) in too_early for row in clock.times)
    if clock.role == "at":
        return 0 if is_early else 2
    return (2.5 if clock.qualifier else _PLAIN) - 1.5 * is_early - 0.25 * (len(clock.steps) - 1)


def _is_always_on(clock: Clock | None, step_ns: int) -> bool:
    return clock is not None and not any(time % step_ns for time in clock.times.values())
