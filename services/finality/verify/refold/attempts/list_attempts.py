"""Assigns a job's reports to attempts, and lists those attempts (section 31 of the specification)."""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import replace

from finality.verify.refold.attempts.reports import (
    ENDING,
    INTERRUPTION,
    RUNNING,
    VALUES,
    Report,
    Reports,
    is_of_rerun,
    joined,
)
from finality.verify.refold.attempts.run import Attempt, AttemptedRun
from finality.verify.refold.attempts.times import earliest, first_known, is_before, key_time, latest, sort_key
from finality.verify.refold.merge_events import Evidence, Order

_KEPT_ATTEMPTS = 10
_REPORTS_BY_TIME = 32


class Numbering:
    """The assignment of reports to attempts. `groups` has the reports of each attempt, by its number."""

    def __init__(self, reports: list[Report], seen: Evidence) -> None:
        self._seen = seen
        self._reruns = {one.number for one in reports if is_of_rerun(one.order)}
        self._last_unnumbered = self._count_unnumbered(reports)
        self._beginnings: dict[int, int | None] = {}
        for one in reports:
            if one.number and one.number not in self._reruns:
                first = earliest(self._beginnings.get(one.number), one.first)
                self._beginnings[one.number] = first_known(seen.numbered.get(one.number), first)
        self._placed_starts = {number: start for start, number in seen.placed or ()}
        self._beginnings.update(self._placed_starts)
        by_key = {(1, start // 1_000_000): number for start, number in seen.placed or ()}
        placed = [(one, one.number or by_key.get(one.order[:2]) or self._attempt_at(one.first)) for one in reports]
        revisions = [(one.order, number) for one, number in placed if one.claims and one.order[0] == 1]
        self.groups: dict[int, list[Report]] = {}
        for one, number in placed:
            attempt = min(number, max(revisions)[1]) if revisions and one.order[0] == 1 else number
            self.groups.setdefault(attempt, []).append(one)

    def _count_unnumbered(self, reports: list[Report]) -> int:
        numbers = self._seen.numbered.keys() - self._reruns
        if numbers:
            return max(1, min(numbers) - 1)
        if self._seen.starts:
            return len(self._seen.starts)
        return 0 if any(one.claims and one.claims[-1][2] == "NEVER_BEGAN" for one in reports) else 1

    def _attempt_at(self, time: int | None) -> int:
        begun = [number for number, since in self._beginnings.items() if time is None or is_before(since, time + 1)]
        if begun:
            attempt = max(begun)
        else:
            count = len(self._seen.starts) if time is None else bisect_right(self._seen.starts, time)
            attempt = min(max(1, count), self._last_unnumbered)
        return min(attempt, min(self._reruns) - 1) if self._reruns else attempt

    def _start_of(self, number: int) -> int | None:
        if self._placed_starts:
            return self._seen.numbered.get(number, self._placed_starts.get(number))
        starts = self._seen.starts[: self._last_unnumbered]
        return self._seen.numbered.get(number, starts[number - 1] if 0 < number <= len(starts) else None)

    def listed(self, settle: int) -> list[Attempt]:
        """Return the attempts that have a claim, in order."""
        found: list[Attempt] = []
        for number, reports in sorted(self.groups.items()):
            ranked = [_ranked(one, number) for one in reports] if number in self._seen.numbered else reports
            attempts = _attempts_of(number, ranked, self._start_of(number), settle)
            if attempts and found and found[-1].is_reopened:
                attempts[0].began = earliest(attempts[0].began, found.pop().began)
            found += attempts
        return found


def _ranked(report: Report, number: int) -> Report:
    def key(order: Order) -> Order:
        return (0, number, order[2]) if order[0] == order[1] == 0 else order

    message = None if report.message is None else (key(report.message[0]), report.message[1])
    return replace(report, order=key(report.order), message=message)


def _border(claims: list[Report], settle: int) -> Order | None:
    """Return the order key above which an attempt's claims belong to a reopened attempt, if they do."""
    endings = [one for one in claims if one.kind == ENDING]
    if not endings:
        return None
    final = joined(endings)
    if final.claims[-1][1] == "CANCELLED":
        opened = [one.order for one in claims if one.kind != ENDING]
        standing = [one.order for one in endings if _outlasts(one, final, opened, settle)]
        if standing:
            return max(standing)
    greater = [one.order for one in claims if one.order > final.order]
    return final.order if any(order[0] == final.order[0] or is_of_rerun(order) for order in greater) else None


def _outlasts(ending: Report, cancellation: Report, opened: list[Order], settle: int) -> bool:
    """Return whether a cancellation follows an ending instead of correcting it. `opened` has the open claims' keys."""
    if ending.claims[-1][1] == "CANCELLED" or ending.order >= cancellation.order:
        return False
    if ending.end is None or cancellation.end is None or ending.end >= cancellation.end:
        return False
    was_retried = any(order > ending.order or is_before(ending.end, key_time(order)) for order in opened)
    return was_retried or cancellation.end - ending.end >= settle


def _attempts_of(number: int, reports: list[Report], start: int | None, settle: int) -> list[Attempt]:
    claims = [one for one in reports if one.kind != VALUES]
    if not claims:
        return []
    ending = _border(claims, settle)
    later = [one for one in claims if ending is not None and one.order > ending]
    own = [one for one in claims if ending is None or one.order <= ending]
    attempt = _timed(number, own, start)
    attempt.resumed = _resumed(own, attempt.end, settle) if attempt.ended else None
    if values := [one for one in reports if one.kind == VALUES]:
        attempt.values = joined(values)
    return [attempt, _reopened(attempt, later)] if later else [attempt]


def _resumed(claims: list[Report], end: int | None, settle: int) -> int | None:
    plain = [one for one in claims if one.number == 0]
    waiting_or_running = [one for one in plain if one.kind not in (ENDING, INTERRUPTION)]
    known = {one.first for one in waiting_or_running} | {one.last for one in waiting_or_running}
    times = sorted(time for time in known if time is not None and end is not None and time <= end)
    found = None
    for ending in (one.end for one in plain if one.kind == ENDING and one.end is not None):
        place = bisect_right(times, ending)
        if place < len(times) and times[place] - ending >= settle:
            found = latest(found, times[place])
    return found


def _timed(number: int, claims: list[Report], start: int | None) -> Attempt:
    opened = earliest(*[one.first for one in claims if one.kind != ENDING])
    running = [one for one in claims if one.kind == RUNNING]
    attempt = Attempt(number, joined(claims), start=start)
    attempt.first_success = earliest(*[one.end for one in claims if one.claims[-1][1] == "SUCCEEDED"])
    attempt.began = earliest(start, opened)
    attempt.since = first_known(start, opened)
    attempt.running = first_known(start, earliest(*[one.first for one in running]))
    attempt.left = latest(attempt.running, *[one.last for one in running])
    if attempt.phase != "RUNNING" and not attempt.ended:
        border = sort_key(attempt.left)
        pauses = [one for one in claims if one.kind == INTERRUPTION and sort_key(one.last) >= border]
        times = [one.last if sort_key(one.first) < border else one.first for one in pauses]
        requeued = [one for one in claims if running and one.claims[-1][1] == "PENDING" and sort_key(one.last) > border]
        times += [one.first if sort_key(one.first) > border else one.last for one in requeued]
        attempt.left = min(times, key=sort_key, default=attempt.left)
    return attempt


def _reopened(ended: Attempt, claims: list[Report]) -> Attempt:
    attempt = _timed(ended.number, claims, None)
    attempt.is_reopened = True
    if sort_key(attempt.began) < sort_key(ended.end) and not attempt.ended:
        attempt.began = ended.end
        attempt.since = attempt.claimed.last
        attempt.left = attempt.claimed.last
        attempt.running = attempt.claimed.last if attempt.phase == "RUNNING" else None
    return attempt


def trim(run: AttemptedRun, seen: Evidence, keeps_success: bool) -> bool:
    """Drop and merge the reports of a judged run that has too many. Return whether any has changed."""
    reports = run.reports.in_order()
    if len(reports) <= _KEPT_ATTEMPTS:
        return False
    numbering = Numbering(reports, seen)
    ruling = run.ruling
    kept = set(sorted(numbering.groups)[-_KEPT_ATTEMPTS:])
    kept |= {one.number for one in (ruling.shown, ruling.held, *ruling.listed[-1:]) if one is not None}
    success = next((one for one in ruling.listed if one.result == "SATISFIED"), None)
    if keeps_success and success is not None:
        kept.add(success.number)
    must_merge = sum(one.is_kept_by_time for one in reports) > _REPORTS_BY_TIME
    if not must_merge and kept >= numbering.groups.keys():
        return False
    run.reports = Reports()
    for number in sorted(kept):
        group = numbering.groups[number]
        for report in _merge_alike(group) if must_merge else group:
            run.reports.add(report)
    run.requests = {number: request for number, request in run.requests.items() if number in kept}
    seen.bounded = seen.bounded or run.reports.has_overflowed
    return True


def _merge_alike(reports: list[Report]) -> list[Report]:
    alike: dict[tuple[int, int], list[Report]] = {}
    for one in reports:
        alike.setdefault((one.number, one.kind), []).append(one)
    return [joined(same) for same in alike.values()]
