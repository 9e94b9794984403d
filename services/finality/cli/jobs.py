"""`finality jobs`: shows outcomes and proofs, and quarantines and reruns jobs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any

import typer

from finality.api.declarations import jobs as operations
from finality.api.declarations.jobs import checked_key
from finality.cli import job_list
from finality.cli.excuses import excuse
from finality.cli.job_attempts import show_amendments, show_attempts
from finality.cli.job_logs import logs
from finality.cli.open_jobs import close as close_jobs
from finality.cli.open_jobs import limit as limit_jobs
from finality.cli.output import AsJson, plain, show_json, show_notes, show_table
from finality.cli.redact import redact
from finality.cli.target import Target, with_target
from finality.clock import NS_PER_MS
from finality.core.contracts.quantity import format_duration, parse_duration
from finality.core.error_line import in_original_order
from finality.core.jobs.describing.entry_fields import NAMING
from finality.index.unproven_advice import what_to_send
from finality.runtime.stderr_messages import note

__all__ = ["app", "checked_key"]

app = typer.Typer(no_args_is_help=True, help="List and inspect jobs: outcomes, unmet requirements and proofs.")
app.registered_commands += job_list.app.registered_commands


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
    typer.echo(f"{answer['key']}\n  {answer['phase']}, {job_list.standing(answer)}, contract {answer['contract'][0]}")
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
