"""Promises 3 and 4 for receivers other than webhooks. Each is compared with the webhook that it mirrors."""

from __future__ import annotations

from math import inf

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.judge.messages import ERROR_ID, ROOT_IS_OK, subject_of

_MACHINE_RECEIVERS = ("pagerduty", "alertmanager")
_OUTCOME_S = 10  # A success has its outcome this long after it has settled.


def openings_are_mirrored(judge):
    """Each opening arrives with the same series, owner, runbook and error."""
    for receiver, messages, alerts in _mirrors(judge):
        for alert in alerts:
            opening = alert.opening
            run = subject_of(judge, opening)
            since, until = _window_around(judge, opening.at, receiver)
            if (held_until := _held_until(judge, receiver, alert)) > -inf:
                until = inf if alert.ended <= held_until else judge.deadline_after(held_until, MINUTE)
            is_webhook_down = _is_webhook_down(judge, receiver, since, until)
            if run is None or alert.is_burst_summary or until > judge.seen.until or is_webhook_down:
                continue
            if exempt("dismissed-miss", any(since <= one.at <= opening.at + SKEW_S for one in run.dismissals)):
                continue  # An operator dismissed the miss while the openings were being sent.
            missed = min((miss.at for miss in judge.misses_until(run, opening.at)[-1:]), default=since)
            if _is_webhook_down(judge, receiver, missed, until):  # A silence then held back the webhook's opening.
                since = min(since, missed)
            words = [
                run.series.name if run.series.is_named else "",
                *_owner_and_runbook(judge, opening, receiver),
                *ERROR_ID.findall(opening.data["summary"]),
            ]
            near = [message for message in messages if since <= message.at <= until]
            if not any(all(word in message.text for word in words) for message in near):
                yield Violation(3, f"opening not sent to {receiver.kind}", run, opening.at, " ".join(words))


def _held_until(judge, receiver, alert):
    """Return the end of a silence that began while people's opening waited for the outcome of a reported success."""
    opened = alert.opening.at
    run = subject_of(judge, alert.opening)
    if run is None or receiver.kind in _MACHINE_RECEIVERS:
        return -inf
    own = [other for other in judge.runs_by_series[run.series_key] if other.shares_member(run)]
    successes = [(one, other) for other in own for one in other.attempts if one.ending == "succeeded"]
    reported = [(one.arrival("end"), other) for one, other in successes if one.start > run.due]
    waits_until = max((at + other.terms.settle + _OUTCOME_S for at, other in reported if at <= opened), default=-inf)
    silences = [one for one in judge.company.silences if one.alert == alert.id or one.covers(run)]
    ends = [one.end for one in silences if opened - SKEW_S <= one.begin <= waits_until]
    return max(ends) if exempt("held-miss", ends) else -inf


def _owner_and_runbook(judge, opening, receiver):
    """Return the expected owner and runbook. Once the root has recovered, people get those of the failing run."""
    if receiver.kind in _MACHINE_RECEIVERS or ROOT_IS_OK not in opening.data["summary"]:
        return [opening.data.get(name, "") for name in ("owner", "runbook")]
    root = subject_of(judge, opening)
    failing = next(run for run in judge.runs_named_in(opening) if run.series_key != root.series_key)
    owners = failing.series.owners_between(failing.due - SKEW_S, opening.at)
    return [*(owners if len(owners) == 1 else ()), failing.terms.spec.get("runbook", "")]


def endings_are_mirrored(judge):
    """People get a message for each ending. PagerDuty and Alertmanager have as many open alerts as the webhook."""
    for receiver, messages, alerts in _mirrors(judge):
        for alert in alerts:
            since, until = _window_around(judge, alert.ended, receiver)
            if alert.last_miss is None or until > judge.seen.until or _is_webhook_down(judge, receiver, since, until):
                continue
            if alert.ended <= _held_until(judge, receiver, alert):
                continue
            endings = [message for message in messages if since <= message.at <= until and not message.is_open]
            if not endings and receiver.kind != "alertmanager":
                yield Violation(4, f"ending not sent to {receiver.kind}", alert.last_miss.run, alert.ended)
        if receiver.kind in _MACHINE_RECEIVERS:
            yield from _compare_open_alerts(judge, receiver, messages, alerts)


def nothing_else_is_sent(judge):
    """A receiver gets no message while its webhook has no alert, and people get no more messages than the webhook."""
    for receiver, messages, _ in _mirrors(judge):
        sent = [one for one in judge.seen.notifications if one.receiver == receiver.mirrors]
        is_excess = (
            len(messages) > len(sent) if receiver.kind not in _MACHINE_RECEIVERS else bool(messages) and not sent
        )
        is_recent = any(message.at > judge.seen.until - MINUTE for message in messages)
        if is_excess and not is_recent and not _is_webhook_down(judge, receiver, -inf, inf):
            yield Violation(4, f"further messages to {receiver.kind}", None, messages[-1].at, messages[-1].text[:200])


def _compare_open_alerts(judge, receiver, messages, alerts):
    until = judge.seen.until
    times = [alert.opening.at for alert in alerts] + [alert.ended for alert in alerts]
    if any(until - 3 * MINUTE < at < inf for at in times) or _is_webhook_down(
        judge, receiver, until - 3 * MINUTE, until
    ):
        return
    latest = {message.alert: message for message in messages}
    is_kept = receiver.kind == "pagerduty"  # Alertmanager forgets an alert that is not sent again.
    found = sum(message.is_open and (is_kept or message.at > until - 2 * MINUTE) for message in latest.values())
    if found != (expected := sum(alert.ended == inf for alert in alerts)):
        yield Violation(4, f"wrong open alerts at {receiver.kind}", None, until, f"{found} instead of {expected}")


def _mirrors(judge):
    for receiver in judge.company.receivers:
        if receiver.mirrors:
            messages = [message for message in judge.seen.messages if message.receiver == receiver.name]
            yield receiver, messages, [alert for alert in judge.alerts.all if alert.receiver == receiver.mirrors]


def _window_around(judge, at, receiver):
    """Return the times a minute before and a minute after `at`, not counting periods in which the site is down."""
    since = at - MINUTE
    for fault in sorted(judge.company.faults, key=lambda fault: -fault.begin):
        if fault.stops_site and fault.begin < at and since < fault.end:
            since -= min(fault.end, at) - fault.begin
    return since, judge.deadline_after(at, MINUTE, receiver=receiver.name)


def _is_webhook_down(judge, receiver, since, until):
    """Whether the mirrored webhook was down in this period, so that it cannot serve as the reference."""
    return exempt("webhook-down", any(fault.target == receiver.mirrors for fault in judge.faults_between(since, until)))


CHECKS = (openings_are_mirrored, endings_are_mirrored, nothing_else_is_sent)
