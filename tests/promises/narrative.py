"""Describes a violation as a timeline of what happened and how Finality responded."""

from __future__ import annotations

from math import inf

from promises.kinds import kind_of
from promises.model import iso

_CONTEXT_S = 180


def describe(judge, violation):
    run = violation.run
    kind = kind_of(judge, violation).partition(" ")[2]
    lines = [f"Promise {violation.promise} is broken in seed {judge.company.seed}: {kind}"]
    events = [(violation.at, f"VIOLATION: {violation.symptom} {violation.detail}")]
    if run is not None:
        truth = judge.truth[run]
        lines.append(
            f"  Run {run.id} of {'/'.join(run.series_key)} ({run.trigger}, {run.instance}, {run.series.channel}, "
            f"contract {run.terms.name or 'none'}) is {truth.verdict}{f': {truth.reason}' * bool(truth.reason)}."
        )
        events += run_events(judge, run)
    since = min(events)[0] - _CONTEXT_S
    events += [event for event in company_events(judge) if since <= event[0] <= violation.at]
    return "\n".join([*lines, *timeline(events)])


def describe_all(judge):
    """Return the timeline of all events. This is useful for a story that has been shrunk."""
    runs = [run for run in judge.company.runs if run.trigger != "import"]
    events = [(at, f"{run.id} {text}") for run in runs for at, text in run_events(judge, run, has_messages=False)]
    events += company_events(judge)
    for one in judge.seen.notifications:
        named = " ".join(run.id for run in judge.runs_named_in(one))
        events.append((one.at, f"receiver {one.receiver}: {one.type} {one.id[-8:]} {named}: {one.data['summary']}"))
    for one in judge.violations():
        events.append((one.at, f"VIOLATION: {kind_of(judge, one)} {one.run.id if one.run else ''} {one.detail}"))
    return "\n".join(timeline(events))


def timeline(events):
    """Format events in time order. The date is included only if they span at least half a day."""
    events = sorted(events, key=lambda event: event[0])
    first = 11 if not events or events[-1][0] - events[0][0] < 86_400 / 2 else 5
    return [f"  {iso(at)[first:19].replace('T', ' ')} {text.strip()}" for at, text in events]


def company_events(judge):
    company = judge.company
    for fault in company.faults:
        yield fault.begin, f"fault for {fault.end - fault.begin:.0f} s: {fault.kind} {fault.target}"
    for at, terms, kind in company.contract_changes:
        yield at, f"{kind} of the contract {terms.name} {terms.spec.get('expect', '')}"
    for one in company.silences:
        yield one.begin, f"silence for {one.end - one.begin:.0f} s: {one.contract}{one.series}{one.owner}{one.alert}"
    for one in company.alert_operations:
        yield one.at, f"an operator's '{one.kind}' for the alert {one.alert}"
    for receiver in company.receivers:
        yield from (
            (at, f"receiver {receiver.name} changes") for at in (receiver.since, receiver.until) if abs(at) < inf
        )


def run_events(judge, run, has_messages=True):
    exemption = f", in doubt: {run.exemption}" if run.exemption else ""
    yield run.due, f"is due in {run.series.name} ({run.instance}, {run.host}){exemption}"
    for attempt in run.attempts:
        broken = f" and breaks {attempt.intent.breaks}" if attempt.intent and attempt.intent.breaks else ""
        texts = {"start": f"is started by the {attempt.started_by}", "end": f"ends as {attempt.ending}{broken}"}
        for report in attempt.reports:
            delay = report.arrived - report.at
            delivery = "lost" if delay == inf else f"{delay:.0f} s late" * (delay > 3)
            if report.at <= judge.seen.until:
                yield (
                    report.at,
                    texts.get(report.kind, f"reports {report.kind}") + f" (the report is {delivery})" * bool(delivery),
                )
    yield from ((at, "gets an action from Finality") for at in run.actions)
    yield from ((one.at, f"is dismissed by: {one.kind}") for one in run.dismissals if judge.misses_of[run])
    for one in judge.snapshots_of(run):
        if one.state != "running" or judge.misses_of[run]:
            yield one.at, f"is shown as {one.outcome or 'open'}, {one.state} {' '.join(one.marks)}"
    for one in judge.seen.notifications if has_messages else ():
        if run in judge.runs_named_in(one):
            yield one.at, f"receiver {one.receiver}: {one.type}, {one.data['cause']}"
