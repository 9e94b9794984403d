"""Assigns a job's reports to its attempts, and limits how many are kept."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable

from msgspec.structs import replace

from finality.core.jobs.attempts.order_keys import (
    BASIS,
    BY_REVISION,
    BY_TIME,
    key_time,
    lacks_number,
    revision_epoch,
    with_number,
)
from finality.core.jobs.attempts.records import (
    ENDING,
    FACTS,
    INTERRUPTED,
    NO_TIME,
    QUEUED,
    RUNNING,
    Attempt,
    Attempts,
    Report,
)
from finality.core.jobs.attempts.reports import add_report, earliest, joined
from finality.core.jobs.job import MANY, OWN_LIMITS, Job

MAX_LISTED = 10  # The attempt whose result counts is kept in addition.
_MAX_APART = 32  # Beyond this many endings and reports without a number, those of one attempt and kind are merged.


def list_attempts(job: Job, attempts: Attempts) -> list[Attempt]:
    """Return the attempts that have reported a phase, in order."""
    found: list[Attempt] = []
    numbered = job.numbered or {}
    groups, starts = _grouped(job, attempts)
    for number in sorted(groups):
        reports = [_numbered(one, number) for one in groups[number]] if number in numbered else groups[number]
        claims = [report for report in reports if report.kind != FACTS]
        if not claims:
            continue
        facts = _merged([report for report in reports if report.kind == FACTS])
        ending = _followed_ending(claims, job.contract.settle)
        own = claims if ending is None else [report for report in claims if report.order <= ending.order]
        attempt = _attempt_of(number, own, facts, starts.get(number, NO_TIME))
        if job.flags & OWN_LIMITS and attempt.has_ended and len(own) > 2:
            attempt.resumed = _resumed(own, attempt.claim.end, job.contract.settle)
        if len(found) > 1 and found[-1].number == found[-2].number:
            attempt.began = earliest(attempt.began, found.pop().began)  # It only announced this attempt.
        found.append(attempt)
        if ending is not None:
            later = [report for report in claims if report.order > ending.order]
            found.append(_reopened(number, later, ending.end))
    return found


def trim_reports(job: Job, attempts: Attempts) -> bool:
    """Drop the reports of old attempts, and merge those that are too many. Return whether anything has changed."""
    if len(attempts.reports) <= MAX_LISTED:
        return False
    groups, _ = _grouped(job, attempts)
    needed = [one.number for one in (attempts.shown, attempts.held, *attempts.listed[-1:]) if one is not None]
    if job.flags & OWN_LIMITS:  # The attempts after the first success are repeats.
        needed += [one.number for one in attempts.listed if one.result == "SATISFIED"][:1]
    kept = {*sorted(groups)[-MAX_LISTED:], *needed}
    is_crowded = sum(not number or kind == ENDING for number, kind, _ in attempts.reports) > _MAX_APART
    if len(kept) == len(groups) and not is_crowded:
        return False
    attempts.reports = {}
    for reports in map(groups.__getitem__, kept):
        by_key: dict[tuple[int, int, int], Report] = {}
        for report in reports:
            key = (report.number, report.kind, 0 if is_crowded else report.first)
            by_key[key], has_dropped = joined(by_key[key], report) if key in by_key else (report, False)
            job.flags |= MANY * has_dropped
        for report in by_key.values():
            add_report(attempts, report)
    attempts.requests = {number: request for number, request in attempts.requests.items() if number in kept}
    return True


def _grouped(job: Job, attempts: Attempts) -> tuple[dict[int, list[Report]], dict[int, int]]:
    """Return the reports and the start of each attempt, by its number."""
    reports = attempts.reports.values()
    numbered = job.numbered or {}
    groups: dict[int, list[Report]] = {}
    for report in reports:
        if not report.number or report.order[BASIS] > BY_TIME or job.starts:
            groups.clear()
            break
        groups.setdefault(report.number, []).append(report)
    else:  # Usually, each report names its attempt and is ordered by time.
        return groups, numbered
    reruns = {report.number for report in reports if report.is_of_rerun}
    begins: dict[int, int] = {}
    for report in reports:
        if report.number and report.number not in reruns:
            start = numbered.get(report.number, NO_TIME)
            begins[report.number] = (
                earliest(begins.get(report.number, NO_TIME), report.first) if start == NO_TIME else start
            )
    derived = job.derived_numbers
    derived_starts = {number: start for start, number in derived.items()}
    by_epoch: dict[int | None, int] = {start // 10**6: number for start, number in derived.items()}
    begins |= derived_starts
    own = [number for number in numbered if number not in reruns]
    before_numbered = max(min(own) - 1, 1) if own else max(len(job.starts), 1)
    if not (own or job.starts) and any(report.claims and report.reason == "NEVER_BEGAN" for report in reports):
        before_numbered = 0
    before_reruns = min(reruns) - 1 if reruns else None

    def number_of(report: Report) -> int:
        if report.number:
            return report.number
        if number := by_epoch.get(revision_epoch(report.order)):  # Its time would not do, because attempts can overlap.
            return number
        time = report.first
        number = max((one for one, begin in begins.items() if time == NO_TIME or NO_TIME != begin <= time), default=0)
        if not number:
            started = len(job.starts) if time == NO_TIME else bisect_right(job.starts, time)
            number = min(max(started, 1), before_numbered)
        return number if before_reruns is None else min(number, before_reruns)

    placed = [(number_of(report), report) for report in reports]
    revised = [(report.order, number) for number, report in placed if _is_revised(report) and report.claims]
    latest = max(revised)[1] if revised else 0
    for number, report in placed:  # A source's latest revision describes its last attempt, whatever its number.
        groups.setdefault(min(number, latest) if revised and _is_revised(report) else number, []).append(report)
    return groups, (derived_starts or dict(enumerate(job.starts[:before_numbered], 1))) | numbered


def _is_revised(report: Report) -> bool:
    return report.order[BASIS] == BY_REVISION


def _numbered(report: Report, number: int) -> Report:
    """Let a report that is ordered by its time rank as if it had named its attempt."""
    if not lacks_number(report.order) and (report.message is None or not lacks_number(report.message[0])):
        return report
    message = report.message and (with_number(report.message[0], number), report.message[1])
    return replace(report, order=with_number(report.order, number), message=message)


def _followed_ending(claims: list[Report], settle: int) -> Report | None:
    """Return the ending after which these claims describe a further attempt without a number or a start, or None."""
    endings = [report for report in claims if report.kind == ENDING]
    last = _merged(endings) if len(claims) > 1 else None
    if last is None:
        return None
    if last.phase == "CANCELLED":  # It corrects only an ending that had not settled and was not retried.
        others = (one for one in endings if one.phase != "CANCELLED" and one.order < last.order)
        earlier = (one for one in others if NO_TIME != one.end < last.end)
        stood = _merged(one for one in earlier if one.end <= last.end - settle or _is_retried(one, claims))
        if stood is not None:
            return stood
    later = (report for report in claims if report.order > last.order)
    return last if any(report.order[BASIS] == last.order[BASIS] or report.is_of_rerun for report in later) else None


def _resumed(claims: list[Report], end: int, settle: int) -> int:
    """Return the last time before `end` at which a run without numbers was open again after a settled ending."""
    unnumbered = [report for report in claims if not report.number]
    opened = [time for one in unnumbered if one.kind in (QUEUED, RUNNING) for time in (one.first, one.last)]
    resumed = NO_TIME
    for ending in unnumbered:
        if ending.kind == ENDING and ending.end != NO_TIME:
            began = min((time for time in opened if ending.end < time <= end), default=NO_TIME)
            if began >= ending.end + settle:
                resumed = max(resumed, began)
    return resumed


def _is_retried(ending: Report, claims: list[Report]) -> bool:
    return any(one.kind != ENDING and (one.order > ending.order or key_time(one.order) > ending.end) for one in claims)


def _merged(reports: Iterable[Report]) -> Report | None:
    merged = None
    for report in reports:
        merged = report if merged is None else joined(merged, report)[0]
    return merged


def _attempt_of(number: int, claims: list[Report], facts: Report | None, start: int) -> Attempt:
    claim = _merged(claims)
    assert claim is not None
    opened = running = ran = succeeded = NO_TIME
    for report in claims:
        if report.kind != ENDING:
            opened = earliest(opened, report.first)
        elif report.phase == "SUCCEEDED":
            succeeded = earliest(succeeded, report.end)
        if report.kind == RUNNING:
            running = earliest(running, report.first)
            ran = max(ran, report.last)
    attempt = Attempt(number, claim, facts, start, earliest(start, opened), opened if start == NO_TIME else start)
    attempt.succeeded = succeeded
    attempt.running = running if start == NO_TIME else start
    attempt.left = max(ran, attempt.running)
    if attempt.phase != "RUNNING" and not attempt.has_ended:
        attempt.left = _left_running(claims, attempt.left)
    return attempt


def _left_running(claims: list[Report], ran: int) -> int:
    """Return the first report of another open phase after the time `ran`, at which the attempt was still RUNNING."""
    borders = {INTERRUPTED: ran}
    if any(report.kind == RUNNING for report in claims):  # A source can give a start to a run that is still queued.
        borders[QUEUED] = ran + 1
    known = (report for report in claims if report.kind in borders and report.phase != "UNKNOWN")
    later = (report for report in known if report.last >= borders[report.kind])
    return min((one.first if one.first >= borders[one.kind] else one.last for one in later), default=ran)


def _reopened(number: int, claims: list[Report], end: int) -> Attempt:
    """Describe the further attempt that has neither a number nor a start of its own."""
    attempt = _attempt_of(number, claims, None, NO_TIME)
    if attempt.began < end and not attempt.has_ended:  # Its reports were merged with those from before the ending.
        attempt.began = end
        attempt.since = attempt.left = attempt.claim.last
        attempt.running = attempt.since if attempt.phase == "RUNNING" else NO_TIME
    return attempt
