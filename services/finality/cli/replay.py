"""`finality replay`: send recorded events to a source topic, as their producers would have."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from finality.cli.output import AsJson, show_json
from finality.cli.progress import Bar
from finality.cli.site_option import chosen_site
from finality.cli.sources import source_names
from finality.core.plurals import counted
from finality.runtime.stderr_messages import note
from finality.site.replay import send_files

__all__ = ["replay", "send_files"]


def replay(
    ctx: typer.Context,
    files: Annotated[list[Path], typer.Argument(help="Files in the source's format, plain or .gz.")],
    source: Annotated[
        str, typer.Option(help="Name of the source; see 'finality sources list'.", autocompletion=source_names)
    ],
    site: Annotated[str, typer.Option(help="Site to use. Default: the active site.")] = "",
    rate: Annotated[float, typer.Option(help="Records per second; 0 = no limit.")] = 0,
    as_json: AsJson = False,
    history: Annotated[bool, typer.Option("--history", help="Import the runs without alerts or actions.")] = False,
) -> None:
    """Send recorded events to a source topic.

    Example: finality replay --source google-borg job-events.csv.gz --rate 5000
    """
    sent = 0
    with Bar(f"sending to {source}") as bar:
        for sent in send_files(chosen_site(ctx, site), source, files, rate, history):
            bar.show(sent, counted(sent, "record", grouped=True))
    if as_json:
        show_json({"source": source, "sent": sent})
    else:
        note(f"{counted(sent, 'record')} sent to {source}")
