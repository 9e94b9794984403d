"""Promises 3 and 4: every miss reaches a person, and its alert opens once and ends at the correct time."""

from __future__ import annotations

import re
from dataclasses import replace
from math import inf

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.judge.hosts import are_separate
from promises.judge.messages import subject_of
from promises.judge.results import with_isolation_violation
from promises.observer import POLL_S
from promises.terms import seconds
from promises.truth import is_punctual

_IN_FLIGHT_S = 2  # A report takes this long to reach the alerts, so it cannot stop a message that is sent meanwhile.
_DAY_S = 86_400
_AGING_S = 7 * _DAY_S
_OUTAGE_START = re.compile(r"reports from .*? UTC")


def misses_reach_receivers(judge):
    """3. Every miss reaches each matching receiver within a minute after it is shown, unless it is exempt."""
    for miss in judge.misses:
        is_below = exempt("below-threshold", not judge.alerts.reaches_threshold(miss))
        if miss.run.trigger == "import" or judge.is_not_judged(miss.run) or is_below:
            continue
        for receiver in judge.company.receivers:
            due = notification_deadline(judge, miss, receiver) if judge.alerts.wants(receiver, miss) else inf
            if (
                due < min(judge.seen.until, receiver.until)
                and (notified_at := _notified_at(judge, miss, receiver.name)) > due
            ):
                symptom = "heard late" if notified_at < inf else "never heard"
                yield from with_isolation_violation(judge, Violation(3, symptom, miss.run, due, receiver.name))


def unjudged_slots_are_announced(judge):
    """3. Receivers get a notice about the slots in a gap, and no such notice is sent without a gap."""
    notices = [one for one in judge.seen.notifications if one.data["cause"] == "NOT_JUDGED" and one.type == "opened"]
    for notice in notices:
        if not judge.gaps_between(-inf, notice.at):
            yield Violation(4, "notice without a gap", None, notice.at, notice.receiver)
    first_notices = {}
    for notice in notices:
        first = first_notices.setdefault((notice.receiver, _OUTAGE_START.search(notice.data["summary"])[0]), notice)
        is_lost = any(fault.kind == "failover" for fault in judge.faults_between(first.at - MINUTE, notice.at))
        if first.data["tenant"] != notice.data["tenant"] and not is_lost:
            yield Violation(4, "second notice of one outage", None, notice.at, notice.receiver)
    for miss in judge.misses:
        if not judge.is_not_judged(miss.run):
            continue
        since = min(gap.begin for gap in judge.gaps_between(miss.at - miss.run.terms.period, miss.known + SKEW_S))
        for receiver in judge.company.receivers:
            is_wanted = judge.alerts.wants(receiver, miss, "NOT_JUDGED") and receiver.since < since
            due = notification_deadline(judge, miss, receiver) if is_wanted else inf
            is_notified = any(notice.receiver == receiver.name and since <= notice.at <= due for notice in notices)
            if due < min(judge.seen.until, receiver.until) and not is_notified:
                yield Violation(3, "no notice of an unjudged slot", miss.run, due, receiver.name)


def each_cause_opens_one_alert(judge):
    """4. One cause opens one alert. An ID may be repeated only after a lost response or a failover."""
    first_sent = {}
    opened = {}
    for one in judge.seen.notifications:
        runs = judge.runs_named_in(one)
        if (earlier := first_sent.setdefault((one.receiver, one.id), one)) is not one:
            faults = {(fault.kind, fault.target) for fault in judge.faults_between(earlier.at - MINUTE, one.at)}
            if not exempt("repeated-message", faults & {("failover", ""), ("lost-response", one.receiver)}):
                yield Violation(4, "notification repeated", next(iter(runs), None), one.at, one.id)
        elif one.data.get("why") == "closed":  # If only a dependant was dismissed, its root still needs an alert.
            closed = [cause for cause, first in opened.items() if first.data["alert"] == one.data["alert"]]
            for cause in [cause for cause in closed if cause[0] == one.receiver]:
                if not any(dismissal.is_certain and dismissal.at <= one.at for dismissal in cause[1].dismissals):
                    del opened[cause]
        elif one.type == "opened" and runs and one.data["cause"] not in ("AT_RISK", "APPROVAL", "DRIFT"):
            causes = [_cause_of(judge, run, one) for run in runs]
            opened = {cause: first for cause, first in opened.items() if not _is_lost(judge, first, cause[1], one.at)}
            is_first_of_misses = causes[0] in opened and _follows_warning(judge, opened[causes[0]], one)
            if all(cause in opened for cause in causes) and not exempt("miss-after-warning", is_first_of_misses):
                if _follows_recovery_of_slot(judge, opened[causes[0]], runs[0]):
                    opened[causes[0]] = one
                    continue
                first = opened[causes[0]]
                about = "one run" if runs[0] in judge.runs_named_in(first) else "a dependant"
                about = "a budget" if "BUDGET" in (one.data["cause"], first.data["cause"]) else about
                if one.data["cause"] != "BUDGET" or not _was_silenced_unconfirmed(judge, first):
                    yield Violation(4, f"second opening for {about}", runs[0], one.at, one.receiver)
            opened = dict.fromkeys(causes, one) | opened | ({causes[0]: one} if is_first_of_misses else {})


def _follows_recovery_of_slot(judge, opening, run):
    """Whether the alert on a run's missed slot had recovered before the failure of that run could be judged."""
    alerts = [alert for alert in judge.alerts.about_misses if alert.opening is opening and alert.why == "recovered"]
    return any(_has_only_slot_recovered(judge, miss, alert) for alert in alerts for miss in judge.misses_of[run])


def _was_silenced_unconfirmed(judge, opening):
    """Whether every response to an opening was lost until a silence stopped its retries."""
    last = max(one.at for one in judge.seen.notifications if (one.receiver, one.id) == (opening.receiver, opening.id))
    faults = [one for one in judge.company.faults if (one.kind, one.target) == ("lost-response", opening.receiver)]
    is_unconfirmed = any(fault.begin <= opening.at and last <= fault.end for fault in faults)
    is_silenced = any(abs(silence.begin - last) < MINUTE for silence in judge.company.silences)
    return exempt("silenced-doubtful-opening", is_unconfirmed and is_silenced)


def alerts_end_in_time(judge):
    """4. An alert ends within a minute after its last miss has recovered or was dismissed."""
    for alert in judge.alerts.about_misses:
        settings = [one for one in judge.company.receivers if one.name == alert.receiver]
        if alert.due < min(judge.seen.until, alert.ended) and _is_configured(settings, alert.opening.at, alert.due):
            is_recovery = not any(member.run.dismissals for member in alert.members)
            symptom = ("no recovery" if is_recovery else "no ending") if alert.ended == inf else "late ending"
            yield Violation(4, symptom, alert.last_miss.run, alert.due, alert.receiver)


def unjudged_notices_end(judge):
    """4. The notice about unjudged slots ends after the quiet period, which counts from its last slot."""
    unjudged = [miss for miss in judge.possible_misses if judge.is_not_judged(miss.run)]
    for alert in judge.alerts.all:
        if alert.cause != "NOT_JUDGED":
            continue
        gaps = judge.gaps_between(-inf, min(alert.ended, judge.seen.until))
        last = max([alert.opening.at, *(gap.end + 3 * MINUTE for gap in gaps), *(miss.known for miss in unjudged)])
        due = judge.deadline_after(last, seconds(judge.company.quiet or "1h") + MINUTE, receiver=alert.receiver)
        settings = [one for one in judge.company.receivers if one.name == alert.receiver]
        if due < min(judge.seen.until, alert.ended) and _is_configured(settings, alert.opening.at, due):
            yield Violation(4, "notice without an ending", None, due, alert.receiver)


def alerts_do_not_end_early(judge):
    """4. No recovery is sent while an affected recurring series is failing, and no other ending lacks a cause."""
    for alert in judge.alerts.about_misses:
        failing = (
            [miss for miss in _affected_misses(judge, alert) if judge.is_failing(miss, alert.ended)]
            if alert.why
            else []
        )
        failing = [miss for miss in failing if not exempt("one-off-series", not miss.run.series.is_recurring)]
        failing = [miss for miss in failing if not _has_only_slot_recovered(judge, miss, alert)]
        failing = [miss for miss in failing if not _has_recovered_from_first_deadline(judge, miss, alert)]
        if alert.why == "aged":
            failing = [
                miss
                for miss in failing
                if alert.ended - miss.at < _AGING_S and is_known_to_recur(judge, miss.run, miss.at)
            ]
        elif alert.why == "closed":
            failing = [miss for miss in failing if not judge.is_dismissed(miss, alert.ended)]
            failing = [miss for miss in failing if not _has_left_as_one_off(judge, miss, alert)]
            failing = [miss for miss in failing if not _has_own_alert(judge, miss, alert)]
            failing = [miss for miss in failing if not _is_still_unannounced(judge, miss, alert)]
        if failing:
            symptom = "false recovery" if alert.why == "recovered" else f"false ending as {alert.why}"
            yield Violation(4, symptom, failing[0].run, alert.ended, alert.receiver)


def _has_only_slot_recovered(judge, miss, alert):
    """Whether the alert was about a missed slot that recovered before its late run's failure could be judged."""
    keys = {key for message in alert.messages for key in message.keys}
    is_undecided = alert.ended < judge.deadline_after(miss.known, miss.run.terms.settle)
    is_named = any(attempt.key in keys for attempt in miss.run.started_by("scheduler"))
    if not is_undecided or is_named or not miss.run.started_by("scheduler"):
        return False
    slot = replace(miss, run=replace(miss.run, attempts=[]), at=miss.run.due, failed_again=-inf)
    return exempt("late-run-of-slot", not judge.is_failing(slot, alert.ended))


def _has_recovered_from_first_deadline(judge, miss, alert):
    """Whether only an ending that has not arrived yet moves a hung retry's deadline past the recovery."""
    first, *further = miss.run.attempts or (None,)
    if further != [miss.attempt] or miss.attempt.ending != "hung" or first.intent is None:
        return False
    if miss.run.terms.deadline == inf or first.arrival("end") <= alert.ended - _IN_FLIGHT_S:
        return False
    return exempt("late-ending-before-retry", not judge.is_failing(replace(miss, at=first.intent.limit), alert.ended))


def _has_left_as_one_off(judge, miss, alert):
    """Whether the miss has left the alert after the quiet period, because the index has forgotten its earlier runs."""
    is_over = miss.known + seconds(judge.company.quiet or "1h") <= alert.ended
    return exempt("one-off-series", is_over and not is_known_to_recur(judge, miss.run, miss.at))


def _has_own_alert(judge, miss, closed):
    """Whether the receiver still has the miss in another open alert, so that closing this one is harmless."""
    others = [one for one in judge.alerts.about_misses if one.receiver == closed.receiver and one is not closed]
    still_open = [one for one in others if one.opening.at < closed.ended <= one.ended]
    return exempt("closed-beside-alert", any(miss in one.members for one in still_open))


def _is_still_unannounced(judge, miss, closed):
    """Whether a silence has covered the miss from its start. The third promise requires its alert afterwards."""
    silences = [one for one in judge.company.silences if one.begin <= miss.at and closed.ended <= one.end]
    return exempt("closed-in-silence", any(silence.covers(miss.run) for silence in silences))


def notification_deadline(judge, miss, receiver):
    """Return when the receiver must be notified of the miss, or infinity if it need not be.

    A new receiver, or one whose silence has ended, is notified only of misses that have not recovered.
    """
    due = judge.deadline_for(miss, 2 * MINUTE, receiver.name)
    first_due = due
    if receiver.since > miss.at - SKEW_S:
        due = max(due, judge.deadline_after(receiver.since, 2 * MINUTE, miss, receiver.name))
    for silence in sorted(judge.company.silences, key=lambda silence: silence.begin):
        if silence.may_cover(miss.run) and silence.begin <= due and miss.at <= silence.end:
            due = max(due, judge.deadline_after(silence.end, MINUTE, miss, receiver.name))
            first_due = -inf
    is_delayed = due > first_due or receiver.since > miss.at - SKEW_S
    if exempt("held-miss", is_delayed and not (miss.run.series.is_recurring and judge.is_failing(miss, due))):
        return inf
    return inf if exempt("dismissed-miss", judge.is_dismissed(miss, due)) else due


def _notified_at(judge, miss, receiver):
    """Return when the receiver was notified of the miss, of its root, or of its series in a validly open alert."""
    incident = (miss.run, judge.root_of(miss.run))
    if (upstream := miss.run.upstream) in judge.first_reported_at:
        has_failed = bool(upstream.attempts) and upstream.attempts[-1].ending == "failed"
        incident += (upstream,) if exempt("uncertain-root", has_failed or not is_punctual(upstream)) else ()
    times = []
    known = miss.known
    if miss.run.started_by("action") and not miss.number:  # It may have been overdue before its reruns ended.
        known = min(known, max(miss.at, judge.first_reported_at.get(miss.run, inf) - POLL_S))
    if miss.run.terms.action == "ticket" and not miss.number:  # It need not wait until the executor files the ticket.
        known = min([known, *(shown.at for shown in judge.snapshots_of(miss.run) if shown.has_failed)])
    for alert in judge.alerts.about_misses:
        is_open = alert.ended > known and miss in alert.members
        for message in alert.messages if alert.receiver == receiver else ():
            named = judge.runs_named_in(message)
            is_named = set(named) & set(incident) and (not miss.number or message.at >= miss.at - SKEW_S)
            if miss.reason == "upstream" and subject_of(judge, message) is upstream and message.at >= miss.at:
                is_named = True  # The incident is about an upstream run that had not finished, and that need not miss.
            earlier = [one for one in named if one.due <= miss.at]
            is_ongoing = any(_is_same_member(judge, other, one) for one in earlier for other in incident)
            is_counted = message.at > miss.known and _counts_unnamed_runs(judge, message)
            is_ongoing = is_ongoing or (is_counted and any(one.member == miss.run.member for one in named))
            is_burst = alert.is_burst_summary and message.at < judge.deadline_for(miss, 2 * MINUTE, receiver)
            if is_named or exempt("further-miss", is_open and (is_ongoing or is_burst)):
                times.append(message.at)
    return min(times, default=inf)


def _is_same_member(judge, failed, named):
    runs = judge.runs_by_series[failed.series_key]
    return named.shares_member(failed) and not are_separate(judge.company, runs, failed, named)


def _counts_unnamed_runs(judge, message):
    """Whether a message counts more runs than it lists. It lists recovered roots, but does not count them."""
    named = judge.runs_named_in(message)
    roots = {judge.root_of(run) for run in named if judge.root_of(run) is not run}.intersection(named)
    recovered = [
        root for root in roots if not any(judge.is_failing(miss, message.at) for miss in judge.misses_of[root])
    ]
    return message.data["count"] > len(named) - len(recovered)


def _is_lost(judge, opening, run, at):
    """Whether a failover lost both the opening and a report that caused it, so the new site cannot derive its ID."""
    lost = [report.delivered for attempt in run.attempts for report in attempt.reports if report.is_lost]
    failovers = [fault for fault in judge.faults_between(opening.at, opening.at) if fault.kind == "failover"]
    is_lost = any(time < opening.at for time in lost) and any(fault.end <= at for fault in failovers)
    return exempt("opening-lost-in-failover", is_lost)


def _follows_warning(judge, first, second):
    """Whether the receiver got only a budget alert, and so needs a separate alert for a later failure (ADR 64)."""
    roots = judge.runs_named_in(first)
    if first.data["cause"] != "BUDGET" or second.data["cause"] == "BUDGET" or not roots:
        return False
    is_below = not any(map(judge.alerts.reaches_threshold, judge.misses_of[roots[0]]))
    if is_below and judge.runs_named_in(second)[0] is not roots[0]:
        return True
    silences = [one for one in judge.company.silences if one.begin <= first.at <= one.end <= second.at + SKEW_S]
    settings = [one for one in judge.company.receivers if one.name == first.receiver and one.since <= first.at]
    was_filtered = not judge.alerts.wants(max(settings, key=lambda one: one.since), judge.misses_of[roots[0]][0])
    return was_filtered or any(silence.may_cover(roots[0]) for silence in silences)


def _cause_of(judge, run, notification):
    """Return the key of an opening's cause. A dependant that misses after its root was dismissed is a new cause."""
    root = judge.root_of(run)
    if any(dismissal.at < notification.at for dismissal in root.dismissals):
        root = run
    misses = judge.misses_until(root, notification.at)
    removals = [one for one in root.dismissals if one.kind == "removal" and one.at < notification.at]
    is_new_budget = notification.data["cause"] == "BUDGET" and removals  # The contract was reapplied.
    return notification.receiver, root, misses[-1].number if misses else 0, len(removals) if is_new_budget else 0


def is_known_to_recur(judge, run, at):
    """Whether Finality can know that a run's series recurs: it has a schedule, or indexed runs on three days."""
    earlier = [one for one in judge.runs_by_series[run.series_key] if one.due <= at]
    days = {one.due // _DAY_S for one in earlier if at - one.due < judge.company.retention - _DAY_S}
    return run.terms.grace is not None or len(days) >= 3


def _is_configured(settings, since, until):
    """Whether a receiver existed throughout this period, perhaps with changing filters."""
    for receiver in sorted(settings, key=lambda receiver: receiver.since):
        if receiver.since <= since < receiver.until:
            since = receiver.until
    return since > until


def _affected_misses(judge, alert):
    """Return the misses that the alert listed, and those that must have joined it before it ended."""
    first = alert.opening
    named = [(run, message.at) for message in alert.messages for run in judge.runs_named_in(message)]
    found = [miss for run, at in named for miss in judge.misses_until(run, at)[-1:] if miss.is_certain]
    group = () if first.data.get("series") else (first.data["tenant"], first.data["contract"])
    receivers = [one for one in judge.company.receivers if one.name == alert.receiver and one.until > alert.ended]
    for miss in judge.misses:
        is_in_group = miss.run.terms.contract_key == group and not miss.run.terms.is_grouped_by_series
        is_alike = is_in_group or any(miss.run.member == run.member for run, _ in named)
        has_joined = is_alike and first.at < miss.at and judge.deadline_for(miss, MINUTE, alert.receiver) < alert.ended
        is_exempt = judge.is_dismissed(miss, alert.ended) or judge.is_not_judged(miss.run)
        if has_joined and not is_exempt and judge.alerts.reaches_threshold(miss):
            found += [miss] if any(judge.alerts.wants(receiver, miss) for receiver in receivers) else []
    return found


CHECKS = (
    misses_reach_receivers,
    unjudged_slots_are_announced,
    each_cause_opens_one_alert,
    alerts_end_in_time,
    unjudged_notices_end,
    alerts_do_not_end_early,
)
