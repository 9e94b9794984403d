"""`finality actions`: what orders do, a rehearsal of it, their record, and a pause for all of them."""

from __future__ import annotations

import getpass
import time
from pathlib import Path
from typing import Annotated

import typer

from finality.cli.context import context_of
from finality.cli.jobs import checked_key
from finality.cli.output import note, plain, show_json, show_table
from finality.clock import show_moment
from finality.core.errors import DependencyError, Failed, UsageError
from finality.core.names import Names
from finality.core.notes import note_key
from finality.executor.action import read_action
from finality.executor.http_client import Away
from finality.executor.memory import PAUSE, pause_of
from finality.executor.order import Order
from finality.executor.service import actions_of
from finality.executor.targets import Means, carry_out
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import SharedNotes
from finality.site.promises.orders import order_row, orders_in

__all__ = ["app"]

app = typer.Typer(no_args_is_help=True, help="Actions: what is done when a job misses its contract.")
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document.")]
_ACTIONS = "actions"


def _shared(ctx: typer.Context) -> SharedNotes:
    context = context_of(ctx)
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    found = SharedNotes(clusters, Names.of(context.namespace))
    for site, error in found.away.items():
        note(f"{site} could not be asked: {error}")
    return found


@app.command()
def check(
    files: Annotated[list[Path], typer.Argument(help="Action files.")],
) -> None:
    """Name every fault of action files; exit code 2 when there is any.

    Example: finality actions check rerun.yaml
    """
    is_sound = True
    for file in files:
        try:
            text = file.read_text("utf-8-sig")
        except (OSError, UnicodeDecodeError) as error:
            raise UsageError(f"{file} cannot be read: {getattr(error, 'strerror', None) or error}") from None
        action, faults = read_action(text, str(file))
        is_sound = is_sound and action is not None
        for fault in faults:
            typer.echo(fault.render()[:300])
        if action is not None:
            typer.echo(f"{file}: {action.metadata.name} of tenant {action.metadata.tenant}")
    if not is_sound:
        raise typer.Exit(2)


@app.command("try")
def try_out(
    ctx: typer.Context,
    action: Annotated[str, typer.Argument(help="Its name.")],
    job: Annotated[str, typer.Option(help="Key of a job; it need not exist.")],
    as_json: AsJson = False,
) -> None:
    """Say what an action would do for a job. Nothing is changed: requests that only ask are sent, others are shown.

    Example: finality actions try rerun-step --job acme/canonical/prod/nightly/7
    """
    context = context_of(ctx)
    order = Order(action, 1, ("", ""), str(10**12), "0" * 32, checked_key(job), str(time.time_ns()))
    known = actions_of(context)
    if (order.tenant, action) not in known:
        names = ", ".join(sorted(name for tenant, name in known if tenant == order.tenant)) or "none"
        raise UsageError(f"tenant {order.tenant} has no action {action!r}; there are: {names}")
    chosen = known[order.tenant, action]
    try:
        result = carry_out(chosen, Means(context.actions, chosen.spec, order, is_rehearsal=True))
    except Away as away:
        raise DependencyError(f"the target of {action} is away ({away}): check its url, or try later") from None
    if as_json:
        show_json({"ok": result.ok, "request": result.request, "answer": result.answer})
    else:
        typer.echo(plain(result.request or "nothing"))
    if not result.ok:
        raise Failed(result.answer)


@app.command("list")
def list_orders(
    ctx: typer.Context,
    job: Annotated[str, typer.Option(help="Key of a job; default all.")] = "",
    limit: Annotated[int, typer.Option(help="So many at most, the newest.", min=1)] = 50,
    as_json: AsJson = False,
) -> None:
    """Orders of the last 30 days: what was sent, and what came back.

    Example: finality actions list --limit 20
    """
    shared = _shared(ctx)
    found = list(orders_in(shared.notes, time.time_ns(), job).items())[:limit]
    pause = pause_of(shared.notes, time.time_ns())
    if as_json:
        show_json({"paused": pause is not None, "orders": [order_row(ident, done) for ident, done in found]})
        return
    cells = [
        (show_moment(done.begun * 10**6), done.action, done.state, done.job, done.answer[:60]) for _, done in found
    ]
    show_table(("begun", "action", "state", "job", "answer"), cells)
    if pause is not None:
        note(f"all actions rest: {pause.owner}, {pause.reason}")


@app.command()
def pause(
    ctx: typer.Context,
    reason: Annotated[str, typer.Option(help="Why, for those who wonder.")],
    owner: Annotated[str, typer.Option(help="Who wants it; default who is logged in.")] = "",
) -> None:
    """Let all actions rest, of every site, within seconds. Orders wait, and expire as they would anyway.

    Example: finality actions pause --reason 'the cluster moves'
    """
    shared, now = _shared(ctx), time.time_ns()
    says = {"owner": owner or getpass.getuser(), "reason": reason, "since": now // 10**6}
    shared.notes.say(note_key(PAUSE, _ACTIONS), says, now)
    shared.write()
    note("all actions rest until: finality actions resume")


@app.command()
def resume(ctx: typer.Context) -> None:
    """Let them go on.

    Example: finality actions resume
    """
    shared, now = _shared(ctx), time.time_ns()
    if pause_of(shared.notes, now) is None:
        note("no pause is on")
        return
    shared.notes.say(note_key(PAUSE, _ACTIONS), None, now)
    shared.write()
    note("actions go on")
