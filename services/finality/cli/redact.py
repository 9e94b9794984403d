"""`finality jobs redact`: hide a secret or personal data that a job has reported."""

from __future__ import annotations

from typing import Annotated

import typer

from finality.api.declarations.redactions import redact_job, undo_redaction
from finality.cli.output import note, plain
from finality.cli.target import Target, with_target


@with_target()
def redact(
    target: Target,
    key: Annotated[str, typer.Argument(help="The job key.")],
    reason: Annotated[str, typer.Option(help="The reason for hiding it, for the audit trail.")] = "",
    undo: Annotated[bool, typer.Option("--undo", help="Show the text again. This needs the admin role.")] = False,
) -> None:
    """Hide a job's message, output, URL, labels and action output from the API, pages, exports and later notifications.

    This covers all jobs of the run: its reruns, and its retries under a new ID.

    Example: finality jobs redact acme/cron/prod/run/17 --reason "it printed a password"
    """
    if undo:
        target.run(undo_redaction, key)
        typer.echo(plain(f"the text of {key} is shown again"))
        return
    target.run(redact_job, key, reason)
    typer.echo(plain(f"redacted {key}"))
    note("the text remains in Kafka, in the archive and in earlier notifications, so change any secret that it held")
