"""Finds the upstream run that a run depends on, and the run that must follow it.

The absence of a run proves nothing until all events up to that time have arrived. The functions then return the time
to wait for instead of a finding, or 0 if only a change of the other run can decide.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from finality.core.cel import Facts, Predicate
from finality.core.contracts.document import After, FollowedBy
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.core.event import ENDED, TRIGGER
from finality.core.jobs.entry_flags import GAP_IN_REPORTS
from finality.core.log.cross_run_evidence import MAY_BE_LOST, Finding
from finality.index.runs import LATEST, History, StoredRun
from finality.index.series_members import DAY, PACE_RUNS, Activity, Member, counts_until

# runs
_FEW = 20
_MANY = 1_000
_ARRIVAL_SPREAD = 60 * 10**9
_PERIODS = {"hour": "%Y%j%H%z", "day": "%Y%j", "week": "%G%V", "month": "%Y%m"}
_LONGEST = {"hour": "1h", "day": "1d", "week": "7d", "month": "31d"}
HasGap = Callable[[int, int], object]  # whether reports could not arrive at some time in a period
WasOpen = Callable[
    [StoredRun, StoredRun], bool
]  # whether an upstream run reported an open phase after its dependant's start
STILL_OPEN = "was still open after this run started"
_MAX_CANDIDATES = 1_000  # runs and missed slots


def no_gap(since: int, until: int) -> bool:
    """Report no gap. This is the `HasGap` of a complete history."""
    return False


def after_finding(
    run: StoredRun,
    term: After,
    zone: str,
    history: History,
    known: int,
    has_gap: HasGap = no_gap,
    was_open: WasOpen | None = None,
) -> Finding | int:
    """Evaluate an `after` term against the newest upstream run of the period.

    All events before the time `known` have arrived. If the term cannot be decided yet, return the time to wait for, or
    0 if only a change of the upstream run can decide it.
    """
    if not (run.start or run.created):
        return Finding("the start of this run is unknown", "", "UNKNOWN")
    try:
        upstream = _upstream(run, term.series, _same_period(run, term, zone), period_start(run, term, zone), history)
    except KeyError, OSError, ValueError:
        return Finding("the time zone is unknown to the validator", "", "UNKNOWN")
    has_ended = upstream is not None and upstream.phase in ENDED
    needed = run.time_ns
    if not has_ended and known < needed:  # Only the ticks up to that time show whether a gap can hide an ending.
        return needed
    if known < LATEST and (_is_undated(upstream) if upstream else _is_settling_undated(run, term.series, history)):
        return known + 1
    if _may_be_lost(upstream, run, term, has_gap):
        if upstream is not None and not has_ended and was_open is not None and was_open(upstream, run):
            return Finding(STILL_OPEN, upstream.job, "UNMET")
        return Finding(MAY_BE_LOST, upstream.job if upstream else "", "UNKNOWN")
    if upstream is None:
        period = f"in the {term.within} before" if term.within else f"earlier in the same {term.period or 'day'}"
        return Finding(f"no run {period}", "", "UNMET")
    finding = _of_upstream(upstream, run.began)
    is_unmet = isinstance(finding, Finding) and finding.verdict == "UNMET"
    if is_unmet and known < LATEST and _may_have_successor(upstream, run, history, known):
        return max(known, needed) + 1
    return finding


def follow_up_finding(
    run: StoredRun,
    term: FollowedBy,
    condition: Predicate | None,
    target: str,
    history: History,
    known: int,
    has_gap: HasGap = no_gap,
) -> Finding | int:
    """Evaluate a `followedBy` term against the first later run of the other series that has the same labels.

    Without a condition, only a run that ended in the phase `target` needs a follow-up. If the term cannot be decided
    yet, return the time to wait for.
    """
    applies = condition.judge(_facts(run)) if condition is not None else str(run.phase == target).lower()
    if applies == "false":
        return Finding("not required", "", "MET")
    missing = [name for name in term.same_labels if name not in run.labels]
    if applies != "true" or missing or run.reported_end_ns is None:
        lacking = f"the label {missing[0]}" if missing else "the end of this run"
        return Finding(f"{lacking} is MISSING" if applies == "true" else f"the condition is {applies}", "", "UNKNOWN")
    due = run.reported_end_ns + parse_duration(term.within)
    labels = {name: run.labels[name] for name in term.same_labels}
    others = history.runs(run.tenant, term.series, (run.began, LATEST), _FEW * 5, labels)
    later = [one for one in others if one.job != run.job and one.reason != "NEVER_BEGAN" and one.appeared >= run.began]
    is_elsewhere = any(one.member.instance != run.member.instance for one in later)
    if is_elsewhere and (own := _preferred_member(run, term.series, history)):
        later = [one for one in later if own.overlaps(one.member)]
    first = min(later, key=lambda one: (one.appeared, one.job), default=None)
    if first is not None and first.appeared <= due:
        return Finding(f"followed after {_span(first.appeared - run.reported_end_ns)}", first.job, "MET")
    if known < (needed := max(due, run.time_ns)):
        return needed
    if has_gap(run.reported_end_ns, due):
        return Finding(MAY_BE_LOST, "", "UNKNOWN")
    return Finding(f"no run followed within {term.within}", "", "UNMET")


def _is_settling_undated(run: StoredRun, series: str, history: History) -> bool:
    """Whether a recent run of the series has ended but has no timestamps yet.

    If a run's final event arrived first, its times appear only with its outcome. It may then prove to be the upstream
    run.
    """
    recent = history.runs(run.tenant, series, (run.time_ns + _ARRIVAL_SPREAD, 0), _FEW)
    return any(map(_is_undated, recent))


def _may_have_successor(upstream: StoredRun, run: StoredRun, history: History, known: int) -> bool:
    """Whether a newer upstream run may be among the reports that arrive together after an outage.

    Log time is then still at the start of the outage, so a run without timestamps can appear older than the period.
    """
    if run.outcome:
        return False
    if known <= run.time_ns < run.began - _ARRIVAL_SPREAD:
        return True
    newer = history.runs(run.tenant, upstream.group, (run.began, min(upstream.began, run.began)), _FEW)
    return any(map(_is_undated, newer))


def _hides_end(run: StoredRun) -> bool:
    """Whether the run has ended but its end time will only appear with its outcome. It can be in any later period."""
    return run.phase in ENDED and not (run.outcome or run.end or run.due) and bool(run.start or run.created)


def _is_undated(run: StoredRun) -> bool:
    """Whether the run has ended and has neither an outcome nor timestamps.

    Such a run is sorted by its entry's log time. If its own times turn out to be later, its next entry does not cause
    earlier runs to be evaluated again.
    """
    return run.phase in ENDED and not (run.outcome or run.start or run.created or run.end)


def _may_be_lost(upstream: StoredRun | None, run: StoredRun, term: After, has_gap: HasGap) -> bool:
    """Whether a gap in the reports can explain why the upstream run is not known to have succeeded in time."""
    if upstream is None:
        return bool(has_gap(run.began - parse_duration(term.within or _LONGEST[term.period or "day"]), run.began))
    if upstream.phase not in ENDED:
        # A sender that retried its first report until after the gap would have delivered a later ending too.
        return bool(has_gap(max(upstream.began, int(upstream.stored or 0)), run.began))
    return upstream.outcome == "UNPROVEN" and GAP_IN_REPORTS in upstream.marks


def _upstream(
    run: StoredRun, series: str, is_in_period: Callable[[StoredRun], bool], since: int, history: History
) -> StoredRun | None:
    """Return the upstream run, or None.

    The search extends a few runs before `since`, because a long run can start before the period and end in it.
    """
    start = run.began
    own = _preferred_member(run, series, history)

    def runs(span: tuple[int, int], limit: int) -> Sequence[StoredRun]:
        if own is None:
            return history.runs(run.tenant, series, span, limit)
        return history.member_runs(run.tenant, series, own, span, limit)

    def candidates(*others: StoredRun) -> list[StoredRun]:
        return [one for one in others if one.job != run.job and one.appeared <= start and is_in_period(one)]

    retried = runs((start + 1, LATEST), _FEW)  # They may have appeared before this run.
    latest = runs((start, 0), _FEW)
    found = candidates(*retried, *latest)
    if not found and len(latest) == _FEW and latest[-1].began >= since:
        found = candidates(*runs((start, since), _MANY), *runs((since, 0), _FEW))
    due = max([int(one.slot) for one in found if one.slot and int(one.slot) <= int(run.slot or start)], default=0)
    found = [one for one in found if not one.slot or int(one.slot) >= due]  # The others make up for an earlier slot.
    return max(found, key=lambda one: (one.appeared, one.job), default=None)


def _is_backfill(run: StoredRun) -> bool:
    """Whether the run is a backfill.

    Schedulers do not label catch-up runs, so a run whose slot is more than a day old also counts.
    """
    return run.labels.get(TRIGGER) == "backfill" or (bool(run.slot) and run.appeared - run.slot_ns > DAY)


def period_start(run: StoredRun, term: After, default_zone: str) -> int:
    """Return the start of the period that must contain the upstream run."""
    if term.within:
        return max(1, run.began - parse_duration(term.within))
    earliest = min(run.began, run.slot_ns or run.began)
    moment = datetime.fromtimestamp(earliest // 10**9, ZoneInfo(term.zone or default_zone)).replace(minute=0, second=0)
    if term.period != "hour":
        days = {"week": moment.weekday(), "month": moment.day - 1}.get(term.period or "day", 0)
        moment = moment.replace(hour=0, fold=0) - timedelta(days)
    return max(1, int(moment.timestamp()) * 10**9)


def _same_period(run: StoredRun, term: After, default_zone: str) -> Callable[[StoredRun], bool]:
    """Return a predicate that tests whether another run is in the period that the `after` term requires for `run`.

    Runs are compared by their scheduled times if both have one, so that a backfill finds its own upstream run.
    """
    zone = ZoneInfo(term.zone or default_zone)
    pattern = _PERIODS[term.period or "day"]
    start = run.began

    def is_in_period(other: StoredRun) -> bool:
        own = start
        end = other.reported_end_ns if other.reported_end_ns is not None else other.began
        theirs = start if _hides_end(other) else min(start, end)
        if term.within and own - theirs > parse_duration(term.within):
            return False
        if _is_backfill(other) and not other.slot and not _is_backfill(run):
            return False
        if other.slot and (_is_backfill(other) or (run.slot and not term.within)):
            own, theirs = int(run.slot or start), other.slot_ns
        if term.within:
            return abs(own - theirs) <= parse_duration(term.within)
        first, second = (datetime.fromtimestamp(time // 10**9, zone).strftime(pattern) for time in (own, theirs))
        return first == second

    return is_in_period


def _of_upstream(upstream: StoredRun, start: int) -> Finding | int:
    ended = upstream.reported_end_ns
    if upstream.reason == "NEVER_BEGAN":
        return Finding("its scheduled run never started", upstream.job, "UNMET")
    if upstream.phase not in ENDED and upstream.outcome in ("UNPROVEN", "CANCELLED"):
        verdict = upstream.outcome == "CANCELLED"
        return Finding(upstream.outcome, upstream.job, "UNMET" if verdict else "UNKNOWN")
    if upstream.phase not in ENDED or (ended is not None and ended > start):
        return Finding("had not ended when this run started", upstream.job, "UNMET")
    if not upstream.outcome:
        return Finding("FAILED", upstream.job, "UNMET") if upstream.actual.get("phase") == "FAILED" else 0
    if upstream.outcome not in ("SATISFIED", "UNPROVEN"):
        return Finding(upstream.outcome, upstream.job, "UNMET")
    if upstream.outcome == "UNPROVEN" or ended is None:
        return Finding("UNPROVEN" if ended is not None else "its end is MISSING", upstream.job, "UNKNOWN")
    return Finding(f"SATISFIED, {_span(start - ended)} before this run", upstream.job, "MET")


def _span(nanoseconds: int) -> str:
    unit = 10**9 if nanoseconds >= 10**10 else 10**6
    return format_duration(max(0, nanoseconds) // unit * unit)


def _facts(run: StoredRun) -> Facts:
    texts = {"name": run.name, "phase": run.phase, "reason": run.reason, "word": run.word}
    numbers = {"attempts": float(run.attempts), "retries": run.attempts - 1.0} if run.attempts else {}
    for name, begin in (("run_time_ms", run.start), ("latency_ms", run.created)):
        if begin and run.reported_end_ns is not None and run.reported_end_ns >= int(begin):
            numbers[name] = (run.reported_end_ns - int(begin)) / 10**6
    metrics = {name: float(text) for name, text in run.metrics.items()}
    is_contested = run.actual.get("phase") == "CONFLICT"
    return Facts(texts, numbers, "LEASE_LOST" in run.marks, run.labels, metrics, is_contested, frozenset())


def _preferred_member(run: StoredRun, series: str, history: History) -> Member | None:
    """Return the run's own instance if `series` was also running there when the run started, and otherwise None.

    The run looks for its upstream and follow-up runs in that instance.
    """
    own = Member(run.member.instance)
    for limit in (PACE_RUNS, _MAX_CANDIDATES):
        runs = history.member_runs(run.tenant, series, own, (run.began, 0), limit) if own.instance else ()
        starts = _starts([other for other in runs if other.member.instance and other.job != run.job])
        if starts or len(runs) < limit:
            break
    if not starts:
        return own if any(other.member.instance and other.job != run.job for other in runs) else None
    if run.began < counts_until(starts):
        return own

    def latest_start(until: int) -> int:
        return max(_starts(history.runs(run.tenant, series, (until, 0), 20)), default=0)

    return None if Activity.of(latest_start, run.began).has_aged(starts[0], counts_until(starts)) else own


def _starts(runs: Sequence[StoredRun]) -> list[int]:
    return [run.began for run in runs if run.reason != "NEVER_BEGAN"]
