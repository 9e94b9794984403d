"""`finality dead-letters`: list, inspect and replay the records that could not be processed."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Annotated

import typer

from finality.api.declarations import dead_letters as operations
from finality.cli.output import AsJson, plain, show_json, show_table
from finality.cli.target import Target, with_target
from finality.core.errors import DependencyError, Failed
from finality.core.plurals import counted
from finality.formats.private_files import private
from finality.runtime.stderr_messages import note

app = typer.Typer(no_args_is_help=True, help="List, inspect and replay records that could not be processed.")
_SHOWN = 2_000

_Code = Annotated[str, typer.Option(help="Only this error code, such as BAD_ROW.")]
_Topic = Annotated[str, typer.Option(help="Only records from this source topic or source.")]


@app.command("list")
@with_target()
def list_letters(
    target: Target,
    code: _Code = "",
    topic: _Topic = "",
    limit: Annotated[int, typer.Option(help="Maximum number to show; 0 = all.", min=0)] = 50,
    json: AsJson = False,
) -> None:
    """List dead letters with their error code, position and source.

    Dead letters appear only while a projector is running.

    Example: finality dead-letters list --code BAD_ROW
    """
    found = target.run(operations.list_dead_letters, code, topic, limit)
    if json:
        show_json({"letters": list(map(_document, found.letters)), "total": found.total})
        return
    rows = [
        (row["place"], row["code"], row["job"] or row["origin"], row["detail"], row["published"], row["length"])
        for row in found.letters
    ]
    show_table(("place", "cause", "job or source", "what is wrong", "published", "bytes"), rows)
    if len(rows) < found.total:
        typer.echo(f"{len(rows)} of {found.total}; --limit 0 shows all")


@app.command()
@with_target()
def show(
    target: Target,
    place: Annotated[str, typer.Argument(help="PARTITION:INDEX, as shown by 'dead-letters list'.")],
    save: Annotated[Path | None, typer.Option(help="Write the raw bytes to this file.")] = None,
    json: AsJson = False,
) -> None:
    """Show a dead letter's error, its raw bytes and how to fix it.

    Example: finality dead-letters show 2:1043 --save record.bin
    """
    letter = target.run(operations.show_dead_letter, place)
    value = base64.b64decode(letter["value"])
    if save is not None:
        try:
            with open(save, "wb", opener=private) as file:
                file.write(value)
        except OSError as error:
            raise DependencyError(f"{save} cannot be written: {error.strerror}") from None
        note(f"{counted(len(value), 'byte')} written to {save}")
    if json:
        show_json(_document(letter))
        return
    typer.echo(f"{letter['place']}  {letter['code']}, {letter['job'] or 'job unknown'}")
    typer.echo(f"  from {letter['origin']}, published {letter['published']}, {counted(len(value), 'byte')}")
    if letter["detail"] not in ("", letter["remedy"]):
        typer.echo(plain(f"  {letter['detail']}"))
    for line in (letter["remedy"], *letter["commands"]):
        typer.echo(f"  {line}")
    text = value[:_SHOWN].decode("utf-8", "backslashreplace")
    typer.echo("\n".join(plain(line) for line in text.splitlines()))
    if len(value) > _SHOWN:
        typer.echo(f"… {counted(len(value) - _SHOWN, 'more byte')}; use --save FILE to get the whole record")


@app.command()
@with_target()
def replay(
    target: Target,
    places: Annotated[list[str] | None, typer.Argument(help="PARTITION:INDEX of each dead letter.")] = None,
    code: _Code = "",
    topic: _Topic = "",
    every: Annotated[bool, typer.Option("--all", help="All dead letters.")] = False,
    to: Annotated[
        str, typer.Option(help="Source or source topic to send them to. Default: their original topic.")
    ] = "",
    source: Annotated[str, typer.Option(help="Parse the records as this source, regardless of their topic.")] = "",
    again: Annotated[bool, typer.Option("--again", help="Include records that were already replayed.")] = False,
    json: AsJson = False,
) -> None:
    """Send the raw records of dead letters again, after you have fixed the cause.

    Records of an existing topic are mapped with its current Source, and only their events are sent.

    Example: finality dead-letters replay --code BAD_COLUMNS --to google-borg
    """
    done = target.run(operations.replay_dead_letters, tuple(places or ()), code, topic, every, to, source, again)
    if json:
        show_json({"records": done})
    else:
        rows = [(", ".join(row["letters"]), row["topic"] or "-", row["why"] or "sent again") for row in done]
        show_table(("letters", "topic", "what was done"), rows)
    if done and all(row["why"] for row in done):
        raise Failed(f"no record was replayed ({len(done)} selected): {done[0]['why']}")


def _document(letter: operations.ListedDeadLetter) -> dict[str, object]:
    """Return a dead letter for JSON output, without the fields that only serve a display."""
    return {name: value for name, value in letter.items() if name not in ("origin", "commands", "correction")}
