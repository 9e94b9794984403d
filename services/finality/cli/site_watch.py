"""`finality site watch`: fail over automatically when the active site is down."""

from __future__ import annotations

import time
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.core.errors import DependencyError, UsageError
from finality.features.failover.watcher import Policy, Sight, Watcher, run_program, words_of
from finality.runtime.stderr_messages import note
from finality.settings.process_checks import seconds
from finality.site.takeover import TakeoverRequest, take_over
from finality.site.takeover.query_sites import Sites, ask

_LOOK_S = 5.0
_WAIT_S = 60.0


def watch(
    ctx: typer.Context,
    site: Annotated[str, typer.Option(help="The standby site to fail over to. Run this command there.")] = "dr",
    after: Annotated[
        float, typer.Option(help="Seconds that the active site must be down before a failover.", min=10)
    ] = 60,
    witness: Annotated[
        list[str] | None, typer.Option(help="Command that must exit with 0 to confirm the outage. Can be repeated.")
    ] = None,
    fence: Annotated[str, typer.Option(help="Command that makes sure that the old site is stopped.")] = "",
    accept_fork: Annotated[
        bool, typer.Option("--accept-fork", help="Fail over even though the old site may still be running.")
    ] = False,
) -> None:
    """Fail over automatically when the active site is down. Exits once this site is active.

    This is for sites without failover.witness. It requires --fence or --accept-fork, and does not fail over if the
    last known replication lag exceeds failover.max_lag.

    Example: finality site watch --after 60 --fence '/opt/fence primary'
    """
    context = context_of(ctx)
    context.site(site)
    if context.failover.is_on:
        raise UsageError(f"{context.path} names failover.witness, so the voters fail over; do not run a watcher too")
    if not (fence or accept_fork):
        raise UsageError(
            "a broken link looks like a lost site; give --fence with a command that stops the old site, "
            "or use --accept-fork if both sites may notify and rerun jobs for a while"
        )
    witnesses = [words_of(line) for line in witness or ()]
    policy = Policy(after, witnesses, words_of(fence) if fence else (), seconds(context.failover.max_lag))

    def look() -> Sight:
        seen = ask(context, Sites(context))
        known = [row.leads for row in seen.values() if row.leads is not None]
        if not known:
            raise DependencyError("; ".join(row.trouble for row in seen.values()))
        leads = max(known).site
        gone = seen[leads].trouble or ("" if seen[leads].voters else "no voter is running there")
        lag = seen[site].lag
        return Sight(leads, gone, None if lag is None else lag[1])

    def lead(fenced: str) -> None:
        wanted = TakeoverRequest(planned=False, forced=True, to=site, fenced=fenced, accept_fork=accept_fork)
        take_over(context, wanted, _WAIT_S, note)

    watcher = Watcher(site, policy, look, run_program, lead, note)
    while not watcher.step(time.monotonic()):
        time.sleep(_LOOK_S)
