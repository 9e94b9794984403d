"""`finality backup` and `finality restore`: an archive of a local site, together with its configuration file."""

from __future__ import annotations

import os
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Annotated

import typer
from msgspec.structs import replace

from finality.cli.archive import restore_from, update_archive
from finality.cli.context import context_of
from finality.cli.output import note, plain
from finality.cli.stack import DIRECTORY, ended_by_signals
from finality.clock import rfc3339
from finality.core.errors import DependencyError, UsageError
from finality.features.archive.check import describe_stream
from finality.features.archive.settings_copy import (
    archive_output_default,
    archive_settings,
    archived_output_default,
    archived_settings,
)
from finality.features.archive.store import FolderStore
from finality.settings import (
    CONFIG_VARIABLE,
    LOCAL_OUTPUT,
    LOCAL_SITE,
    Context,
    load_context,
    local_context,
    local_server_of,
)
from finality.settings.flattened import files_of
from finality.settings.local_server import LocalServer, await_reload, running_server
from finality.settings.local_toml_file import FOLDER_FILE


def backup(
    ctx: typer.Context, folder: Annotated[Path, typer.Argument(help="Folder of the backup, on another disk.")]
) -> None:
    """Back up the site that 'finality serve --local' runs in this folder, with its configuration file.

    The site keeps running. A later backup to the same folder adds only what is new.

    Example: finality backup /mnt/backup/finality
    """
    server, context = _running_site(ctx)
    store = FolderStore(folder)
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        settings = Path(server.config).read_bytes() if server.config else b""
    except OSError as error:
        raise DependencyError(f"{error.filename}: {error.strerror}; check the path and its permissions") from None
    os.umask(0o077)  # The backup holds the events of all tenants, and the receivers' keys.
    writer = update_archive(context, store)
    if problem := server.problem or server.reload_error:
        note(plain(f"warning: {problem}; the backup leaves out this version of the file"))
    else:
        archive_settings(store, settings)
    archive_output_default(store, LOCAL_OUTPUT.is_dir())
    if writer.gaps:
        note("some reports expired since the last backup, so 'finality verify' cannot recompute their outcomes")
    _name_other_files(context, "the backup does not include these files, so keep a copy")


def restore(
    ctx: typer.Context,
    folder: Annotated[Path, typer.Argument(help="Folder that 'finality backup' has written.")],
    old_site_stopped: Annotated[
        bool, typer.Option("--old-site-stopped", help="Confirm that the old site will not run again, without a prompt.")
    ] = False,
) -> None:
    """Restore a backup into the current folder, for 'finality serve --local'.

    Actions stay paused afterwards. If the command is interrupted, run it again.

    Example: finality restore /mnt/backup/finality
    """
    from finality.components.serve.local_stack import DRAFT, NAME, local_stack
    from finality.features.archive.restore import last_active
    from finality.lab.stack import stop_stack
    from finality.lab.stack.stack_plan import SITES, replace_durably

    if (DIRECTORY / NAME).exists():
        raise UsageError(
            "this folder already holds a site; restore into an empty folder, or stop that site and move .finality away"
        )
    draft = DIRECTORY.with_name(DRAFT)
    store = FolderStore(folder)
    stream = last_active(store)[0]
    if stream.site != SITES[0]:
        raise UsageError(f"{folder} holds the site {stream.site!r}, which is not local; use 'finality archive restore'")
    newest = max(row["newest"] or 0 for row in describe_stream(store, stream)["partitions"])
    note(f"the backup ends at {rfc3339(newest * 10**6)}")
    if not old_site_stopped:
        _confirm_that_old_site_is_stopped()
    config = Path((ctx.obj or {}).get("config") or os.environ.get(CONFIG_VARIABLE) or FOLDER_FILE)
    _restore_settings(config, archived_settings(store))
    with ended_by_signals("stopped; run the command again"), ExitStack() as running:
        stop_stack(draft / NAME, delete=True)
        stack, _ = running.enter_context(local_stack(draft, note))
        if archived_output_default(store):
            LOCAL_OUTPUT.mkdir(0o700, parents=True, exist_ok=True)
        context = local_context(str(config), stack.context_path.read_text("utf-8"))
        restore_from(context, store)
    DIRECTORY.mkdir(exist_ok=True)
    replace_durably(draft / NAME, DIRECTORY / NAME)
    shutil.rmtree(draft)
    _name_other_files(context, "copy these files from the old machine")
    if location := context.run_output.location:
        note(plain(f"the site keeps the output of new runs in {location}; a backup lacks the output of earlier runs"))
    note("restored; start the site with 'finality serve --local', or with its systemd unit")
    note("its API requires a token, and its actions are paused until you run 'finality actions resume'")


def _running_site(ctx: typer.Context) -> tuple[LocalServer, Context]:
    """Return the local server and its settings. A mistake in the configuration file must not stop the backups."""
    if (server := running_server()) is not None:
        await_reload(server.config)  # The server may still reject a file that it has read.
    try:
        if (server := local_server_of((ctx.obj or {}).get("config"))) is not None:
            return server, context_of(ctx)
    except UsageError as error:
        if (server := running_server()) is None:
            raise
        return replace(server, problem=str(error)), load_context(str(LOCAL_SITE))
    raise UsageError(
        "'finality serve --local' is not running in this folder as this user; run the command where it is, or use "
        "'finality archive write' for a site with its own Kafka"
    )


def _confirm_that_old_site_is_stopped() -> None:
    reason = "two copies of a site would both notify and rerun jobs, and record different histories"
    if not sys.stdin.isatty():
        raise UsageError(f"stop the old site for good, and add --old-site-stopped; {reason}")
    note(reason)
    typer.confirm("Is the old site stopped, and will it stay so?", abort=True, err=True)


def _restore_settings(path: Path, content: bytes) -> None:
    """Write the archived configuration file, unless the user has already put settings there."""
    try:
        present = path.read_bytes() if path.exists() else b""
        if present.strip() and present != content:
            note(plain(f"keeping {path}, which differs from the newest file in the backup's folder 'settings'"))
            return
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
            os.fchmod(file.fileno(), 0o600)
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        note(plain(f"wrote the settings to {path}"))
    except OSError as error:
        raise UsageError(f"{path} cannot be written: {error.strerror}; create it as a file of this user") from None


def _name_other_files(context: Context, advice: str) -> None:
    """List the files that the settings name, such as keys and action files."""
    if files := sorted({str(file) for file in files_of(context).values()}):
        note(plain(f"{advice}: {', '.join(files)}"))
