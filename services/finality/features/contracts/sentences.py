"""Puts every term of a contract into a sentence, for proposals, the dashboard and `contracts show`.

A field that has its default value may go without one. A test fails if any other value of a field changes no sentence.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from finality.core.contracts.across_runs import baseline_runs
from finality.core.contracts.contract import Contract
from finality.core.contracts.document import AgentRules, Alerts, Expect, Selector, Spec
from finality.core.contracts.glob import only_name
from finality.core.contracts.phases import accepted_phases
from finality.core.contracts.quantity import parse_bounds, parse_duration
from finality.core.plurals import counted
from finality.features.contracts.schedule_terms import shortest_gap
from finality.features.contracts.written_form import document_of
from finality.features.schedules.companions import expects_companions

_DEFAULTS = Spec()


class Sentences(NamedTuple):
    """The terms of a contract (`notices`), and the failures that it would overlook with what to add (`blind_spots`)."""

    notices: list[str]
    blind_spots: list[str]


def sentences_of(
    contract: Contract, has_starts: bool = True, hidden_failure: str = "", with_profile: bool = True
) -> Sentences:
    """Describe a contract. Each sentence is one line of printable text.

    `has_starts` means that the job reports its starts. `hidden_failure` is the sentence to use if the job may report a
    failure as a success. A page that shows the owner and the runbook elsewhere turns `with_profile` off.
    """
    spec = document_of(contract).spec
    found = Sentences([_selection(spec.selector)], [])
    if spec.expect is not None:
        found.notices.extend(_schedule(spec.expect))
    _add_failed(found, spec, hidden_failure)
    _add_unfinished(found, spec, has_starts)
    _add_missing(found, spec, has_starts)
    if expects_companions(contract):
        found.notices.append("Selected series that have run together twice in a row must each run every time.")
    for part in (_members, _requirements, _other_runs, _responses, _events):
        found.notices.extend(part(spec))
    if with_profile:
        found.notices.extend(f"Its {name} is: {text}" for name, text in contract.profile.items())
    return Sentences(*([_one_line(sentence) for sentence in part] for part in found))


def schedule_in_words(expect: Expect) -> str:
    """Return a schedule and its time zone as a phrase, such as `0 3 * * * (Europe/Rome)`."""
    if lines := expect.cron or expect.on_calendar:
        return f"{'; '.join(lines.splitlines())} ({expect.zone})"
    is_local = expect.zone != "UTC" or expect.start_at or expect.holidays or expect.pauses
    interval = f"every {expect.every}" if expect.every else f"a success every {expect.success_every}"
    return f"{interval} ({expect.zone})" if is_local else interval


def listed(items: Iterable[str], word: str = "and") -> str:
    """Join items as a sentence does, such as `a, b and c`."""
    *first, last = items
    return f"{', '.join(first)} {word} {last}" if first else last


def _one_line(text: str) -> str:
    return "".join(char if char.isprintable() else " " if char.isspace() else "?" for char in text)


def _labels(labels: Mapping[str, str]) -> str:
    return f"the label{'s' * (len(labels) > 1)} {listed(f'{name}={value}' for name, value in labels.items())}"


def _selection(selector: Selector) -> str:
    parts = {
        "of the series": only_name(selector.series or "") or selector.series,
        "named": only_name(selector.job or "") or selector.job,
        "of the kind": selector.kind,
        "from the source": selector.source,
        "in the instance": selector.instance,
        "with": selector.labels and _labels(selector.labels),
    }
    words = " ".join(f"{phrase} {value}" for phrase, value in parts.items() if value)
    return f"It applies to runs {words}." if words else "It applies to every run of its tenant."


def _schedule(expect: Expect) -> Iterator[str]:
    dialect = f", in the dialect {expect.dialect}" if expect.dialect else ""
    job = f" for the job {expect.jenkins_job}" if expect.jenkins_job else ""
    start = f", starting at {expect.start_at}" if expect.start_at else ""
    yield f"Its schedule is {schedule_in_words(expect)}{dialect}{job}{start}."
    if expect.holidays:
        yield f"It expects no run on these holidays: {', '.join(expect.holidays)}."
    for pause in expect.pauses or ():
        yield f"It expects no run from {pause.start} {f'until {pause.until}' if pause.until else 'on'}."


def _add_failed(found: Sentences, spec: Spec, hidden_failure: str) -> None:
    phases = accepted_phases(spec.target_state.phase)
    if hidden_failure:
        found.blind_spots.append(hidden_failure)
    elif "FAILED" not in phases:
        found.notices.append("It notices a run that fails.")
    if list(phases) != ["SUCCEEDED"]:
        found.notices.append(f"A run must end as {listed(phases, 'or')}.")


def _add_unfinished(found: Sentences, spec: Spec, has_starts: bool) -> None:
    expect = spec.expect
    is_slotted = expect is not None and (expect.cron or expect.on_calendar or (expect.every and expect.start_at))
    deadline = None if spec.deadline == "none" else spec.deadline
    limits = [
        deadline and f"{deadline} after {'it was due' if is_slotted else 'it began'}",
        expect and expect.finish_by and f"at the first {expect.finish_by} after it was due",
    ]
    limit = next(filter(None, limits), "")
    lacking = "It cannot notice a run that hangs or is killed"
    if not has_starts and expect is not None:
        found.notices.append("It notices a run that hangs or is killed as a missing one, since no start is reported.")
    elif not has_starts:
        found.blind_spots.append(f"{lacking}, since no start is reported. Report the starts, or add a schedule.")
    elif limit:
        found.notices.append(f"It notices a run that hangs or is killed, {limit}.")
    elif spec.limits.run_time or spec.limits.latency:
        found.notices.append("It notices a run that hangs or is killed, once that exceeds a time limit.")
    elif expect is not None and not expect.success_every and not spec.deadline:
        found.notices.append("It notices a run that hangs or is killed, after a day at the earliest.")
    else:
        found.blind_spots.append(f"{lacking}. Add a deadline that is longer than any healthy run, such as 6h.")
    if limit and not has_starts:
        found.notices.append(f"A run must have ended {limit}.")


def _add_missing(found: Sentences, spec: Spec, has_starts: bool) -> None:
    expect = spec.expect
    if expect is None:
        found.blind_spots.append("It cannot notice a run that never starts. Add a schedule as expect.cron.")
    elif expect.success_every:
        found.notices.append(
            f"It notices when no run has succeeded for {expect.success_every}, plus a grace of {expect.grace}."
        )
    elif expect.every and not expect.start_at:
        verb = "ended" if expect.reports == "end" else "come"
        found.notices.append(f"It notices when no run has {verb} for {expect.every}, plus a grace of {expect.grace}.")
    elif expect.reports == "end":
        wait = expect.grace if spec.deadline in (None, "none") else spec.deadline
        when = f"by {expect.finish_by}" if expect.finish_by else f"{wait} after it was due"
        found.notices.append(f"It notices a missing run, if none has ended {when}.")
        found.notices.append(f"A run that does report its start may start {expect.grace} late.")
    elif expect.reports is None and not has_starts:
        limit = "its time limit has passed or " * bool(expect.finish_by or spec.deadline not in (None, "none"))
        found.notices.append(
            f"It notices a missing run, if no end is reported when {limit}the next one is due, "
            f"but not before a grace of {expect.grace}."
        )
    elif (gap := shortest_gap(expect)) and parse_duration(expect.grace) / 1e9 >= gap:
        found.notices.append(f"It notices when runs stop coming, after a grace of {expect.grace}.")
        found.blind_spots.append(
            "It may not notice a single missing run, because the next one starts within the grace period. "
            "Shorten expect.grace if the runs start on time."
        )
    else:
        found.notices.append(f"It notices a run that has not started {expect.grace} after it was due.")


def _members(spec: Spec) -> Iterator[str]:
    per = spec.expect and spec.expect.per
    if spec.split_by:
        member = listed(spec.split_by)
        yield f"Each {member} fails and recovers separately."
        if per == "series":
            yield f"Each {member} that has run must run every time, until it is retired or has been silent for a week."
        elif spec.expect is not None:
            yield f"One run counts as the scheduled run for every {member}, so the others may stop unnoticed."
        return
    if spec.split_by is not None:
        yield "Hosts are not tracked separately, so a success on one host recovers a failure on another."
    if per == "series":
        yield "Each selected series that has run must run every time, until it is retired."
    elif per == "contract":
        yield "Any one of the selected runs counts as the scheduled run."


def _requirements(spec: Spec) -> Iterator[str]:
    for name, written in spec.target_state.metrics.items():
        yield f"A run must report {name} {parse_bounds(written).text}."
    if spec.limits.run_time:
        yield f"An attempt may run for at most {spec.limits.run_time}."
    if spec.limits.latency:
        yield f"A run may take at most {spec.limits.latency} from its creation to its end."
    if spec.limits.retries is not None:
        yield f"A run may be retried at most {counted(spec.limits.retries, 'time')}."
    for predicate in spec.predicates:
        yield f"A run must meet the condition {predicate.name}: {predicate.cel}"
    if spec.stages:
        yield f"A run must reach these stages in order: {', '.join(spec.stages)}."
    if spec.objective is not None:
        yield f"The objective is that {spec.objective.met} of the runs in {spec.objective.over} meet the contract."


def _other_runs(spec: Spec) -> Iterator[str]:
    for name, term in (spec.relative or {}).items():
        factors = {"at least": term.at_least, "at most": term.at_most}
        bounds = listed(f"{words} {factor}" for words, factor in factors.items() if factor)
        last, least = baseline_runs(term)
        median = f"the median of the last {counted(last, 'run')}, once the series has {least}"
        baseline = "that of the previous run" if term.of == "previous" else median
        yield f"A run's {name.removeprefix('metrics.')} must be {bounds} {baseline}."
    for upstream in spec.after or ():
        tenant = f" of the tenant {upstream.tenant}" if upstream.tenant else ""
        zone = f" ({upstream.zone})" if upstream.zone else ""
        period = f"in the same {upstream.period or 'day'}{zone}"
        when = f"at most {upstream.within} earlier" if upstream.within else period
        yield f"A run may start only after {upstream.series}{tenant} has met its contract {when}."
    for follower in spec.followed_by or ():
        labels = f" with the same {listed(follower.same_labels)}" if follower.same_labels else ""
        condition = f", if {follower.when}" if follower.when else ""
        yield f"A run of {follower.series}{labels} must follow within {follower.within}{condition}."
    if spec.evidence_wait:
        yield f"A run that has ended waits up to {spec.evidence_wait} for the evidence about other runs."


def _responses(spec: Spec) -> Iterator[str]:
    for rule in spec.compensations:
        yield (
            f"Before a run becomes {rule.on}, it requests the action {rule.action} up to "
            f"{counted(rule.budget, 'time')}, with a backoff of {rule.backoff}. A request expires after "
            f"{rule.expires}, and the action is suspended after {counted(rule.breaker, 'failure')} in a row."
        )
    if spec.liveness_probe is not None:
        probe = spec.liveness_probe.http_get
        yield (
            f"While a run is open, it polls {probe.url} every {probe.period}, and alerts after "
            f"{counted(probe.failure_threshold, 'failure')} in a row."
        )
    if spec.alerts is not None:
        yield from _alerts(spec.alerts)
    if spec.agent is not None:
        yield from _agent(spec.agent)


def _alerts(alerts: Alerts) -> Iterator[str]:
    if alerts.group_by == "series":
        yield "Each series gets its own alert."
    if alerts.failure_threshold > 1:
        yield f"It alerts only after {alerts.failure_threshold} runs in a row have had a problem."
    if alerts.remind_every:
        yield f"It sends a reminder every {alerts.remind_every} while an alert is open."
    if alerts.at_risk:
        yield "It also alerts when an open run is likely to be late."
    for number, route in enumerate(alerts.routes):
        runs = f"{'other ' * bool(number)}runs with {_labels(route.labels)}" if route.labels else ""
        yield f"Alerts about {runs or ('all other runs' if number else 'all runs')} go to {listed(route.receivers)}."


def _agent(agent: AgentRules) -> Iterator[str]:
    yield f"The node agent gives a run the priority class {agent.priority_class}."
    if agent.cpu_quota:
        yield f"The node agent limits a run to {agent.cpu_quota} of one core."
    if agent.pinned_cores:
        yield f"The node agent confines a run to these cores: {', '.join(map(str, agent.pinned_cores))}."
    if agent.hang_timeout:
        yield f"The node agent stops a run that shows no activity for {agent.hang_timeout}."


def _events(spec: Spec) -> Iterator[str]:
    if spec.ping_id:
        yield f"Pings by the UUID of the check {spec.ping_id} count as runs of this series."
    if spec.settle == "none":
        yield "An outcome is final as soon as the run ends."
    elif spec.settle != _DEFAULTS.settle:
        yield f"An outcome is final {spec.settle} after the run has ended."
    if spec.reconcile_policy == "strict":
        yield "A run that reports two conflicting endings is UNPROVEN at once."
    if spec.ordering.revisions == "contiguous":
        most = f", up to {counted(spec.ordering.hold_max, 'event')}" if spec.ordering.hold_max else ""
        wait = f", for at most {spec.ordering.hold_for}" if spec.ordering.hold_for else ""
        yield f"Events that skip a revision are held until it arrives{most}{wait}."
    if spec.cascade is not None:
        yield f"When a {spec.cascade.parent} run ends, its open children end too."
    if spec.follow == "latest":
        yield "Open runs move to the latest version of this contract."
    if (lease := spec.job_lease) is not None:
        yield (
            f"One worker at a time may report on a run. It renews its lease every {lease.keep_alive}, may be unable to "
            f"report for {lease.longest_step}, and loses the lease after {lease.ttl} of silence."
        )
