"""`finality series monitor`: creates or changes the contract and the destinations of one series, in one step."""

from __future__ import annotations

import re
import shlex
import sys
from typing import Annotated, Any

import typer

from finality.api.declarations import monitors as operations
from finality.api.declarations.monitors import Monitor
from finality.cli.machine_zone import machine_zone
from finality.cli.output import AsJson, note, plain, show_json
from finality.cli.target import Target, with_target
from finality.core.errors import Failed, UsageError
from finality.settings import local_server_of

_METRIC = re.compile(r"\s*([^\s<>=!≤≥≠]+)\s*(?:=\s*(?=none))?(.*)", re.DOTALL)


@with_target()
def monitor(
    target: Target,
    name: Annotated[str, typer.Argument(help="Exact name of the series, such as the --name of 'finality exec'.")],
    *,
    cron: Annotated[str, typer.Option(help="When runs start, such as '0 3 * * *'. Default: from past runs.")] = "",
    every: Annotated[str, typer.Option(help="Instead of --cron, the longest time between two runs, such as 6h.")] = "",
    zone: Annotated[
        str, typer.Option(help="Time zone of the schedule. Default: this machine's with --cron, or else UTC.")
    ] = "",
    deadline: Annotated[
        str, typer.Option(help="By when a run must end, such as 2h. Default: from past runs or the schedule.")
    ] = "",
    grace: Annotated[
        str, typer.Option(help="How late a run may start, such as 10m. Default: usually 5m, and below the deadline.")
    ] = "",
    run_time: Annotated[str, typer.Option(help="The longest time that an attempt may run, such as 30m.")] = "",
    metric: Annotated[
        list[str] | None, typer.Option(help="A bound such as 'rows >= 10000', or rows=none to remove one. Repeatable.")
    ] = None,
    split_by: Annotated[
        str, typer.Option(help="Expect a run for each value of this label, such as host. Default: from past runs.")
    ] = "",
    after: Annotated[
        list[str] | None,
        typer.Option(help="A series that must have succeeded before a run starts. Repeatable; these replace all."),
    ] = None,
    after_within: Annotated[
        str, typer.Option(help="How long before the start that success may have been, such as 6h. Default: 1d.")
    ] = "",
    update: Annotated[
        bool, typer.Option("--update", help="Change the series' own contract. Omitted values stay as they are.")
    ] = False,
    notify: Annotated[
        list[str] | None,
        typer.Option(
            help="A Slack #channel or a mail address to add; with --update, these replace all. Repeatable. "
            "Default: the tenant's usual one; '' = none."
        ),
    ] = None,
    tenant: Annotated[str, typer.Option(help="Tenant of the series. Default: the only one that has it.")] = "",
    yes: Annotated[bool, typer.Option("--yes", help="Apply the proposal without asking.")] = False,
    as_json: AsJson = False,
) -> None:
    """Propose a contract and a destination for a series, and apply them once you agree.

    Bounds that past runs suggest are listed, and apply only if you choose them. A job that has never run needs --cron
    or --every. The value none removes --cron, --every, --after, --deadline, --run-time or --split-by. Without a
    terminal, only --yes applies the proposal. Exits with 1 if it was not applied.

    Example: finality series monitor backup --cron '0 3 * * *' --notify '#data-oncall'
    """
    notify = notify or None
    values: dict[str, Any] = {"cron": cron, "deadline": deadline, "grace": grace, "run_time": run_time}
    values |= {"metrics": _bounds(metric or []) or None, "split_by": split_by, "update": update}
    values |= {"every": every, "after_within": after_within}
    values["after"] = [one for one in after if one not in ("", "none")] if after else None
    try:
        if cron and not zone and not (update and _has_schedule(target, tenant, name)):
            zone = machine_zone()
        found = target.run(operations.propose_monitor, tenant, name, zone=zone, notify=notify, **values)
    except UsageError:
        _warn_of_unused_file(target)
        raise
    if not as_json:
        _show(found, update)
    for warning in found.warnings:
        note(plain(f"warning: {warning}"))
    if yes or _is_confirmed(found, is_default=not (update and found.warnings)):
        found = target.run(
            operations.apply_monitor,
            found.tenant,
            name,
            zone=zone,
            notify=notify if update else found.notify,
            version="" if yes else found.version,
            **values,
        )
    if as_json:
        show_json(found)
    if not found.is_applied:
        raise Failed("nothing was applied; repeat the command with --yes to apply this proposal")
    if update:
        note(plain(f"the monitor of {name} {'was changed' if found.changes else 'is unchanged'}"))
        return
    note(plain(f"{name} is now monitored by the contract {found.contract}"))
    if not found.has_run:
        note("it has not run yet; report its runs with 'finality exec --name NAME -- COMMAND', or connect its source")


def _bounds(texts: list[str]) -> dict[str, str]:
    bounds = {}
    for text in texts:
        match = _METRIC.fullmatch(text)
        if match is None or not match[2]:
            raise UsageError(f"--metric {text[:80]!r} needs a name and a bound; write it like 'rows >= 10000'")
        bounds[match[1]] = match[2]
    return bounds


def _has_schedule(target: Target, tenant: str, name: str) -> bool:
    """Whether the applied contract has a schedule, whose time zone a new cron line then keeps."""
    return bool(target.run(operations.propose_monitor, tenant, name, update=True).schedule)


def _offers(found: Monitor) -> list[str]:
    """Return the options that would add what the past runs suggest."""
    offers = [f"--metric {shlex.quote(f'{name} {bound}')}" for name, bound in found.offered_metrics.items()]
    if found.offered_run_time:
        offers.append(f"--run-time {found.offered_run_time}")
    if split := found.offered_split:
        offers.append(f"--split-by {split.label}  # {split.finding}")
    return offers


def _show(found: Monitor, is_update: bool) -> None:
    """Print a proposal. Only the contract's YAML goes to standard output, so that it can be saved as a file."""
    typer.echo(found.text, nl=False)
    offers = _offers(found)
    lines = [
        *([*found.notices, *found.blind_spots, *found.remarks] if is_update else []),  # New YAML has them as comments.
        found.history,
        *(f"  {miss.time[:16].replace('T', ' ')} UTC  {miss.what}" for miss in found.misses),
        f"The next run is due at {found.next_run[:16].replace('T', ' ')} UTC." if found.next_run else "",
        "" if found.audience in found.warnings else found.audience,
        "Past runs also suggest these options, which are off unless you add them:" if offers else "",
        *(f"  {offer}" for offer in offers),
    ]
    if is_update:
        lines += ["Changes:" if found.changes else "Nothing would change.", *(f"  {one}" for one in found.changes)]
    note("\n" + "\n".join(plain(line) for line in lines if line))


def _is_confirmed(found: Monitor, is_default: bool) -> bool:
    if not sys.stdin.isatty():
        return False
    return typer.confirm(plain(f"Monitor {found.series} like this?"), default=is_default, err=True)


def _warn_of_unused_file(target: Target) -> None:
    """Warn if the local server has ignored its configuration file, which can be why a destination was rejected."""
    server = local_server_of((target.ctx.obj or {}).get("config"))
    if server is not None and server.problem:
        note(plain(f"warning: {server.problem}"))
