"""Writes renames to the control topic, and keeps their copies in the notes topic equal to it.

The fold applies the command. All other services read the note.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from finality.core.job_key import key_part
from finality.core.log.commands import CommandRecord
from finality.core.series_aliases import RENAMES, Rename
from finality.features.series.editor import Editor
from finality.features.series.records import series_id
from finality.features.series.settings_lookup import Registry
from finality.index.read_index import IndexReader
from finality.site.active_site import give_command
from finality.site.audit.actor import acting_as
from finality.site.await_command import await_command
from finality.site.contract_commands import logged_renames
from finality.site.open_site import OpenSite

_WRITER_MS = 30_000  # The sender of a command writes its note within this time, unless that has failed.
_LOOK_S = 0.01  # for one look at the certified logs


def rename_command(tenant: str, name: str, new_name: str) -> CommandRecord:
    """Return the command that gives a series a new name, or that frees `name` if `new_name` is empty."""
    return CommandRecord(0, 0, "rename", tenant=key_part(tenant), name=name, job=new_name)


def follow_log(site: OpenSite, jobs: IndexReader, registry: Registry) -> Iterator[None]:
    """Send a command for each rename that only a note has, and correct each note that differs from its command."""
    now_ns = registry.now_ns()
    notes = {(one.tenant, one.name): one for one in RENAMES.all(registry.notes, now_ns).values()}
    steps = registry.aliases.steps
    if (commands := logged_renames(site)) is None:  # They are read last, so they are at least as new as the notes.
        return
    for place in sorted(steps.keys() - commands.keys()):
        with acting_as("finality validator"):
            _send(site, rename_command(*place, steps[place]))
        yield
    for (tenant, name), given in commands.items():
        command = given.command
        note = notes.get((tenant, name))
        if command.job != (note.new_name if note else "") and given.at + _WRITER_MS < now_ns // 10**6:
            new = Rename(tenant, name, command.job, given.at, is_copied=False, is_logged=True) if command.job else None
            with acting_as("finality validator"):
                Editor(registry, jobs, "the log has this change").store_rename(tenant, name, new)
        elif note is not None and command.job and not note.is_logged:
            if len(await_command(site, (command.epoch, command.number), _LOOK_S)) == site.genesis.partitions:
                RENAMES.put(registry.notes, series_id(tenant, name), replace(note, is_logged=True), now_ns)
            yield


def _send(site: OpenSite, command: CommandRecord) -> None:
    give_command(site, lambda epoch, number: replace(command, epoch=epoch, number=number))
