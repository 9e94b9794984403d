"""Promises 3 and 4 for receivers other than webhooks. Each is compared with the webhook that it mirrors."""

from __future__ import annotations

from math import inf

from promises.exemptions import exempt
from promises.judge.case import MINUTE, SKEW_S, Violation
from promises.judge.messages import ERROR_ID, ROOT_IS_OK, subject_of

_PROGRAMS = ("pagerduty", "alertmanager")


def openings_are_mirrored(case):
    """Each opening arrives with the same series, owner, runbook and error."""
    for receiver, messages, alerts in _mirrors(case):
        for alert in alerts:
            opening = alert.opening
            run = subject_of(case, opening)
            since, until = _around(case, opening.at, receiver)
            is_disturbed = _is_disturbed(case, receiver, since, until)
            if run is None or alert.is_summary or until > case.seen.until or is_disturbed:
                continue
            if exempt("dismissed-miss", any(since <= one.at <= opening.at + SKEW_S for one in run.dismissals)):
                continue  # An operator dismissed the miss while the openings were on their way.
            missed = min((miss.at for miss in case.misses_until(run, opening.at)[-1:]), default=since)
            if _is_disturbed(case, receiver, missed, until):  # A silence then held back the webhook's opening.
                since = min(since, missed)
            words = [
                run.series.name if run.series.is_named else "",
                *_owner_and_runbook(case, opening, receiver),
                *ERROR_ID.findall(opening.data["summary"]),
            ]
            near = [message for message in messages if since <= message.at <= until]
            if not any(all(word in message.text for word in words) for message in near):
                yield Violation(3, f"opening not sent to {receiver.kind}", run, opening.at, " ".join(words))


def _owner_and_runbook(case, opening, receiver):
    """Once an incident's root has recovered, people get those of the run that is still failing."""
    if receiver.kind in _PROGRAMS or ROOT_IS_OK not in opening.data["summary"]:
        return [opening.data.get(name, "") for name in ("owner", "runbook")]
    root = subject_of(case, opening)
    failing = next(run for run in case.named(opening) if run.place != root.place)
    owners = failing.series.owners_between(failing.due - SKEW_S, opening.at)
    return [*(owners if len(owners) == 1 else ()), failing.terms.spec.get("runbook", "")]


def endings_are_mirrored(case):
    """People get a message for each ending, and a program has as many open alerts as the webhook."""
    for receiver, messages, alerts in _mirrors(case):
        for alert in alerts:
            since, until = _around(case, alert.ended, receiver)
            if alert.last is None or until > case.seen.until or _is_disturbed(case, receiver, since, until):
                continue
            endings = [message for message in messages if since <= message.at <= until and not message.is_open]
            if not endings and receiver.kind != "alertmanager":
                yield Violation(4, f"ending not sent to {receiver.kind}", alert.last.run, alert.ended)
        if receiver.kind in _PROGRAMS:
            yield from _compare_open_alerts(case, receiver, messages, alerts)


def nothing_else_is_sent(case):
    """A receiver gets no message while its webhook has no alert, and people get no more messages than the webhook."""
    for receiver, messages, _ in _mirrors(case):
        sent = [one for one in case.seen.notifications if one.receiver == receiver.mirrors]
        is_excess = len(messages) > len(sent) if receiver.kind not in _PROGRAMS else bool(messages) and not sent
        is_recent = any(message.at > case.seen.until - MINUTE for message in messages)
        if is_excess and not is_recent and not _is_disturbed(case, receiver, -inf, inf):
            yield Violation(4, f"further messages to {receiver.kind}", None, messages[-1].at, messages[-1].text[:200])


def _compare_open_alerts(case, receiver, messages, alerts):
    until = case.seen.until
    times = [alert.opening.at for alert in alerts] + [alert.ended for alert in alerts]
    if any(until - 3 * MINUTE < at < inf for at in times) or _is_disturbed(case, receiver, until - 3 * MINUTE, until):
        return
    latest = {message.alert: message for message in messages}
    is_kept = receiver.kind == "pagerduty"  # Alertmanager forgets an alert that is not sent again.
    found = sum(message.is_open and (is_kept or message.at > until - 2 * MINUTE) for message in latest.values())
    if found != (expected := sum(alert.ended == inf for alert in alerts)):
        yield Violation(4, f"wrong open alerts at {receiver.kind}", None, until, f"{found} instead of {expected}")


def _mirrors(case):
    for receiver in case.company.receivers:
        if receiver.mirrors:
            messages = [message for message in case.seen.messages if message.receiver == receiver.name]
            yield receiver, messages, [alert for alert in case.alerts.all if alert.receiver == receiver.mirrors]


def _around(case, at, receiver):
    """A minute before and after a time. Both minutes leave out the periods in which the site is down."""
    since = at - MINUTE
    for fault in sorted(case.company.faults, key=lambda fault: -fault.begin):
        if fault.stops_site and fault.begin < at and since < fault.end:
            since -= min(fault.end, at) - fault.begin
    return since, case.after(at, MINUTE, receiver=receiver.name)


def _is_disturbed(case, receiver, since, until):
    """While the webhook itself is down, it is no measure for the other receiver."""
    return exempt("webhook-down", any(fault.target == receiver.mirrors for fault in case.faults(since, until)))


CHECKS = (openings_are_mirrored, endings_are_mirrored, nothing_else_is_sent)
