"""Promise 4: each time in a message is correct. People get it in the schedule's zone, and programs get it in UTC.

The words before a time identify its meaning. A time after unknown words is a violation too, so every time is checked.
"""

from __future__ import annotations

import re
from datetime import date, datetime, time
from math import inf
from zoneinfo import ZoneInfo

from promises.channel import CHANNEL
from promises.configuration import APPROVAL_EXPIRES
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.judge.messages import subject_of
from promises.terms import seconds

_TIME = re.compile(r"(?:(\d{4}-\d\d-\d\d) )?(?<![\d:T])(\d\d:\d\d(?::\d\d)?) ([A-Z]{3,4})\b")
_MACHINE_RECEIVERS = ("pagerduty", "alertmanager")
_CONTEXT = 40  # characters before a time


def times_are_correct(judge):
    """Check a job's texts against its own run, and a title against the runs that its message lists."""
    for message in judge.seen.notifications:
        if message.data["cause"] == "SYSTEM":
            continue
        subject = subject_of(judge, message)
        is_notice = message.data["cause"] == "NOT_JUDGED"
        runs = judge.company.runs if is_notice or subject is None else [subject, *judge.runs_named_in(message)]
        yield from _check_times(judge, message.data["summary"], runs, message.at, False)
        for job in message.jobs:
            if run := judge.run_of(job["job"], message.time_of(job)):  # Promise 5 reports an invented run.
                text = "\n".join(job.get(name, "") for name in ("what", "miss", "text"))
                yield from _check_times(judge, text, [run], message.at, False)
    kinds = {receiver.name: receiver.kind for receiver in judge.company.receivers} | {CHANNEL: "slack"}
    for message in judge.seen.messages:
        runs = [run for run in judge.company.runs if run.series.name in message.text or not run.series.is_named]
        is_human_readable = kinds[message.receiver] not in _MACHINE_RECEIVERS
        abbreviations = {found[3] for found in _TIME.finditer(message.text)}
        if "UTC" in abbreviations and len(abbreviations) > 1 and kinds[message.receiver] != "teams":  # It has digests.
            yield Violation(4, "message with two time zones", None, message.at, message.text[:200])
        yield from _check_times(judge, message.text, runs or judge.company.runs, message.at, is_human_readable)


def _check_times(judge, text, runs, sent, is_human_readable):
    """People get all times of a message in one zone, which is that of a job's schedule if any of them is not in UTC."""
    local = {zone for run in runs for zone in _zones(judge, run)} - {"UTC"} if is_human_readable else set()
    for found in _TIME.finditer(text):
        before = text[max(0, found.start() - _CONTEXT) : found.start()]
        meaning = next((row for row in _MEANINGS if re.search(f"(?:{row[0]}) $", before)), None)
        if meaning is None:
            yield Violation(4, "unexplained time", None, sent, before + found[0])
            continue
        _, name, periods_of, is_to_minute = meaning
        rounding_s = MINUTE if is_to_minute and found[2].count(":") == 1 else 1
        zones = []
        for run in runs:
            expected = _zones(judge, run) | local if is_human_readable else {"UTC"}
            for since, until in periods_of(judge, run, sent):
                shown = {
                    zone
                    for zone in {"UTC", *_zones(judge, run), *local}
                    if _matches_period(found, zone, since - rounding_s, until)
                }
                zones += [zone in expected for zone in shown]
        if not any(zones):
            symptom = "time in the wrong zone" if zones else f"wrong time of {name}"
            yield Violation(4, symptom, runs[0] if len(set(runs)) == 1 else None, sent, before + found[0])


def _matches_period(found, zone_name, since, until):
    """Whether the clocks of a zone showed this time, under this abbreviation, at some moment of a period."""
    if until < since:
        return False
    zone = ZoneInfo(zone_name)
    day, clock, abbreviation = found.groups()
    days = {date.fromisoformat(day)} if day else {datetime.fromtimestamp(at, zone).date() for at in (since, until)}
    readings = [datetime.combine(one, time.fromisoformat(clock), zone) for one in days]
    readings += [reading.replace(fold=1) for reading in readings]
    return any(one.tzname() == abbreviation and since < one.timestamp() <= until for one in readings)


def _versions(judge, run):
    return [
        run.terms,
        *(terms for _, terms, _ in judge.company.contract_changes if terms.contract_key == run.terms.contract_key),
    ]


def _zones(judge, run):
    """Return the zones of all contract versions, because an edit may come between the run and its message."""
    return {terms.spec.get("expect", {}).get("zone", "UTC") for terms in _versions(judge, run)}


def _slot_periods(judge, run, sent):
    """Return when the slot may be. An interval counts from the previous run's reports, so it is only approximate."""
    drift_s = run.terms.period if run.terms.is_rolling else 0
    return [(run.due - drift_s, min(run.due + drift_s, sent))] if run.has_slot else []


def _grace_end_periods(judge, run, sent):
    slots = _slot_periods(judge, run, sent)
    return [(since + run.terms.grace, min(until + run.terms.grace, sent)) for since, until in slots]


def _deadline_periods(judge, run, sent):
    """Return when the deadline may be.

    A ping carries no time. A run's deadline counts from its start while no validator can assign its slot.
    """
    times = []
    for number, attempt in enumerate(run.attempts):
        first = attempt.reports[0]
        is_slotted = run.has_slot and not run.terms.is_rolling and not number
        if attempt.intent is not None:
            times.append(attempt.intent.limit)
        else:
            times.append((run.due if is_slotted else first.at) + run.terms.deadline)
        if run.series.channel == "ping" and not is_slotted:
            times.append(first.arrived + run.terms.deadline)
        if (
            run.exemption
            or run.trigger == "late"
            or any(one.stops_site for one in judge.faults_between(run.due, attempt.end))
        ):
            times += [origin + run.terms.deadline for origin in (run.due, first.at, first.arrived)]
    return [(at, at + 0.5) for at in times if at < inf]


def _passed_deadline_periods(judge, run, sent):
    return [(since, min(until, sent)) for since, until in _deadline_periods(judge, run, sent)]


def _problem_periods(judge, run, sent):
    """Return when a problem may have started: between its run and the message. An interval's slot may be early."""
    started_at = min([run.due, *(attempt.start for attempt in run.attempts)])
    return [(started_at - SKEW_S - (run.terms.period if run.terms.is_rolling else 0), sent + SKEW_S)]


def _miss_periods(judge, run, sent):
    """Return when a miss may be dated: from the true miss, if its time is known, until the message."""
    misses = [miss.at for miss in judge.misses_of[run] if miss.reason and not run.terms.is_rolling]
    return (
        [(min(misses) - SKEW_S, sent + SKEW_S)] if misses and not run.exemption else _problem_periods(judge, run, sent)
    )


def _outage_periods(judge, run, sent):
    faults = [fault for fault in judge.company.faults if fault.stops_site]
    return [(fault.begin - MINUTE, min(fault.end + MINUTE, sent)) for fault in faults]


def _expiry_periods(judge, run, sent):
    return [(run.due, sent + seconds(APPROVAL_EXPIRES))]


def _forecast_periods(judge, run, sent):
    return [(since, until + 86_400) for since, until in _deadline_periods(judge, run, sent)]


# The words before a time, what it is, the periods in which it may be, and whether it may be rounded to the minute.
_MEANINGS = (
    (r"missed its|scheduled for", "a slot", _slot_periods, False),
    (r"no run had \w+ by", "a grace period's end", _grace_end_periods, False),
    (r"had not ended by(?: its)?", "a deadline", _passed_deadline_periods, False),
    (r"likely to miss its|, after its", "a deadline", _deadline_periods, True),
    (r"after its", "a deadline", _passed_deadline_periods, True),
    (r"likely to end at", "a forecast", _forecast_periods, True),
    (r"; at|happened at", "a miss", _miss_periods, True),
    (r"since|Time:", "a problem", _problem_periods, True),
    (r"receive reports from|[A-Z]{3} to", "an outage", _outage_periods, False),
    (r"needs approval by", "an expiry", _expiry_periods, True),
)
CHECKS = (times_are_correct,)
