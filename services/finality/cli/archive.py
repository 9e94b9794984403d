"""`finality archive`: keep the input, the certified log and snapshots outside Kafka, and restore a site from them."""

from __future__ import annotations

from typing import Annotated, Any

import typer

from finality.cli.archive_option import LOCATION_HELP, archive_options, report_versions
from finality.cli.context import context_of
from finality.cli.output import AsJson, note, show_json, show_table
from finality.cli.progress import Bar
from finality.cli.run import Service, run
from finality.clock import rfc3339
from finality.core.errors import Failed
from finality.core.notes import Notes
from finality.core.plurals import counted
from finality.features.archive.check import describe_stream, require_streams
from finality.features.archive.restore import restore_site
from finality.features.archive.store import Store, open_store
from finality.features.archive.writer import ArchiveWriter
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context

app = typer.Typer(
    no_args_is_help=True,
    help=(
        "Keep the input, the certified log and state snapshots in a folder or bucket.\n\nExample: finality archive "
        "write --once"
    ),
)
Location = Annotated[str, typer.Option(help=LOCATION_HELP)]


@app.command()
def write(
    ctx: typer.Context,
    once: Annotated[bool, typer.Option("--once", help="Exit when the archive is up to date.")] = False,
) -> None:
    """Continuously copy the active site to the archive at archive.location, like `finality run archive`.

    With --once, exits with 1 if retention deleted records before they could be archived.

    Example: finality archive write --once
    """
    context = context_of(ctx)
    if not once:
        run(ctx, Service("archive"), next(iter(context.sites)))
        return
    writer = update_archive(context, open_store(archive_options(ctx, "")))
    if writer.gaps:
        raise Failed(f"the archive has {counted(writer.gaps, 'new gap')}; write to it more often, or raise retention")


@app.command()
def status(ctx: typer.Context, location: Location = "", json: AsJson = False) -> None:
    """List what an archive holds, its gaps, and its deleted or replaced files. This needs no Kafka.

    Example: finality archive status --location s3://audit/finality
    """
    store = open_store(archive_options(ctx, location))
    versions = report_versions(store)
    streams = [describe_stream(store, stream) for stream in require_streams(store)]
    if json:
        show_json({"location": store.location, "streams": streams, "versions": versions})
        return
    parts = [(stream["stream"], row) for stream in streams for row in stream["partitions"]]
    counts = ("partition", "input_records", "log_records", "snapshots")
    rows = [(name, *(row[count] for count in counts), _time(row["newest"]), len(row["gaps"])) for name, row in parts]
    show_table(("stream", "partition", "input records", "log records", "snapshots", "newest record", "gaps"), rows)
    for name, row in parts:
        for gap in row["gaps"]:
            lost = f"the offsets {gap['first']} to {gap['last']} of the {gap['topic']} topic"
            note(f"{name}, partition {row['partition']}: {lost} were found deleted at {_time(gap['found'])}")


@app.command()
def restore(
    ctx: typer.Context,
    location: Location = "",
    json: AsJson = False,
    accept_deleted: Annotated[
        bool, typer.Option("--accept-deleted", help="Restore what remains although files were deleted.")
    ] = False,
) -> None:
    """Restore the last active site from an archive into the empty Kafka cluster that is configured for it.

    The old site must be permanently gone. If the command is interrupted, run it again.

    Example: finality archive restore --location s3://audit/finality
    """
    from finality.api.access.tokens import TOKENS

    context = context_of(ctx)
    store = open_store(archive_options(ctx, location))
    versions = report_versions(store)
    if not accept_deleted:
        versions.require_intact(store.location)
    done, notes = restore_from(context, store)
    if json:
        show_json(done)
        return
    names = ("partition", "input_records", "log_records", "snapshot_index")
    rows = [[row[name] for name in names] for row in done["partitions"]]
    show_table(("partition", "input records", "log records", "snapshot at index"), rows)
    note(f"restored site {done['site']}; start its services with an empty Redis")
    note("its API requires a token, and its actions are paused until you run 'finality actions resume'")
    if not TOKENS.changes(notes):
        note("the archive has no tokens; create one with 'finality api token add'")


def update_archive(context: Context, store: Store) -> ArchiveWriter:
    """Bring an archive up to date while showing progress, and return the writer with its counts."""
    with Bar(f"archiving to {store.location}") as bar:
        writer = ArchiveWriter(context, store, SERVICE_LOG, lambda: bar.show(0, f"{writer.written:,} bytes"))
        sites = writer.write()
    note(f"archived {', '.join(sites)} to {store.location}: {writer.written:,} new bytes")
    return writer


def restore_from(context: Context, store: Store) -> tuple[dict[str, Any], Notes]:
    """Restore a site while showing progress, and return its summary and its notes."""
    from finality.components.stored_state import notes_to_restore

    with Bar(f"restoring from {store.location}") as bar:
        notes = notes_to_restore(store)
        done = restore_site(
            context, store, lambda count, total: bar.show(count, f"{count} of {total} partitions", total), notes
        )
    return done, notes


def _time(milliseconds: int | None) -> str:
    return "" if milliseconds is None else rfc3339(milliseconds * 10**6)
