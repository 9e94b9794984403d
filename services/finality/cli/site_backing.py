"""`finality site pause` and `finality site back`: overrule the automatic failover."""

from __future__ import annotations

import time
from typing import Annotated

import typer
from msgspec.structs import replace

from finality.cli.context import context_of
from finality.core.backing import MAJORITY
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import DependencyError, FinalityError, UsageError
from finality.kafka.send_command import read_control
from finality.runtime.stderr_messages import note
from finality.settings import Context
from finality.site.active_site import leading_site
from finality.site.fork.query_sites import newest_control
from finality.site.parties import back_alone, change_grants, party_name

_LONGEST_PAUSE = "1d"


def pause(
    ctx: typer.Context,
    duration: Annotated[
        str, typer.Option("--for", help=f"How long to pause, at most {_LONGEST_PAUSE}. 0s ends a pause.")
    ] = "1h",
) -> None:
    """Pause the automatic failover, for example while you restart the active site's Kafka or Redis.

    The active site still needs its backing. Exits with 3 if fewer than two of the three parties stored the pause.

    Example: finality site pause --for 30m
    """
    context = _with_witness(ctx)
    try:
        pause_ns = parse_written_duration(duration)
    except ValueError as error:
        raise UsageError(f"--for {duration!r} {error}") from None
    if pause_ns > parse_written_duration(_LONGEST_PAUSE):
        raise UsageError(f"--for {duration} is too long; use at most {_LONGEST_PAUSE}, and repeat the command")
    until_ms = (time.time_ns() + pause_ns) // 10**6 if pause_ns else 0
    site, _ = newest_control(context)
    answers = change_grants(site, lambda party, grant: replace(grant, paused_until_ms=until_ms))
    errors = {party: answer for party, answer in answers.items() if isinstance(answer, FinalityError)}
    if len(answers) - len(errors) < MAJORITY or (errors and not pause_ns):
        party, cause = next(iter(errors.items()))
        kind = UsageError if isinstance(cause, UsageError) else DependencyError
        raise kind(f"{party_name(party)} did not store the change, so run the command again: {cause}")
    for party, cause in errors.items():
        note(f"warning: {party_name(party)} did not store the pause: {cause}")
    typer.echo(f"the automatic failover is paused for {duration}" if pause_ns else "the pause has ended")


def back(
    ctx: typer.Context,
    fenced: Annotated[str, typer.Option(help="How you made sure that the other site is stopped.")] = "",
    accept_fork: Annotated[
        bool, typer.Option("--accept-fork", help="Continue even though the other site may be active.")
    ] = False,
) -> None:
    """Let the active site work although it reaches neither the other site nor the witness.

    This lasts until two parties back the site again, or until its Redis restarts. If the site that is left is the
    standby, use 'finality site failover', which backs it too.

    Example: finality site back --fenced 'dr is powered off, ticket 4711'
    """
    context = _with_witness(ctx)
    if not (fenced or accept_fork):
        raise UsageError(
            "the other site and the witness may have failed over without this site; specify how the other site was "
            "stopped (--fenced 'power off'), or use --accept-fork"
        )
    site = leading_site(context)
    back_alone(site, read_control(site.kafka, site.names).last[0])
    typer.echo(f"{site.name} is backed on your word, until two parties back it again")


def _with_witness(ctx: typer.Context) -> Context:
    context = context_of(ctx)
    if not context.failover.is_on:
        raise UsageError(f"{context.path} has no failover.witness, so the automatic failover is off")
    return context
