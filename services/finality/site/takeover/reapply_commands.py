"""After a failover, appends all commands that are still in effect to the new site's control topic again.

The old control topic may be lost, and only some partitions may have processed its last commands. The commands are
therefore read from the new site itself: from its saved state, the end of its replicated input, and its control topic.
"""

from __future__ import annotations

from contextlib import closing
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from finality.core.errors import IntegrityFault
from finality.core.hashing import encode, stream_id
from finality.core.jobs.serialize_state_items import renamed_in
from finality.core.log.commands import CommandRecord, decode_command
from finality.core.log.genesis import Voters
from finality.core.log.reissued_commands import LASTING, is_superseded, matter_of, to_give_again
from finality.core.quorum.state_topic import Contents, decode_commit
from finality.core.records import COMMAND, KIND
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.send_command import append_command, read_control
from finality.site.audit.actor import actor_headers
from finality.site.audit.control_tail import ControlTail
from finality.site.fork.divergence_point import follow_new
from finality.site.fork.epoch_start import find_opening
from finality.site.fork.partition_reader import KafkaPartition
from finality.site.fork.report import takeover_of
from finality.site.open_site import OpenSite

# How many input records of a partition are searched. Usually fewer arrive between two saves of the state.
_BACK = 20_000


def give_again(site: OpenSite, epoch: int) -> list[str]:
    """Append the missing commands to the site's control topic, and return their operations. This is safe to repeat."""
    control = read_control(site.kafka, site.names)
    takeover = takeover_of(site.genesis_value, control.commands, epoch)

    def last_commands(number: int) -> tuple[dict[tuple[int, int], bytes], list[int]] | None:
        """Return the commands near the end of a partition's replicated input, and the start time of that range."""
        with (
            closing(KafkaPartition(site.kafka, site.names.topic("log"), number)) as log,
            closing(KafkaPartition(site.kafka, site.names.topic("input"), number)) as inputs,
        ):
            opening = find_opening(log, stream_id(site.genesis_value, number), epoch)
            if opening is None:
                return None
            upto = follow_new(inputs, opening, takeover.sides).behind
            first = max(inputs.start, upto - _BACK)
            began = [record.timestamp for record in inputs.read(first, first + 1)]
            return _commands(inputs, first, upto), began

    folded: list[dict[tuple[int, int], bytes]] = []
    times: list[int] = []
    for found in map_concurrently(last_commands, range(site.genesis.partitions)):
        if found is None:
            return []  # A partition has certified nothing yet, so the next call does this.
        folded.append(found[0])
        times += found[1]
    replicated = _replicated(site, takeover.sides.before, min(times, default=2**63))
    wanted = to_give_again(_saved(site), [replicated | rows for rows in folded])
    sender = _Sender(site, epoch, wanted)
    return [command.op for command in wanted if sender.send(command)]


def give_again_if_retained(site: OpenSite, epoch: int) -> list[str]:
    """As `give_again`, but does nothing if the failover was so long ago that the logs no longer reach back to it."""
    try:
        return give_again(site, epoch)
    except IntegrityFault as fault:
        if fault.name != "RETENTION_OVERTOOK":
            raise
        return []


def is_opening_pending(site: OpenSite, epoch: int) -> bool:
    """Whether a partition has yet to certify the first entry of an epoch. Until then, `give_again` sends nothing."""
    for number in range(site.genesis.partitions):
        with closing(KafkaPartition(site.kafka, site.names.topic("log"), number)) as log:
            try:
                if find_opening(log, stream_id(site.genesis_value, number), epoch) is None:
                    return True
            except IntegrityFault as fault:
                if fault.name != "RETENTION_OVERTOOK":
                    raise
    return False


def _replicated(site: OpenSite, epoch: int, since_ms: int) -> dict[tuple[int, int], bytes]:
    """Return the old epoch's commands with a lasting effect, such as contracts, from the local control topic.

    They may be ahead of the replicated input. One from before `since_ms` is left out, because the saved state may hold
    a later change that was not replicated.
    """
    commands = [row.command for row in ControlTail().read(site) if row.command.epoch == epoch and row.at >= since_ms]
    return {(epoch, command.number): encode(command) for command in commands if command.op in LASTING}


class _Superseded(Exception):
    """The command is no longer needed."""


class _Sender:
    """Reapplies commands after a failover, skipping any that a newer command has superseded.

    The CLI and the validator may both be doing this, so each append first checks the commands that precede it.
    """

    def __init__(self, site: OpenSite, epoch: int, wanted: list[CommandRecord]) -> None:
        self._site = site
        self._epoch = epoch
        self._wanted = wanted
        self._tail = ControlTail()
        self._newer: dict[object, CommandRecord] = {}

    def send(self, command: CommandRecord) -> bool:
        """Append a command unless a newer one has superseded it. Return whether it was appended."""
        if is_superseded(command, self._wanted, self._newer):
            return False
        try:
            append_command(self._site.kafka, self._site.names, partial(self._place, command), headers=actor_headers())
        except _Superseded:
            return False
        return True

    def _place(self, command: CommandRecord, epoch: int, number: int) -> CommandRecord:
        for given in self._tail.read(self._site):
            if given.command.epoch >= self._epoch:
                self._newer[matter_of(given.command)] = replace(given.command, epoch=0, number=0, if_version=None)
        if epoch != self._epoch or is_superseded(command, self._wanted, self._newer):
            raise _Superseded
        return replace(command, epoch=epoch, number=number)


def _commands(inputs: KafkaPartition, first: int, upto: int) -> dict[tuple[int, int], bytes]:
    """Return the commands in a range of offsets, by (epoch, number)."""
    found: dict[tuple[int, int], bytes] = {}
    for record in inputs.read(first, upto):
        command = decode_command(record.value or b"") if (KIND, COMMAND) in record.headers else None
        if command is not None and record.value is not None:
            found.setdefault((command.epoch, command.number), record.value)
    return found


def _saved(site: OpenSite) -> list[CommandRecord]:
    """Return the commands that recreate the configuration in partition 0's saved state."""
    contents = Contents()
    for record in read_to_end(site.kafka, site.names.topic("state"), 0, isolation="read_committed"):
        if record.key is not None and record.key[:2] in (b"c/", b"l/", b"n/", b"o/", b"ma"):
            contents.read(record.key, record.value)
    marker = decode_commit(contents.marker or b"")
    if marker is None:
        return []
    header: list[Any] = msgspec.json.decode(marker.header.partition(b"\0")[2])
    found = [CommandRecord(0, 0, "fold", fold=header[6])] if header[6] != site.genesis.fold_version else []
    sites = tuple([Voters(quorum, name, tuple(voters), *map(tuple, keys)) for name, voters, quorum, *keys in header[7]])
    if sites != site.genesis.sites:
        found.append(CommandRecord(0, 0, "voters", sites=sites))
    rows = {key: msgspec.json.decode(body) for key, _, body in (item.partition(b"\0") for item in contents.items())}
    for key, row in sorted(rows.items()):
        if key.startswith(b"l/"):
            found.append(CommandRecord(0, 0, "limit", tenant=key[2:].decode(), upto=row[0]))
        elif key.startswith(b"n/"):
            tenant, name = renamed_in(key.decode())
            found.append(CommandRecord(0, 0, "rename", tenant=tenant, name=name, job=row[0]))
        elif key.startswith(b"o/"):
            document = msgspec.Raw(rows[b"c/%b/%b" % (key[2:], row[0].encode())][1].encode())
            found.append(CommandRecord(0, 0, "rollout", document=document, upto=row[1], job=row[2]))
        elif row[0]:  # This is the newest version of its contract.
            found.append(CommandRecord(0, 0, "contract", document=msgspec.Raw(row[1].encode())))
    return found
