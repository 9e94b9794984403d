"""`finality site fork`: list the records that a failover left unreplicated at the previously active site."""

from __future__ import annotations

import base64
import json as json_format
from contextlib import ExitStack
from pathlib import Path
from typing import Annotated, Any, TextIO

import typer

from finality.cli.context import context_of
from finality.cli.output import AsJson, plain, show_json, show_table
from finality.core.errors import DependencyError, Failed
from finality.core.plurals import counted
from finality.core.records import Record
from finality.formats.private_files import private
from finality.runtime.stderr_messages import note
from finality.site.fork import Orphan, fork_of
from finality.site.fork.report import ProgressLines, open_records
from finality.site.fork.unreplicated_commands import describe_command

_SHOWN = 20
_Commands = dict[tuple[int, int], bytes]  # by partition and offset


def fork(
    ctx: typer.Context,
    epoch: Annotated[int, typer.Option(help="Epoch that the takeover started; 0 = the latest.", min=0)] = 0,
    save: Annotated[
        Path | None, typer.Option(help="Write the records that only the old site has to this file.")
    ] = None,
    json: AsJson = False,
) -> None:
    """List the records that were not replicated before a takeover, and whether they were recovered.

    Changes nothing. Exits with 1 if some are not recovered yet, and 3 if the old site is unreachable or has lost
    its topics, in which case only the shared history is shown.

    Example: finality site fork
    """
    context = context_of(ctx)
    commands: _Commands = {}
    with ExitStack() as open_ones:
        file = None if save is None else open_ones.enter_context(_open(save))

        def keep(orphan: Orphan, record: Record) -> None:
            if orphan.kind == "command":
                commands[orphan.partition, orphan.offset] = orphan.value
            if file is not None:
                file.write(_line_of(record))

        report, trouble = fork_of(context, epoch, keep, ProgressLines(note), in_order=file is not None)
    if json:
        show_json(report)
    else:
        _show(report)
        _show_commands(_open_commands(report, commands))
    if trouble:
        raise DependencyError(f"cannot determine which records exist only at {report['from']['site']}: {trouble}")
    if save is not None:
        saved = counted(sum(report["sums"]["fates"].values()), "record")
        note(f"{saved} written to {save}, one JSON document per line, with the bytes in base64")
    _judge(report, len(_open_commands(report, commands)))


def _open_commands(report: dict[str, Any], commands: _Commands) -> list[bytes]:
    """Return each command that is still to be repeated once, although every partition has a copy of it."""
    rows = [row for row in report["orphans"] if row["fate"] == "OPEN" and row["kind"] == "command"]
    return list(dict.fromkeys(commands[row["partition"], row["offset"]] for row in rows))


def _show_commands(commands: list[bytes]) -> None:
    if commands:
        show_table(("command to repeat",), [(describe_command(value),) for value in commands])


def _judge(report: dict[str, Any], commands: int) -> None:
    """Raise `Failed` if records or commands are still to be recovered."""
    old = report["from"]["site"]
    new = report["to"]["site"]
    records, _ = open_records(report)
    unread = report["sums"]["unread"]
    missing = []
    if records:
        missing.append(f"{counted(records, 'record')} that {old} had ingested")
    if unread:
        missing.append(f"{counted(unread, 'unread record')} from the source topics of {old}")
    if missing:
        raise Failed(
            f"{new} is missing {', and '.join(missing)}; wait until ingest has recovered them, or if you start "
            f"services by hand, run 'finality run ingest --from {old} --site {new}'"
        )
    if commands:
        raise Failed(f"{counted(commands, 'command')} reached only {old}; repeat at {new} those that still apply")
    note("nothing is left to recover" if report["fork"] else "no fork: both sites have the same history")


def _open(path: Path) -> TextIO:
    try:
        return open(path, "w", encoding="utf-8", opener=private)
    except OSError as error:
        raise DependencyError(f"{path} cannot be written: {error.strerror}") from None


def _line_of(record: Record) -> str:
    def text(content: bytes | None) -> str | None:
        return None if content is None else base64.b64encode(content).decode()

    row = {
        "partition": record.partition,
        "offset": record.offset,
        "key": text(record.key),
        "headers": [[name, text(content)] for name, content in record.headers],
        "value": text(record.value),
    }
    return json_format.dumps(row) + "\n"


def _show(report: dict[str, Any]) -> None:
    """Print the report as text."""
    old = report["from"]["site"]
    new = report["to"]["site"]
    fenced = f" ({old}: {plain(report['ordered']['fenced'])})" if report["ordered"]["fenced"] else ""
    typer.echo(
        f"epoch {report['epoch']}: {new} took over from {old} at {report['ordered']['at']}, {report['kind']}{fenced}"
    )
    typer.echo("both sites are identical up to")
    beyond = [
        row["beyond"] or dict.fromkeys(("old_records", "old_entries", "new_entries"), "?")
        for row in report["partitions"]
    ]
    rows = [
        (
            row["partition"],
            row["position"],
            "?" if row["copied"] is None else row["copied"],
            row["index"],
            *more.values(),
        )
        for row, more in zip(report["partitions"], beyond, strict=True)
    ]
    columns = ("partition", "position", f"offset at {old}", "index")
    show_table((*columns, f"records only {old}", f"entries only {old}", f"entries only {new}"), rows)
    if not report["complete"]:
        typer.echo(f"not replicated: unknown, because {old} is unreachable")
        return
    point = report["recovery_point"]
    fates = report["sums"]["fates"]
    if any(fates.values()):
        counts = ", ".join(f"{count} {fate}" for fate, count in fates.items() if count)
        span = "an unknown time span" if point["ms"] is None else f"the last {point['ms']} ms"
        typer.echo(f"not replicated: {counted(point['records'], 'source record')} from {span}; {counts}")
    listed = [row for row in report["orphans"] if row["fate"] != "TICK"]
    listed.sort(key=lambda row: row["fate"] != "OPEN")
    if listed:
        show_table(("place", "kind", "job", "source", "fate"), [_orphan_row(row) for row in listed[:_SHOWN]])
    if len(listed) > _SHOWN:
        typer.echo(f"showing the first {_SHOWN}; use --json for more, or --save for all")
    told = [row for row in report["outcomes"] if row["verdict"] != "same"]
    if told:
        cells = [(row["job"], row["outcome"], row["now"] or "open") for row in told[:_SHOWN]]
        show_table(("job", f"outcome at {old}", f"now at {new}"), cells)
    if len(told) > _SHOWN:
        typer.echo(f"showing the first {_SHOWN}; use --json for more")
    if report["unread"]:
        places = [(row["topic"], row["partition"], row["first"], row["last"]) for row in report["unread"]]
        show_table(("unread source", "partition", "first offset", "last offset"), places)


def _orphan_row(row: dict[str, Any]) -> tuple[object, ...]:
    source = row["source"]
    place = "-" if source is None else f"{source['topic']} {source['partition']}@{source['offset']}"
    where = f" at {row['position']}" if row["position"] else ""
    command = f" {row['command'][0]}.{row['command'][1]}" if row["command"] else ""
    return f"{row['partition']}@{row['offset']}", row["kind"], row["job"] or "-", place, row["fate"] + where + command
