"""Widens or removes the terms of a draft that a dry run shows to flag healthy history.

A run that succeeded or was skipped is healthy unless it is an outlier. Outliers are rare, follow no calendar pattern,
and miss a time limit by a wide margin. The same idea applies to slots without a run. All times are in seconds.

A pattern is a weekday, an hour, an hour of one weekday, or a day of the month on which the flagged runs recur. A time
limit is widened for them, whereas a metric's bound or a schedule is removed. So is a term whose value a healthy run
lacks. The grace period is widened for a late start within half the lower quartile of the gaps between the runs.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from itertools import pairwise
from zoneinfo import ZoneInfo

from finality.core.contracts.quantity import parse_duration
from finality.features.contracts.draft import Draft
from finality.features.contracts.limit_inference import duration_text, quantile, round_up
from finality.features.contracts.stored_runs import is_placeholder
from finality.index.runs import StoredRun

_RARE = 0.1  # of the runs, at most, are outliers
_RARE_GAPS = 0.2  # of the slots, at most, are empty
_FAR = 1.5  # times the limit, from which a duration can be an outlier
_MARGIN = 1.25
_LONGEST_DELAY = 2_700  # of a start, for which a schedule that the user gave gets more grace
# The parts of a calendar that a pattern can follow, and on how many dates it must have occurred.
_PATTERNS: tuple[tuple[Callable[[datetime], object], int], ...] = (
    (lambda at: at.weekday(), 2),
    (lambda at: at.hour, 3),
    (lambda at: (at.weekday(), at.hour), 3),
    (lambda at: at.day, 3),
)


class Backtest:
    """Revises one draft contract from the results of its dry run.

    `zone` is the time zone for calendar patterns if the draft has no schedule.
    """

    def __init__(self, draft: Draft, results: Sequence[StoredRun], zone: str) -> None:
        self._draft = draft
        self._spec = draft.spec
        self._zone = ZoneInfo(draft.spec.get("expect", {}).get("zone", zone))
        self._empty = sorted({int(run.slot or run.began) / 1e9 for run in results if is_placeholder(run)})
        self._good = [run for run in results if run.phase in ("SUCCEEDED", "SKIPPED") and run.outcome]

    def revise(self, by_series: Mapping[tuple[str, str], Sequence[StoredRun]], may_widen: bool) -> bool:
        """Correct the draft, and return whether it changed. Without `may_widen`, faulty terms are removed.

        `by_series` has the results of all series by tenant and name, ordered by start time.
        """
        before = self._draft.document()
        self._limit(self._spec.get("limits", {}), "runTime", may_widen)
        if self._spec.get("deadline") != "none":
            self._limit(self._spec, "deadline", may_widen)
        self._metrics()
        self._schedule(may_widen)
        self._upstream(by_series)
        return self._draft.document() != before

    def _flagged(self, item: str) -> list[StoredRun]:
        return [run for run in self._good if item in run.delta]

    def _is_usual(self, flagged: Sequence[StoredRun]) -> bool:
        times = [run.began / 1e9 for run in self._good]
        return self._is_pattern([run.began / 1e9 for run in flagged], times, _RARE)

    def _is_pattern(self, some: Sequence[float], every: Sequence[float], rare: float) -> bool:
        """Whether some of the times are too many to be accidents, or fill a recurring part of the calendar."""
        if len(some) < 2 or len(some) > rare * len(every):
            return len(some) >= 2
        chosen = set(some)
        moments = [(at, datetime.fromtimestamp(at, self._zone)) for at in every]
        for part_of, least in _PATTERNS:
            parts = defaultdict(list)
            for at, local in moments:
                parts[part_of(local)].append((at in chosen, local.date()))
            for rows in parts.values():
                dates = [date for is_chosen, date in rows if is_chosen]
                if len(set(dates)) >= least and len(dates) >= 0.9 * len(rows):
                    return True
        return False

    def _limit(self, box: dict[str, str], item: str, may_widen: bool) -> None:
        if item not in box or item in self._draft.given or not (flagged := self._flagged(item)):
            return
        limit = _seconds(box[item])
        taken = [_taken(run, item) for run in flagged]
        known = [one for one in taken if one is not None]
        healthy = known if self._is_usual(flagged) else [one for one in known if one < _FAR * limit]
        if len(known) < len(taken) or (healthy and not may_widen):
            del box[item]
            self._draft.remark(f"There is no {item}, because healthy past runs would have missed it.")
        elif healthy:
            box[item] = duration_text(round_up(_MARGIN * max(*healthy, limit)))
            if item == "runTime" and "deadline" in self._spec:
                self._extend_deadline(2 * (_seconds(box[item]) - limit))

    def _extend_deadline(self, seconds: float) -> None:
        if "deadline" not in self._draft.given:
            self._spec["deadline"] = duration_text(round_up(_seconds(self._spec["deadline"]) + seconds))

    def _metrics(self) -> None:
        bounds = self._spec.get("targetState", {}).get("metrics", {})
        for name in () if "metrics" in self._draft.given else list(bounds):
            flagged = self._flagged(f"metrics.{name}")
            if self._is_usual(flagged) or any(name not in run.metrics for run in flagged):
                del bounds[name]
                self._draft.remark(f"The metric {name} has no bound, because healthy past runs would have missed it.")

    def _schedule(self, may_widen: bool) -> None:
        expect = self._spec.get("expect")
        starts = self._draft.starts
        if expect is None or not self._empty or len(starts) < 2:
            return
        due = [at for at, _ in starts]
        gap = quantile(sorted(later - earlier for earlier, later in pairwise(due)), 0.25)
        grace = _seconds(expect["grace"])
        has_starts = expect.get("reports") != "end"
        delays = {}
        for slot in self._empty:
            at = bisect_left(due, slot)
            if has_starts and at < len(due) and grace < starts[at][1] - slot <= gap / 2:
                delays[slot] = starts[at][1] - slot
        # Slots after the last run say nothing about the pattern, because an import may end long before today.
        empty = [slot for slot in self._empty if slot not in delays and slot < due[-1]]
        if "splitBy" in self._spec:  # A slot that only some hosts missed does not speak against the schedule.
            empty = [slot for slot in empty if due[bisect_left(due, slot - gap / 4)] > slot + gap / 2]
        if "grace" in self._draft.given:
            delays = {}
        elif "deadline" in self._draft.given and self._spec.get("deadline", "none") != "none":
            room = _seconds(self._spec["deadline"])
            delays = {slot: delay for slot, delay in delays.items() if round_up(_MARGIN * delay) < room}
        if "expect" in self._draft.given:
            # A long delay more likely means a wrong line or zone, which the missed slots should show.
            is_free = may_widen and "deadline" not in self._draft.given
            delays = {slot: delay for slot, delay in delays.items() if is_free and delay <= _LONGEST_DELAY}
        elif self._is_pattern(empty, [*due, *empty], _RARE_GAPS) or (delays and not may_widen):
            del self._spec["expect"]
            self._draft.remark("There is no schedule, because the closest one expects runs when this series has none.")
            return
        if delays:
            wider = round_up(_MARGIN * max(delays.values()))
            expect["grace"] = duration_text(wider)
            if "deadline" in self._spec:
                self._extend_deadline(wider - grace)

    def _upstream(self, by_series: Mapping[tuple[str, str], Sequence[StoredRun]]) -> None:
        """Remove each `after` term that flags a healthy run although the preceding upstream run was SATISFIED."""
        for term in list(self._spec.get("after", ())):
            others = by_series.get((self._draft.tenant, term["series"]), ())
            began = [run.began for run in others]
            for run in self._flagged(f"after.{term['series']}"):
                at = bisect_right(began, int(run.start or run.began))
                if at and others[at - 1].outcome == "SATISFIED":
                    self._spec["after"].remove(term)
                    self._draft.remark(f"It reads the output of {term['series']}, but does not always wait for it.")
                    break


def _seconds(duration: str) -> float:
    return parse_duration(duration) / 1e9


def _taken(run: StoredRun, item: str) -> float | None:
    """The duration that a time limit was compared with, or None if the run does not report it."""
    try:
        return _seconds(run.actual.get(item, ""))
    except ValueError:
        return (int(run.end) - int(run.slot or run.began)) / 1e9 if item == "deadline" and run.end else None
