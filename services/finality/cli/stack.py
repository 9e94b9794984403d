"""`finality stack`: manage the local stack. Progress goes to standard error, and results to standard output."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Annotated, Any

import typer

from finality.cli.output import show_json, show_table
from finality.core.errors import Failed, UsageError
from finality.core.plurals import counted
from finality.runtime.stderr_messages import note

DIRECTORY = Path(".finality/stack")
FOLLOW_S = 0.2

app = typer.Typer(no_args_is_help=True, help="Run local Kafka clusters and Redis for development. Needs only Python.")

Name = Annotated[str, typer.Option(help="Name of the stack. Several stacks can run side by side.")]


@app.command()
def up(
    name: Name = "default",
    brokers: Annotated[int, typer.Option(help="Number of brokers at the primary site: 1 or 3.")] = 1,
    dr_brokers: Annotated[int, typer.Option(help="Number of brokers at the DR site: 1 or 3.")] = 1,
    voters: Annotated[int, typer.Option(help="Number of voters at each site, named r1, r2 and so on.")] = 1,
    port: Annotated[int | None, typer.Option(help="First port of the range to use. Default: any free ports.")] = None,
    redis: Annotated[str, typer.Option(help="redis:// URL of an existing server. Default: start one.")] = "",
    timeout: Annotated[float, typer.Option(help="Seconds to wait for all servers to start.")] = 180.0,
) -> None:
    """Start the stack, wait until it is ready, and make it the current configuration.

    Servers that are already running are left alone.

    Example: finality stack up --brokers 3
    """
    from finality.lab.stack import Stack

    began = time.monotonic()
    with ended_by_signals():
        stack = Stack.start(
            DIRECTORY,
            name,
            brokers=brokers,
            dr_brokers=dr_brokers,
            voters=voters,
            port=port,
            redis_url=redis,
            deadline_s=timeout,
            progress=note,
        )
    note(f"up in {time.monotonic() - began:.1f} s; configuration: {DIRECTORY / 'current.toml'}")
    for site in stack.plan.clusters:
        typer.echo(f"{site:8} kafka {stack.cluster(site).advertised}  redis {stack.redis_urls[site]}")


@app.command()
def status(
    name: Name = "default",
    as_json: Annotated[bool, typer.Option("--json", help="Print one JSON document.")] = False,
) -> None:
    """Show each server's address and health. Exits with 1 if a server is not ready.

    Example: finality stack status
    """
    from finality.lab.stack.status import survey

    rows = survey(_home(name))
    if as_json:
        show_json({"name": name, "processes": [row.document() for row in rows]})
    else:
        show_table(
            ("process", "state", "pid", "port", "MB", "log"),
            [(row.name, row.state, row.pid or "-", row.port, row.megabytes, row.log) for row in rows],
        )
    missing = [row.name for row in rows if row.state != "ready"]
    if missing:
        raise Failed(
            f"not ready: {', '.join(missing)}; run 'finality stack up --name {name}' to start the missing servers"
        )


@app.command()
def logs(
    process: Annotated[
        str | None, typer.Argument(help="Process name, such as primary-1 or redis. Default: all.")
    ] = None,
    name: Name = "default",
    lines: Annotated[int, typer.Option("--lines", "-n", help="Number of lines to show from each log.")] = 20,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Keep printing new lines until Ctrl-C.")] = False,
) -> None:
    """Show the end of the servers' logs, even after a failed start.

    Example: finality stack logs primary-1 --follow
    """
    files = sorted((_home(name, planned=False) / "logs").glob("*.log"))
    chosen = [file for file in files if process in (None, file.stem)]
    if not chosen:
        known = ", ".join(file.stem for file in files) or "none"
        raise UsageError(f"no log for {process or 'any process'} in stack {name!r}; available logs: {known}")
    places: dict[Path, int] = {}
    for file in chosen:
        content = file.read_bytes()
        places[file] = len(content)
        typer.echo(f"==> {file} <==")
        typer.echo("\n".join(content.decode(errors="replace").splitlines()[-lines:] if lines > 0 else []))
    if follow:
        _follow(places, typer.echo)


@app.command()
def down(
    name: Name = "default",
    delete: Annotated[bool, typer.Option("--delete", help="Also delete the stack's data and logs.")] = False,
) -> None:
    """Stop all servers of the stack. The data is kept unless you use --delete.

    Example: finality stack down --delete
    """
    from finality.lab.stack import stop_stack

    home = DIRECTORY / name
    if not home.is_dir():
        note(f"no stack {name!r} in {DIRECTORY}: nothing to stop")
        return
    if delete and (DIRECTORY / f"{name}.serve.lock").exists():
        raise UsageError(
            f"stack {name!r} holds the site of 'finality serve --local', with all its runs and contracts; to remove "
            f"that site, stop it and delete the folder {DIRECTORY.parent} yourself"
        )
    count = stop_stack(home, delete)
    note(
        f"stack {name!r}: {counted(count, 'process', 'processes')} stopped"
        + ("; its folder was deleted" if delete else "")
    )


def _home(name: str, planned: bool = True) -> Path:
    home = DIRECTORY / name
    if not home.is_dir() or (planned and not (home / "stack.json").exists()):
        raise UsageError(f"no stack {name!r} in {DIRECTORY}: start it with 'finality stack up --name {name}'")
    return home


def _follow(places: dict[Path, int], out: Callable[[str], Any]) -> None:
    last: Path | None = None
    while True:
        for file, place in places.items():
            if file.exists() and file.stat().st_size > place:
                with file.open("rb") as handle:
                    handle.seek(place)
                    fresh = handle.read()
                places[file] = place + len(fresh)
                if file is not last:
                    out(f"==> {file} <==")
                    last = file
                out(fresh.decode(errors="replace").rstrip("\n"))
        time.sleep(FOLLOW_S)


@contextmanager
def ended_by_signals(line: str = "stopped; nothing of the stack was left running") -> Iterator[None]:
    """Treat SIGTERM and SIGHUP like Ctrl-C within the block, so that it stops what it has started.

    A second signal does not interrupt the cleanup. After SIGKILL, the stack's guard process cleans up instead. `line`
    is printed after an interruption.
    """

    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

    def end(number: int, frame: FrameType | None) -> None:
        for other in numbers:
            signal.signal(other, signal.SIG_IGN)
        raise KeyboardInterrupt

    before = {number: signal.signal(number, end) for number in numbers}
    try:
        yield
    except KeyboardInterrupt:
        note(line)
        raise
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
