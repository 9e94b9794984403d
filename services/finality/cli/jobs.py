"""`finality jobs`: lists jobs, shows their outcomes and proofs, and quarantines and reruns them."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import closing
from enum import StrEnum
from json import dumps
from math import inf
from typing import Annotated, Any

import typer
from msgspec.structs import replace

from finality.api.declarations import jobs as operations
from finality.api.declarations.jobs import JobSelection, ListedJob, checked_key
from finality.cli.excuses import excuse
from finality.cli.job_attempts import show_amendments, show_attempts
from finality.cli.job_logs import logs
from finality.cli.open_jobs import close as close_jobs
from finality.cli.open_jobs import limit as limit_jobs
from finality.cli.output import AsJson, plain, show_json, show_notes, show_table
from finality.cli.recorded_jobs import short_error, show_filled
from finality.cli.redact import redact
from finality.cli.target import Target, with_target
from finality.client import Refused
from finality.clock import NS_PER_MS, SystemClock, moment_of, show_moment
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.core.error_line import in_original_order
from finality.core.errors import UsageError
from finality.core.jobs.describing.entry_fields import NAMING
from finality.core.jobs.entry_flags import CUT_SHORT
from finality.core.jobs.outcome import OUTCOMES
from finality.core.results.job_filter import OPEN, find_jobs
from finality.index.unproven_advice import what_to_send
from finality.runtime.run_loop import patiently
from finality.runtime.service_log import SERVICE_LOG, tell_troubles
from finality.runtime.stderr_messages import note

__all__ = ["app", "checked_key"]

app = typer.Typer(no_args_is_help=True, help="List and inspect jobs: outcomes, unmet requirements and proofs.")
_COLUMNS = ("job", "ended (UTC)", "phase", "outcome", "not met")


class _Order(StrEnum):
    KEY = "key"
    NEWEST = "newest"


def _outcome_names(begin: str) -> list[str]:
    return [word for word in (*OUTCOMES, OPEN) if word.startswith(begin)]


@app.command("list")
@with_target()
def list_jobs(
    target: Target,
    pattern: Annotated[
        str, typer.Argument(help="Only jobs whose key matches. * matches any text; a plain word matches anywhere.")
    ] = "",
    tenant: Annotated[str, typer.Option(help="Only jobs of this tenant.")] = "",
    source: Annotated[str, typer.Option(help="Only jobs from this source, such as dbt.")] = "",
    name: Annotated[
        str, typer.Option(help="Only jobs whose name or series matches, written like the key pattern.")
    ] = "",
    outcome: Annotated[
        str, typer.Option(help="Only this outcome; OPEN for jobs that have none.", autocompletion=_outcome_names)
    ] = "",
    since: Annotated[
        str, typer.Option(help="Only jobs that ended within a duration (2h) or since a time (2026-03-10).")
    ] = "",
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Keep printing new outcomes until Ctrl-C.")] = False,
    limit: Annotated[int, typer.Option(help="Maximum number to show; 0 = all.", min=0)] = 50,
    json: Annotated[
        bool, typer.Option("--json", help="Print one JSON document, or one per line with --follow.")
    ] = False,
    order: Annotated[
        _Order | None,
        typer.Option(help="By key, or by end with open jobs last. Default: newest in the table, key with --json."),
    ] = None,
) -> None:
    """List jobs and their outcomes. The table starts with the job that ended last.

    Example: finality jobs list 'acme/*/training/*' --outcome VIOLATED --since 1d
    """
    moment = moment_of(since, SystemClock().wall_ns()) if since else 0
    selection = JobSelection(pattern, tenant, source, outcome, moment, name)
    if follow:
        if order is not None:
            raise UsageError("--follow prints outcomes as they arrive; omit --follow or --order")
        if outcome.upper() == OPEN:
            raise UsageError("--follow shows new outcomes, and open jobs have none; omit --follow or --outcome OPEN")
        for job in (_follow_api if target.client else _follow_log)(target, selection, limit):
            sys.stdout.write((dumps(job, sort_keys=True) if json else _line(job)) + "\n")
            sys.stdout.flush()
        return
    found = _listing(target, selection, limit, order or (_Order.KEY if json else None))
    if json:
        show_json({"jobs": found.jobs, "read_model": found.read_model, "total": found.total})
        return
    rows = [dict(zip(_COLUMNS, _row(job), strict=True)) | _names(job) for job in found.jobs]
    show_filled((_COLUMNS[0], "name", *_COLUMNS[1:], "message"), rows)
    if len(rows) < found.total:
        typer.echo(f"{len(rows)} of {found.total}; --limit 0 shows all")
    show_notes(found.notes)


def _listing(target: Target, selection: JobSelection, limit: int, order: _Order | None) -> operations.JobListing:
    """List jobs in the given order. The default is newest first, or by key if the API is too old to support that."""
    if order is not _Order.KEY:
        try:
            return target.run(operations.list_jobs_by_key, selection, limit, order="newest")
        except Refused as error:
            if order is not None or "unknown field `order`" not in error.detail:
                raise
    return target.run(operations.list_jobs_by_key, selection, limit)


def _names(job: ListedJob) -> dict[str, str]:
    return {"name": job["name"] or job["series"], "message": job["message"]}


def _row(job: ListedJob) -> tuple[str, str, str, str, str]:
    """Return a job's table row. The time is shown to the minute, which leaves more space for the key."""
    ended = show_moment(int(job["ended"]))[: len("2026-03-10 02:30")] if job["ended"] else "-"
    return job["key"], ended, job["phase"], _standing(job), ", ".join(job["delta"]) or "-"


def _line(job: ListedJob) -> str:
    key, ended, _, outcome, unmet = _row(job)
    details = "  ".join(filter(None, (unmet, job["name"] or job["series"], short_error(job["message"]))))
    return plain(f"{ended:<16}  {outcome:<9}  {key}  {details}")


def _follow_api(target: Target, selection: JobSelection, limit: int) -> Iterator[ListedJob]:
    found = target.run(operations.list_jobs_by_key, selection, limit, ended_only=True)

    def poll() -> operations.JobListing:
        return target.run(operations.list_new_outcomes, replace(selection, since=0), found.position)

    while True:
        yield from found.jobs
        position = found.position
        found = patiently(poll, SERVICE_LOG, inf)
        SERVICE_LOG.look()
        if found.position == position:
            time.sleep(1)


def _follow_log(target: Target, selection: JobSelection, limit: int) -> Iterator[ListedJob]:
    """Follow the certified log directly, which needs Kafka access but no job index."""
    from finality.api.operations.jobs import job_document
    from finality.site.jobs import JobFeed, latest_entries

    wanted = selection.compiled()
    coming = replace(selection, since=0).compiled()
    site = target.backend.opened()
    latest = latest_entries(site)
    ended = [job for job in find_jobs(latest.jobs, wanted) if job.word.outcome]
    yield from map(job_document, ended[: limit or None])
    feed = target.resources.enter_context(closing(JobFeed(site, latest)))
    tell_troubles("kafka_away", site.name, feed.reader)
    while True:
        for job in patiently(lambda: feed.poll(0.5), SERVICE_LOG, inf):
            if job.word.outcome and coming.takes(job.key, job.word):
                yield job_document(job)
        SERVICE_LOG.look()


def _standing(job: Mapping[str, Any]) -> str:
    """Return a job's outcome for display, or else "quarantined" or "open"."""
    if miss := job.get("standing_miss"):
        return f"{job['outcome']}, still {miss}"
    if CUT_SHORT in job["marks"]:
        return f"{job['outcome']}, a miss"
    return job["outcome"] or ("quarantined" if "QUARANTINED" in job["marks"] else "open")


@app.command()
@with_target()
def show(
    target: Target,
    key: Annotated[str, typer.Argument(help="Job key: tenant/source/instance/kind/id.")],
    json: AsJson = False,
) -> None:
    """Show a job's outcome, requirements, attempts and proof. The JSON also has its history.

    Example: finality jobs show default/google-borg/default/job/6251639640
    """
    found = target.run(operations.show_job, key)
    if json:
        show_json(found.job)
        return
    _print_job(found.job)
    show_notes(found.notes)


def _print_job(answer: Mapping[str, Any]) -> None:
    for field in NAMING:
        for number, line in enumerate(in_original_order(answer[field]).strip().splitlines()):
            typer.echo(plain(f"{'' if number else field:8} {line}"))
    typer.echo(f"{answer['key']}\n  {answer['phase']}, {_standing(answer)}, contract {answer['contract'][0]}")
    if excused := answer.get("excuse"):
        typer.echo(plain(f"  excused by {excused['by']} at {excused['at']}: {excused['reason']}"))
    if answer["labels"]:
        typer.echo(plain("  labels " + ", ".join(f"{name}={value}" for name, value in answer["labels"].items())))
    rows = [
        (item, expected, _shown_value(item, expected, answer["actual"].get(item, "")), answer["delta"].get(item, "met"))
        for item, expected in answer["expected"].items()
    ]
    show_table(("item", "expected", "actual", "verdict"), rows)
    if advice := what_to_send(answer["key"], answer["outcome"], answer["delta"], answer["actual"]):
        typer.echo(plain(advice))
    attempts = answer.get("attempt_history", ())
    show_attempts(attempts)
    show_amendments(answer["history"])
    for rerun_key in answer.get("reruns", ()):
        if all(attempt.get("rerun") != rerun_key for attempt in attempts):
            typer.echo(f"rerun: {rerun_key}")
    for item, other in answer.get("judged_by", {}).items():
        typer.echo(f"{item}: judged by {other}{' and the runs after it' * item.startswith('relative.')}")
    for order in answer.get("orders", ()):
        details = "; ".join(filter(None, (order["state"], order["request"], order["answer"])))
        typer.echo(plain(f"{order['begun']}  {order['action']}: {details}".strip()))
    proof = answer["proof"]
    if not proof["chain"]:
        typer.echo("no proof: this job's entries have expired from the certified log, so this is its saved state")
        return
    typer.echo(
        f"proof: partition {proof['partition']}, index {proof['index']}, position {proof['position']}, "
        f"computed by {', '.join(proof['voters'])}\n"
        f"  entry    {proof['entry_hash']}\n  previous {proof['previous_chain']}\n  chain    {proof['chain']}"
    )


def _shown_value(item: str, expected: str, actual: str) -> str:
    """Return the actual value for display. For a missed deadline, append how late the run was."""
    if item not in ("deadline", "latency", "runTime"):
        return actual
    try:
        duration = -(-parse_duration(actual) // NS_PER_MS) * NS_PER_MS  # Rounding down could hide a miss.
        late = duration - parse_duration(expected.removeprefix("<= "))
    except ValueError:  # The duration is unknown, or exceeds ten years because of a wrong clock.
        return actual
    shown = format_duration(duration)
    return f"{shown}, {format_duration(late)} late" if item == "deadline" else shown


_Key = Annotated[str, typer.Argument(help="Job key: tenant/source/instance/kind/id.")]
_Wait = Annotated[
    float, typer.Option(help="Seconds to wait until the job's partition has processed the command; 0 = do not wait.")
]


@app.command()
@with_target()
def quarantine(target: Target, key: _Key, wait: _Wait = 30, json: AsJson = False) -> None:
    """Quarantine a job whose events are disputed.

    The job gets no outcome and triggers no action until it is released. Its events are kept.

    Example: finality jobs quarantine default/google-borg/default/job/6251639640
    """
    _show_command(target.run(operations.quarantine_job, key, wait), wait, json)


@app.command()
@with_target()
def release(target: Target, key: _Key, wait: _Wait = 30, json: AsJson = False) -> None:
    """Release a job from quarantine and evaluate its events.

    Example: finality jobs release default/google-borg/default/job/6251639640
    """
    _show_command(target.run(operations.release_job, key, wait), wait, json)


@app.command()
@with_target(site=False)
def rerun(
    target: Target,
    key: _Key,
    action: Annotated[str, typer.Option(help="Action to run. Default: the tenant's only action.")] = "",
    owner: Annotated[str, typer.Option(help="Who is responsible. Default: the current user.")] = "",
) -> None:
    """Rerun a finished job. The rerun counts as its next attempt and amends its outcome.

    Example: finality jobs rerun default/kubernetes/default/job/7f3c --action rerun-job
    """
    target.run(operations.request_rerun, key, action, owner)
    note(f"the rerun is requested; to follow it, run: finality jobs show {key}")


def _show_command(done: operations.JobCommand, wait: float, json: bool) -> None:
    if json:
        show_json(done)
        return
    processed = f", processed by partition {done['partition']}" if wait else ""
    note(f"{done['key']}: {done['op']} is command {done['number']}{processed}")


app.command()(logs)
app.command()(excuse)
app.command()(redact)
app.command("close")(close_jobs)
app.command("limit")(limit_jobs)
