"""Selects the commands to reissue in a new epoch after a forced failover. It does no I/O.

The lost site's control topic may be gone, so all configuration that is still in effect (contracts, voters, fold
version) is reissued. Partitions also process commands at their own pace, so some may have folded a final command that
others never saw. That cannot be undone, so the command is reissued to all of them. The fork report lists the commands
that never reached the new site.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec
from msgspec.structs import replace

from finality.core.log.commands import CommandRecord, decode_command

_Place = tuple[int, int]
LASTING = ("contract", "contract-delete", "voters", "fold", "namespace", "limit", "rename", "rollout", "rollout-end")


class _Metadata(msgspec.Struct):
    name: str = ""
    tenant: str = "default"


class _Named(msgspec.Struct):
    metadata: _Metadata


def to_give_again(
    saved: Sequence[CommandRecord], folded: Sequence[Mapping[_Place, bytes]], given: Sequence[bytes] = ()
) -> list[CommandRecord]:
    """Return the commands to reissue, in order and without an epoch or number.

    `saved` has the commands that recreate an earlier configuration. `folded` has, for each partition, the commands that
    it has processed since then (and possibly earlier), by (epoch, number). `given` has the commands that the new epoch
    already contains, which are not repeated.
    """
    known = [command for command in map(bare, given) if command is not None]
    last: dict[object, CommandRecord] = {matter_of(command): command for command in saved}
    everything = {place: value for rows in folded for place, value in rows.items()}
    for place in sorted(everything):
        command = bare(everything[place])
        if command is None or command.op in ("epoch", "rerun"):  # A repeated `rerun` could start the job twice.
            continue
        if command.op in LASTING or any(place not in rows for rows in folded):
            last.pop(matter_of(command), None)
            last[matter_of(command)] = command
    wanted = list(last.values())
    newer = {matter_of(command): command for command in known}
    return [command for command in wanted if not is_superseded(command, wanted, newer)]


def is_superseded(
    command: CommandRecord, wanted: Sequence[CommandRecord], newer: Mapping[object, CommandRecord]
) -> bool:
    """Return whether `command` must not be reissued after a failover, because the new epoch already has it or has a
    later change that it would undo.

    `wanted` lists all candidates for reissue. `newer` maps each subject (see `matter_of`) to the new epoch's last
    command about it, in the form that `bare` returns.
    """
    if command.op == "rollout" and (place := contract_named(command)) is not None:
        contract = newer.get(("contract", *place))
        if contract is not None and contract not in wanted:
            return True
    return matter_of(command) in newer


def bare(value: bytes) -> CommandRecord | None:
    """Decode a command, and clear its epoch, its number and its `if_version` condition, which it has already met."""
    command = decode_command(value)
    return None if command is None else replace(command, epoch=0, number=0, if_version=None)


def contract_named(command: CommandRecord) -> tuple[str, str] | None:
    """The tenant and the name in a command's document, or None if it has none."""
    try:
        named = msgspec.json.decode(command.document, type=_Named).metadata
    except msgspec.DecodeError:
        return None
    return named.tenant, named.name


def matter_of(command: CommandRecord) -> object:
    """Return a key for the subject that a command changes. Among commands with the same key, the last one wins."""
    if command.op in ("contract", "rollout"):
        place = contract_named(command)
        return bytes(command.document) if place is None else (command.op, *place)
    if command.op in ("contract-delete", "rollout-end"):
        return command.op.partition("-")[0], command.tenant, command.name
    if command.op in ("quarantine", "release"):
        return "job", command.job
    if command.op == "limit":
        return "limit", command.tenant
    if command.op == "rename":
        return "rename", command.tenant, command.name
    if command.op in ("gap", "close"):
        return msgspec.json.encode(command)  # a command itself is not hashable
    return command.op
