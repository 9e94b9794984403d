"""`finality jobs list`. People run it all day, so it loads neither the other commands nor the state machine."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from enum import StrEnum
from json import dumps
from typing import Annotated, Any

import typer

from finality.api.declarations import jobs as operations
from finality.api.declarations.jobs import JobSelection, ListedJob
from finality.cli.job_table import short_error, show_filled
from finality.cli.output import plain, show_json, show_notes
from finality.cli.target import Target, with_target
from finality.client import Refused
from finality.clock import SystemClock, moment_of, show_moment
from finality.core.errors import UsageError
from finality.core.jobs.entry_flags import CUT_SHORT

app = typer.Typer()
_COLUMNS = ("job", "ended (UTC)", "phase", "outcome", "not met")


class _Order(StrEnum):
    KEY = "key"
    NEWEST = "newest"


def _outcome_names(begin: str) -> list[str]:
    from finality.core.jobs.outcome import OUTCOMES
    from finality.core.results.job_filter import OPEN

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
        from finality.cli.follow_jobs import follow_jobs

        for job in follow_jobs(target, selection, limit):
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
    return job["key"], ended, job["phase"], standing(job), ", ".join(job["delta"]) or "-"


def _line(job: ListedJob) -> str:
    key, ended, _, outcome, unmet = _row(job)
    details = "  ".join(filter(None, (unmet, job["name"] or job["series"], short_error(job["message"]))))
    return plain(f"{ended:<16}  {outcome:<9}  {key}  {details}")


def standing(job: Mapping[str, Any]) -> str:
    """Return a job's outcome for display, or else "quarantined" or "open"."""
    if miss := job.get("standing_miss"):
        return f"{job['outcome']}, still {miss}"
    if CUT_SHORT in job["marks"]:
        return f"{job['outcome']}, a miss"
    return job["outcome"] or ("quarantined" if "QUARANTINED" in job["marks"] else "open")
