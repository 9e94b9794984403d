"""`finality site`: show the status of the sites, and change their voters, fold version and roles."""

from __future__ import annotations

import time
from typing import Annotated

import typer
from msgspec.structs import replace

from finality.cli import site_changes
from finality.cli.context import context_of
from finality.cli.output import AsJson, show_json, show_table
from finality.cli.site_backing import back, pause
from finality.cli.site_failback import failback
from finality.cli.site_fork import fork
from finality.cli.site_option import chosen_site
from finality.cli.site_status import status
from finality.cli.site_takeover import failover, switchover, takeover
from finality.cli.site_watch import watch
from finality.core.errors import DependencyError, Failed, UsageError
from finality.core.log.commands import CommandRecord
from finality.core.log.genesis import FOLD_VERSION, Voters
from finality.core.plurals import counted
from finality.runtime.stderr_messages import note
from finality.site.active_site import give_command, leading_site
from finality.site.await_command import await_command
from finality.site.changes.fold_readiness import readiness_of
from finality.site.open_site import OpenSite, open_site
from finality.site.replication_lag import lag_of
from finality.site.status import rows_of, tips_of

__all__ = ["app", "lag", "lag_of"]

app = typer.Typer(no_args_is_help=True, help="Show site status, change sites and voters, and switch the active site.")
app.command("fork")(fork)
app.command("switchover")(switchover)
app.command("failover")(failover)
app.command("takeover")(takeover)
app.command("watch")(watch)
app.command("pause")(pause)
app.command("back")(back)
app.command("failback")(failback)
app.command("add")(site_changes.add)
app.command("rebuild")(site_changes.rebuild)
app.command("remove")(site_changes.remove)
app.command("accept-loss")(site_changes.accept_loss)
Wait = Annotated[
    float, typer.Option(help="Seconds to wait until every partition has processed the command; 0 = do not wait.")
]
Name = Annotated[str, typer.Option(help="Site to use. Default: the active site.")]
Blind = Annotated[bool, typer.Option("--blind", help="Skip the check that the voters are ready.")]


@app.command()
def lag(
    ctx: typer.Context,
    json: AsJson = False,
) -> None:
    """Show the replication lag of each standby site.

    Example: finality site lag
    """
    context = context_of(ctx)
    active = leading_site(context)
    others = [name for name in context.sites if name != active.name]
    if not others:
        raise UsageError(f"{context.path} defines only one site; add a table [sites.dr]")
    found = {name: lag_of(active, open_site(context, name)) for name in others}
    if json:
        show_json({"from": active.name, "sites": found})
        return
    show_table(
        ("site", "topic", "partition", "copied", "records behind", "bytes", "ms"),
        [
            (name, *["unknown" if cell is None else cell for cell in row.values()])
            for name, rows in found.items()
            for row in rows
        ],
    )
    note(
        f"replication lag of {', '.join(others)} behind {active.name}; run 'finality verify --against {others[0]}' to "
        "compare the data"
    )


app.command()(status)


@app.command()
def voters(
    ctx: typer.Context,
    names: Annotated[list[str], typer.Argument(help="The site's complete new list of voters.")],
    site: Name = "",
    quorum: Annotated[int, typer.Option(help="Number of voters that must agree. Default: a majority.")] = 0,
    wait: Wait = 30,
    blind: Blind = False,
) -> None:
    """Change a site's voters. Start new voters before this command, and stop old ones after it.

    Example: finality site voters r1 r2 r4
    """
    handle = chosen_site(ctx, site)
    site = handle.name
    needed = quorum or len(names) // 2 + 1
    if len(set(names)) != len(names) or not len(names) // 2 < needed <= len(names):
        raise UsageError(
            f"a quorum of {needed} is not a valid majority of {', '.join(names)}; check --quorum, and list each voter "
            "once"
        )
    tip = tips_of(handle)[0]
    if tip.voters_of(site) is None:
        raise UsageError(
            f"site {site!r} is not part of the installation; use one of {', '.join(row.site for row in tip.sites)}"
        )
    if tip.active == handle.home and not blind:
        ready = _living(handle, tuple(names))
        if len(ready) < needed:
            silent = ", ".join(name for name in names if name not in ready)
            raise Failed(
                f"certification would stop, because these voters are not running: {silent}; start them, or use --blind"
            )
    row = Voters(needed, site, tuple(names), _keys_of(handle, tip.voters_of(site), names))
    sites = tuple([row if known.site == site else known for known in tip.sites])
    _command(handle, CommandRecord(epoch=0, number=0, op="voters", sites=sites), wait)


@app.command()
def fold(
    ctx: typer.Context,
    version: Annotated[int, typer.Argument(help="The new fold version, which must be the newest.")] = FOLD_VERSION,
    site: Name = "",
    wait: Wait = 30,
    blind: Blind = False,
) -> None:
    """Switch to the newest fold version now, instead of waiting for the automatic switch. You cannot switch back.

    Every voter at every site must be running, and every process must have a release that supports the version. Use
    --blind if a voter is lost.

    Example: finality site fold --blind
    """
    handle = chosen_site(ctx, site)
    tip = tips_of(handle)[0]
    if version <= tip.fold:  # Setup scripts ask for the version that was the newest when they were written.
        typer.echo(f"nothing was changed, because fold version {tip.fold} is already in effect")
        return
    if version != FOLD_VERSION:
        raise UsageError(f"this release switches only to fold version {FOLD_VERSION}, not {version}; omit the version")
    if not blind and (obstacles := readiness_of(handle, tip.sites, time.time_ns() // 10**6).obstacles):
        reasons = "; ".join(row.text for row in obstacles)
        raise Failed(f"{reasons}; start or upgrade each process, or use --blind if a voter is lost")
    _command(handle, CommandRecord(epoch=0, number=0, op="fold", fold=version), wait)


def _keys_of(handle: OpenSite, rule: Voters | None, names: list[str]) -> tuple[str, ...]:
    """Return the public keys of the new voters, or () if votes are not signed. Configured keys override known ones."""
    given = handle.context.site(handle.name).keys
    if rule is None or not (rule.keys or given):
        return ()
    known = dict(zip(rule.voters, rule.keys, strict=False)) | given
    missing = [name for name in names if name not in known]
    if missing:
        raise UsageError(
            f"votes are signed at this site; add the public key of {', '.join(missing)} to sites.{handle.name}.keys"
        )
    return tuple([known[name] for name in names])


def _living(site: OpenSite, names: tuple[str, ...]) -> set[str]:
    """Return the voters that are running. Raises `DependencyError` if Redis is unreachable."""
    troubles: list[str] = []
    views, lives = rows_of(site, names, troubles)
    if not views:
        raise DependencyError(f"{troubles[0]}; use --blind to skip this check")
    return lives


def _command(site: OpenSite, command: CommandRecord, wait: float) -> None:
    done = give_command(site, lambda epoch, number: replace(command, epoch=epoch, number=number))
    total = site.genesis.partitions
    folded = len(await_command(site, done.place, wait))
    note(f"{command.op}: command {done.place[1]}, processed by {folded} of {counted(total, 'partition')}")
    if wait and folded < total:
        raise Failed(
            f"{counted(total - folded, 'partition')} did not process the command within {wait:g} s; see 'finality "
            "site status'"
        )
