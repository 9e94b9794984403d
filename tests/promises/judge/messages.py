"""Promise 4: messages have the correct series, owner and error, add information, and respect silences and filters."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase

from promises.exemptions import exempt
from promises.judge.evidence import MINUTE, SKEW_S, Violation
from promises.receivers import MISS_OUTCOMES
from promises.terms import seconds

ERROR_ID = re.compile(r"\bE\d+\b")  # Each error of the company has one of these, and no two have the same.
ROOT_IS_OK = " is OK again, but "
_EXACT_DURATION = re.compile(r"\b(?:\d+[dhms])*(?:\d+(?:ms|us|ns))+\b")
_JOINING_S = 60  # A miss has joined its alert this long after the contract's waiting times.
_PROPAGATION_S = 10  # A silence, an acknowledgement or a redaction takes effect within this time.


def series_are_correct(judge):
    """Each run is listed under its own series, and a message lists only series that have missed."""
    for message in judge.seen.notifications:
        for job in _described_jobs(message):
            run = judge.run_of(job["job"], message.time_of(job))
            if run is not None and (job.get("series") or run.series.name) not in _series_names(judge, run):
                yield Violation(4, "wrong series", run, message.at, f"{job['series']} for {job['job']}")
    for alert in judge.alerts.about_misses:
        for message in alert.messages:
            data = message.data
            if any(judge.run_of(key, message.at) is None for key in judge.seen.jobs):
                continue  # Promise 5 reports the invented run, whose series has not missed.
            missed = {miss.run for miss in judge.possible_misses if miss.at <= message.at + SKEW_S}
            missed |= {run for run, at in judge.first_reported_at.items() if at <= message.at}  # See promise 5.
            keys = {(run.series.tenant, name) for run in missed for name in _series_names(judge, run)}
            names = [*data.get("affected", ()), *([data["series"]] if "series" in data else ())]
            wrong = [name for name in names if (data["tenant"], name) not in keys]
            subject = subject_of(judge, message)
            is_counted = not all(job.get("series") for job in message.jobs) or alert.is_burst_summary
            if wrong or (subject and not is_counted and subject.series.name not in data["summary"]):
                yield Violation(4, "wrong series", subject, message.at, data["summary"])


def _series_names(judge, run):
    """Return the accepted series names. A slot may use its job's name until a report links that to a series."""
    name = run.terms.spec.get("selector", {}).get("job")
    if not name or not run.has_slot:
        return {run.series.name}
    attempts = [
        attempt for one in judge.runs_by_series[run.series_key] if one.trigger != "import" for attempt in one.attempts
    ]
    is_known = any(report.arrived <= run.due + run.terms.grace for attempt in attempts for report in attempt.reports)
    return {run.series.name, name} if exempt("slot-before-first-run", not is_known) else {run.series.name}


def owners_are_correct(judge):
    """A message has the owner and the runbook of the run that its title is about. In an incident, that is the root.

    A message without such a run, such as an ending or a forecast, may only have the owner of a run in its alert.
    """
    for alert in judge.alerts.all:
        for message in alert.messages:
            owner = message.data.get("owner", "")
            run = subject_of(judge, message)
            if run is not None and alert.cause in MISS_OUTCOMES and not alert.is_burst_summary:
                if owner not in _owners(run, message.at):
                    yield Violation(4, "wrong owner", run, message.at, f"{owner or 'none'} for {alert.receiver}")
                if message.data.get("runbook", "") not in _runbooks(judge, run):
                    yield Violation(4, "wrong runbook", run, message.at, alert.receiver)
            elif owner:
                runs = _runs_of_series(judge, alert)
                if runs and not any(owner in _owners(other, message.at) for other in runs):
                    yield Violation(4, "wrong owner", run, message.at, f"{owner} for {alert.receiver}")


def _owners(run, at):
    return run.series.owners_between(run.due - SKEW_S, at) | {run.terms.owner}


def _runbooks(judge, run):
    versions = [
        run.terms,
        *(terms for _, terms, _ in judge.company.contract_changes if terms.contract_key == run.terms.contract_key),
    ]
    return {terms.spec.get("runbook", "") for terms in versions}


def _runs_of_series(judge, alert):
    """Return the runs that any message of the alert lists, and all other runs of the series that it lists."""
    runs = [run for message in alert.messages for run in judge.runs_named_in(message)]
    for message in alert.messages:
        names = [*message.data.get("affected", ()), message.data.get("root", {}).get("series")]
        for (tenant, series), own in judge.runs_by_series.items():  # A notice can name a contract's pattern.
            if tenant == message.data["tenant"] and any(name and fnmatchcase(series, name) for name in names):
                runs += own
    return runs


def errors_are_correct(judge):
    """The title has the error of its run, and no run is shown with the error of another."""
    for alert in judge.alerts.all:
        for message in alert.messages:
            if quoted := set(ERROR_ID.findall(message.data["summary"])):
                errors = " ".join(attempt.error for run in _runs_of_series(judge, alert) for attempt in run.attempts)
                if errors and not quoted <= set(ERROR_ID.findall(errors)):
                    run = subject_of(judge, message)
                    yield Violation(4, "error of another run", run, message.at, message.data["summary"])
    for alert in judge.alerts.about_misses:
        for message in alert.messages:
            texts = [(job, job.get("message", "")) for job in message.jobs]
            is_count = message.data["count"] > 1 and not all(job.get("series") for job in message.jobs)
            if (message.type != "resolved" or message.jobs) and not alert.is_burst_summary and not is_count:
                texts += [(job, message.data["summary"]) for job in _quoted_jobs(message)[:1]]
            texts = [(job, text) for job, text in texts if job["job"]]
            runs = [(judge.run_of(job["job"], message.time_of(job)), job["job"], text) for job, text in texts]
            faults = [(run, _error_symptom(judge, run, key, text, message.at)) for run, key, text in runs if run]
            for run, symptom in dict.fromkeys(fault for fault in faults if fault[1]):
                yield Violation(4, symptom, run, message.at, message.data["summary"])


def root_recoveries_are_correct(judge):
    """A title reports the root as OK again only if a miss of its series has recovered."""
    for alert in judge.alerts.about_misses:
        for message in alert.messages:
            root = subject_of(judge, message)
            if root is None or ROOT_IS_OK not in message.data["summary"]:
                continue
            misses = [miss for miss in judge.misses_until(root, message.at) if miss.is_certain]
            if misses and judge.is_failing(misses[0], message.at) and not judge.is_dismissed(misses[0], message.at):
                yield Violation(4, "false recovery of a root", root, message.at, message.data["summary"])


def updates_add_information(judge):
    """A message between the opening and the ending has new information, or is a reminder that a contract requested."""
    for message in judge.seen.notifications:
        if message.type != "resolved" and not message.data["count"]:
            yield Violation(4, "message about no run", None, message.at, message.data["summary"])
    for alert in judge.alerts.about_misses:
        known = (
            set()
            if exempt("doubtful-opening", _was_opening_unconfirmed(judge, alert))
            else _facts(judge, alert.opening)
        )
        for before, message in zip(alert.messages, alert.messages[1:], strict=False):
            run = subject_of(judge, message)
            known -= _renewed_budgets(judge, alert, message)
            if message.type == "reminder" and message.data.get("update") and _facts(judge, message) <= known:
                yield Violation(4, "update without news", run, message.at, alert.receiver)
            is_reminder = message.type == "reminder" and not message.data.get("update")
            if is_reminder and not _is_requested(judge, alert, before, message):
                yield Violation(4, "reminder without a request", run, message.at, alert.receiver)
            if message.type == "opened":  # The alert has ended and reopened while the receiver was down.
                known = set()
            known |= _facts(judge, message)


def silences_are_respected(judge):
    """No opening or update is sent if silences cover all of its runs. For a budget, these are all of its misses."""
    for alert in judge.alerts.all:
        for message in alert.messages:
            active = [
                one
                for one in judge.company.silences
                if one.begin + _PROPAGATION_S < message.at < one.end - _PROPAGATION_S
            ]
            runs = judge.runs_named_in(message)
            if not active or not runs or message.type == "resolved" or alert.cause not in (*MISS_OUTCOMES, "BUDGET"):
                continue
            if alert.cause == "BUDGET":
                earlier = [miss.run for miss in judge.possible_misses if miss.at <= message.at]
                runs = [run for run in earlier if run.terms.contract_key == runs[0].terms.contract_key] or runs
            is_covered = all(any(silence.covers(run) for silence in active) for run in runs)
            is_short = len(runs) == len(message.keys) or alert.cause == "BUDGET"
            if (is_covered and is_short) or any(one.alert == alert.id for one in active):
                about = "a budget" if alert.cause == "BUDGET" else "a miss"
                yield Violation(4, f"message about {about} during a silence", runs[-1], message.at, alert.receiver)


def repeats_are_unchanged(judge):
    """All requests with one ID have the same body, unless a silence, a redaction or a failover came between them."""
    latest = {}
    for at, receiver, ident, body in judge.seen.webhook_tries:
        before_at, before = latest.get((receiver, ident), (at, body))
        latest[receiver, ident] = at, body
        if body == before:
            continue
        since = before_at - MINUTE
        is_silenced = any(one.begin <= at and since <= one.end for one in judge.company.silences)
        is_redacted = any(since <= run.redacted_at <= at for run in judge.company.runs)
        is_lost = any(fault.kind == "failover" for fault in judge.faults_between(since, at))
        if not (is_silenced or is_redacted or is_lost):
            yield Violation(4, "another body under one ID", None, at, f"{ident} for {receiver}")


def durations_are_rounded(judge):
    """No text for people has an entry's exact duration, such as `2m120ms725us`. Only `owed` and `got` keep them."""
    texts = [(one.at, one.text) for one in judge.seen.messages]
    for one in judge.seen.notifications:
        texts += [(one.at, one.data["summary"])]
        texts += [(one.at, job.get(name, "")) for job in one.jobs for name in ("what", "miss", "text")]
    for at, text in texts:
        if found := _EXACT_DURATION.search(text):
            yield Violation(4, "duration is not rounded", None, at, found[0])


def filters_are_respected(judge):
    """A receiver gets an opening only for a cause and a contract that its filters select."""
    for alert in judge.alerts.all:
        opening = alert.opening
        named = [one for one in judge.company.receivers if one.name == alert.receiver]
        settings = [one for one in named if one.since <= opening.at and opening.at - MINUTE <= one.until]
        if not any(_selects(receiver, opening.data) for receiver in settings):
            run = next(iter(judge.runs_named_in(opening)), None)
            yield Violation(4, "opening against a filter", run, opening.at, f"{alert.cause} for {alert.receiver}")


def _selects(receiver, data):
    """Whether the receiver's filters match.

    A webhook gets system alerts and approval requests only if it lists them.
    """
    is_listed = data["cause"] in receiver.causes if receiver.causes else data["cause"] not in ("SYSTEM", "APPROVAL")
    is_shared = data["cause"] in ("SYSTEM", "NOT_JUDGED") or data["contract"] == "*"
    return is_listed and (is_shared or data["contract"].startswith(receiver.team))


def subject_of(judge, message):
    """Return the run that the title is about, or None."""
    jobs = _described_jobs(message)
    return judge.run_of(jobs[0]["job"], message.time_of(jobs[0])) if jobs and jobs[0]["job"] else None


def _described_jobs(message):
    root = message.data.get("root")
    return [root, *message.jobs] if root else list(message.jobs)


def _quoted_jobs(message):
    """Return the jobs of which the title quotes the first. Once the root has recovered, its series is excluded."""
    jobs = _described_jobs(message)
    if ROOT_IS_OK in message.data["summary"]:
        return [job for job in jobs if job.get("series") != jobs[0].get("series")]
    return jobs


def _error_symptom(judge, run, key, text, at):
    ended = [attempt for attempt in run.attempts if attempt.error and attempt.end <= at]
    found = set(ERROR_ID.findall(text))
    if not found <= {ident for attempt in ended for ident in ERROR_ID.findall(attempt.error)}:
        return "error of another run"
    is_missed_slot = run.started_by("scheduler") and all(key != attempt.key for attempt in run.attempts)
    if run.redacted_at < at or is_missed_slot:
        return ""
    started = [attempt for attempt in run.attempts if attempt.start <= at and not _is_make_up(run, attempt, key)]
    last = started[-1] if started else None
    is_known = last in ended and judge.deadline_after(last.arrival("end"), run.terms.settle + _PROPAGATION_S) < at
    is_only_attempt = len(started) == 1 and last.key == key  # A missed slot is a miss before its rerun fails.
    is_only_cause = last in ended and last.intent is not None and last.end < last.intent.limit and is_only_attempt
    has_error = any(attempt.error in text for attempt in ended)
    return "wrong error" if not has_error and (is_known or (is_only_cause and last.arrival("end") < at)) else ""


def _is_make_up(run, attempt, key):
    """Whether a rerun was under way when the run's own job reported. It belongs to the missed slot, not that job."""
    own = [one for one in run.started_by("scheduler") if one.key == key]
    if not own or attempt.started_by != "action" or attempt.variables.get("FINALITY_JOB") == key:
        return False
    return attempt.start < min(one.arrived for one in own[0].reports) + _PROPAGATION_S


def _facts(judge, message):
    data = message.data
    facts = {("run", job["job"], job.get("what"), job.get("attempts")) for job in message.jobs}
    facts |= {("run", job["job"], job.get("what"), "root") for job in _described_jobs(message)[:1] if "root" in data}
    facts |= {("run", run) for run in judge.runs_named_in(message)}  # A key can be used again for a new run.
    facts |= {("series", name) for name in data.get("affected", ())}
    facts |= {("budget", name) for name in data.get("budgets", ())}
    return facts | {("count", data.get("affected_count", 0))}


def _was_opening_unconfirmed(judge, alert):
    """Whether the receiver may have stored an earlier copy with fewer runs, and dropped the duplicate ID (ADR 64)."""
    since = min((miss.at for miss in alert.members), default=alert.opening.at)
    faults = [fault for fault in judge.faults_between(since, alert.opening.at) if fault.target == alert.receiver]
    return any(miss.known > fault.begin for miss in alert.members for fault in faults) and len(alert.members) > 1


def _renewed_budgets(judge, alert, message):
    """Return the budgets last mentioned over a window ago. They count as new, since their old misses have expired."""
    objectives = {
        terms.name: terms.spec["objective"]
        for _, terms, _ in judge.company.contract_changes
        if "objective" in terms.spec
    }
    earlier = [one for one in alert.messages if one.at < message.at]
    mentioned = {name: one.at for one in earlier for name in one.data.get("budgets", ()) if name in objectives}
    windows = {name: seconds(objectives[name].get("over", "30d")) for name in mentioned}
    return {("budget", name) for name, at in mentioned.items() if message.at - at > windows[name]}


def _is_requested(judge, alert, before, message):
    company = judge.company
    keys = {member.run.terms.contract_key for member in alert.members}
    versions = [*(member.run.terms for member in alert.members), *(terms for _, terms, _ in company.contract_changes)]
    intervals = [seconds(terms.alerts.get("remindEvery")) for terms in versions if terms.contract_key in keys]
    handled = [
        one for one in company.alert_operations if one.alert == alert.id and alert.opening.at < one.at < message.at
    ]
    is_acknowledged = (
        bool(handled) and handled[-1].kind == "acknowledge" and handled[-1].at + _PROPAGATION_S < message.at
    )
    is_acknowledged = is_acknowledged and not _has_further_series(alert, handled[-1].at, message.at)
    return not intervals or (not is_acknowledged and message.at - before.at >= min(intervals) - SKEW_S)


def _has_further_series(alert, acknowledged, until):
    """Whether a series may have joined a shared alert after an acknowledgement, which ends that acknowledgement."""
    misses = [one for one in alert.members if one.known <= until]
    later = [one for one in misses if one.known + one.wait + _JOINING_S >= acknowledged]
    return any(one.run.series is not other.run.series for one in later for other in misses)


CHECKS = (
    series_are_correct,
    owners_are_correct,
    errors_are_correct,
    root_recoveries_are_correct,
    updates_add_information,
    silences_are_respected,
    repeats_are_unchanged,
    durations_are_rounded,
    filters_are_respected,
)
