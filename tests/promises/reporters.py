"""The company's jobs, and the five channels through which they report to Finality.

Event producers retry until Finality acknowledges the event. A ping is tried three times, as with `curl --retry`.
`finality exec` uses the product's own retry logic.
"""

from __future__ import annotations

import io
import json
import uuid
from hashlib import sha256
from random import Random

import fastavro

from promises.model import iso
from promises.plan import GOOD_METRICS, HISTORY_FLAG_TENANT, UNREADABLE_METRICS

TOPIC = "beta.job-events"
_FIELDS = {"id": "string", "series": "string", "status": "string", "at": "string", "start": "string"}
_FIELDS |= {"attempt": "int", "end": ["null", "string"], "rows": ["null", "int"], "order": ["null", "string"]}
SCHEMA = {"type": "record", "name": "JobEvent", "fields": [{"name": n, "type": t} for n, t in _FIELDS.items()]}
_PHASES = {"start": "RUNNING", "killed": "CANCELLED"}
_PHASES |= {word: word.upper() for word in ("succeeded", "failed", "retrying", "skipped")}
_EVENT_PHASES = _PHASES | {"inconclusive": "INCONCLUSIVE", "continued": "CONTINUED"}
_LINEAGE = {"start": "START", "succeeded": "COMPLETE", "failed": "FAIL", "killed": "ABORT"}
_ORDER = "finality.dev/order"
_RETRY_S = 5
_MAX_RERUNS = 6  # The company's scheduler rejects more, which stops an endless loop.
SOURCE = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "Source",
    "metadata": {"name": "scheduler", "tenant": "beta"},
    "spec": {
        **{name: name for name in ("id", "series", "at", "attempt")},
        "topics": [TOPIC],
        "format": "avro",
        "phase": {"from": "status", "map": _PHASES},
        "startedAt": "start",
        "endedAt": "end",
        "metrics": {"rows": "rows"},
        "labels": {_ORDER: "order"},
    },
}


def start(day, run, attempt):
    """Schedule an attempt and its reports."""
    if run.series.channel == "exec":
        day.finality.spawn(day.finality.run_script(run, attempt, day.tokens[run.series.tenant]))
        return
    attempt.key = _key(run, attempt)
    for report in attempt.reports:
        day.finality.spawn(_report(day, run, attempt, report))


def _series_of(day, key):
    """Return the series of a job key, even if the observer has not seen the job yet.

    The key of a missed slot ends with a hash of its series.
    """
    for run in day.company.runs:
        for labels in ([], [["host", run.host]]):
            owner = json.dumps([run.series.name, labels], separators=(",", ":"))
            if key.endswith(f"~{sha256(owner.encode()).hexdigest()[:12]}"):
                return run.series.name
    return day.seen.series.get(key)


def handle_action(day, action, variables):
    """Record an action that the executor ran with these environment variables, and start its rerun if it has one."""
    now = day.finality.now()
    key = variables["FINALITY_JOB"]
    run = day.company.run_of(key, variables.get("FINALITY_RERUN_OF") or _series_of(day, key))
    if run is None:
        day.seen.stray_actions.append((now, key))
        return
    is_requested = len(run.rerun_requests) > len(run.started_by("operator"))
    if not is_requested:
        run.actions.append(now)
    earlier = len(run.started_by("action", "operator"))
    if action != "ticket" and earlier < _MAX_RERUNS:
        ending = (*run.rerun_endings[earlier:], "succeeded")[0]
        attempt = day.plan_rerun(run, "operator" if is_requested else "action", ending)
        attempt.variables = variables
        run.attempts.append(attempt)
        start(day, run, attempt)


def import_history(day, runs):
    """Post old runs of one tenant in one request, with their events in any order."""
    for run in runs:
        run.attempts[0].key = _key(run, run.attempts[0])
    reports = [(run, run.attempts[0], report) for run in runs for report in run.attempts[0].reports]
    if reports:
        Random(day.company.seed).shuffle(reports)
        tenant = runs[0].series.tenant
        path = "events/canonical" + "?history=true" * (tenant == HISTORY_FLAG_TENANT)
        yield from day.call("POST", path, tenant, [canonical_event(*row) for row in reports])
    for _, _, report in reports:
        report.delivered = day.finality.now()


def repeat_topic_report(day):
    """Write the topic's latest report again. A failing registry pauses the Source only once a record needs it."""
    runs = [run for run in day.company.runs if run.series.channel == "topic"]
    reports = [(run, attempt, report) for run in runs for attempt in run.attempts for report in attempt.reports]
    if delivered := [row for row in reports if row[2].delivered and not row[2].is_lost]:
        while not _send(day, *max(delivered, key=lambda row: row[2].delivered)):
            yield day.finality.now() + _RETRY_S


def record_script_reports(day, tenant, reports, is_accepted):
    """Record the reports that pass the company's proxy, to learn the run IDs that `finality exec` chose."""
    for sent in reports:
        key = f"{tenant}/script/default/run/{sent['name']}@{sent['id']}"
        runs = [run for run in day.company.runs if (run.series.tenant, run.series.name) == (tenant, sent["name"])]
        runs = [run for run in runs if run.host == sent["host"]] or runs
        attempts = [attempt for run in runs for attempt in run.attempts if attempt.key in ("", key)]
        attempt = min(attempts, key=lambda one: (one.key != key, abs(one.start - sent["start"] / 1e9)))
        attempt.key = key
        report = attempt.reports[0 if sent["phase"] == "RUNNING" else -1]
        if is_accepted and report.delivered is None:
            report.delivered = day.finality.now()


def _run_id(run, attempt):
    """Return the run ID that an attempt reports. A rerun gets a new one, and so does a retry that names the old one."""
    has_new_id = attempt.started_by in ("action", "operator") or attempt.continues
    ident = f"{run.id}-{run.attempts.index(attempt)}" if has_new_id else run.id
    return str(uuid.uuid5(uuid.NAMESPACE_OID, ident)) if run.series.channel == "openlineage" else ident


def _key(run, attempt):
    prefixes = {"canonical": f"canonical/{run.instance}/run/", "openlineage": "openlineage/default/run/"}
    prefixes |= {"topic": "scheduler/default/job/", "ping": f"script/default/run/{run.series.name}@"}
    return f"{run.series.tenant}/{prefixes[run.series.channel]}{_run_id(run, attempt)}"


def _report(day, run, attempt, report):
    yield report.at + report.delay
    is_ping = run.series.channel == "ping"
    failures = 0
    for _ in range(report.copies):
        while not _send(day, run, attempt, report):
            failures += 1
            if is_ping and failures == 3:
                return
            yield day.finality.now() + (failures if is_ping else _RETRY_S)
        report.delivered = report.delivered or day.finality.now()
        yield day.finality.now() + 1


def _send(day, run, attempt, report):
    series = run.series
    status = _status(attempt, report)
    ident = _run_id(run, attempt)
    if series.channel == "topic":
        event = canonical_event(run, attempt, report)
        record = event | event["metrics"] | {"id": ident, "status": status, "order": event["labels"].get(_ORDER)}
        fastavro.schemaless_writer(value := io.BytesIO(), SCHEMA, record)
        return day.finality.produce(b"\0" + day.schema_id.to_bytes(4) + value.getvalue())
    if series.channel == "ping":
        ending = {"start": "start", "succeeded": "0", "failed": "1"}[status]
        order = attempt.variables.get("FINALITY_ORDER", "")
        path = f"ping/{series.name}/{ending}?rid={ident}&order={order}"
        body = None
        if status == "failed" and attempt.output:
            body = attempt.output.encode()
    elif series.channel == "openlineage":
        job = dict(zip(("namespace", "name"), series.name.split("."), strict=True))
        path = "lineage"
        body = {"eventType": _LINEAGE[status], "eventTime": iso(report.at), "run": {"runId": ident}, "job": job}
        if status == "failed" and attempt.output:
            body["run"]["facets"] = {"errorMessage": {"message": attempt.output, "programmingLanguage": "python"}}
    else:
        path = "events/canonical"
        body = canonical_event(run, attempt, report)
        day.phases.add(body["phase"])
    return day.request("POST", path, series.tenant, body) is not None


def _status(attempt, report):
    return attempt.ending if report.kind == "end" else report.kind


def canonical_event(run, attempt, report):
    status = _status(attempt, report)
    event = {"job": attempt.key, "series": run.series.name, "phase": _EVENT_PHASES.get(status, status)}
    event |= {"at": iso(report.at), "attempt": 1, "labels": dict(run.labels), "metrics": {}, **attempt.details}
    if attempt.reports[0].kind != "end" and report.at >= attempt.start:
        event["start"] = iso(attempt.start)
    if attempt.started_by in ("action", "operator"):
        event["labels"][_ORDER] = attempt.variables["FINALITY_ORDER"]
    elif attempt.continues:
        event["labels"]["finality.continues"] = attempt.continues
        _add_trigger(event, run, attempt)
    else:
        event["attempt"] += run.attempts.index(attempt)
        _add_trigger(event, run, attempt)
    if report.kind == "end":
        event |= {"metrics": attempt.metrics} | ({} if attempt.ending == "retrying" else {"end": iso(attempt.end)})
        event |= {"message": attempt.output} if attempt.output else {}
    elif attempt.metrics == UNREADABLE_METRICS:
        event["metrics"] = GOOD_METRICS  # An earlier value must not replace the final one.
    return event


def _add_trigger(event, run, attempt):
    """Add the trigger and the slot to an event. A system that reports only endings does not know the slot."""
    if run.trigger == "backfill":
        event["slot"] = iso(run.due // 3_600 * 3_600 - 40 * 86_400)
        event["labels"]["trigger"] = "backfill"
    elif run.trigger in ("manual", "push"):
        event["labels"]["trigger"] = run.trigger
    elif run.names_slot and {"cron", "onCalendar"} & run.terms.spec.get("expect", {}).keys():
        event["labels"]["trigger"] = "scheduled"
        if attempt.reports[0].kind != "end":
            event["slot"] = iso(run.due)
