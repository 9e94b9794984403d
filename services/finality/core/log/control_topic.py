"""Interprets the control topic's records as one ordered sequence of commands. It does no I/O.

A writer gives its command the number after the last one that it read. If two writers use the same number, the first
record in the topic wins. The other is ignored, which its writer detects before it retries.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from finality.core.interfaces import ActiveSite
from finality.core.log.accept_input import Home
from finality.core.log.commands import decode_command, is_gap
from finality.core.log.genesis import FOLD_VERSIONS, Voters, decode_genesis
from finality.core.log.input_loss import InputLoss, loss_in
from finality.core.records import COMMAND, FORCED, GENESIS, KIND, Record

RESTORED = b"restored"  # The kind of a record that marks a restore. It is not a command, so the fold never sees it.
RECOVERED = b"recovered"  # The kind of a record that holds a `Recovery`. It is not a command either.


class Recovery(msgspec.Struct, frozen=True):
    """States that every event which the failover of `epoch` had stranded was recovered.

    `at_ms` is UTC. `changed` counts the jobs whose outcome differs from the one that the old site had decided, or is
    None if that is unknown. `has_commands` is true if only the old site has a command, which a person must repeat.
    """

    epoch: int
    at_ms: int
    changed: int | None = None
    has_commands: bool = False


class Numbered(NamedTuple):
    """A command from the control topic, with its sequence number.

    `place` is its (epoch, number), and `offset` is its Kafka offset.
    """

    place: tuple[int, int]
    value: bytes
    offset: int


class ControlLog:
    """The commands accepted from a prefix of the control topic, and the configuration that they define.

    - `genesis` is the value of the genesis record, and `active` is the active site and generation. Both are None until
      the genesis record is read.
    - `order` is the command that activated that site, or None in the first epoch. `is_forced` is true if that was a
      forced failover.
    - `since` is the number of commands up to the last forced failover. Some of them may never have been folded in the
      surviving history, so those still in effect were reissued.
    - `homes` maps each epoch to its active site, and `forced` lists the epochs that started with a forced failover.
    - `rules` lists the sites with their voters, initially and after each change.
    - `recoveries` has the latest `Recovery` of each failover, by epoch.
    """

    def __init__(self) -> None:
        self.genesis: bytes | None = None
        self.commands: list[Numbered] = []
        self.ignored = self.since = 0
        self.active: Home | None = None
        self.order: Numbered | None = None
        self.is_forced = False
        self.forced_at = 0  # the time of the last forced failover or restore, in ns UTC
        self.restored_at = 0
        self.ordered_at_ms = 0  # the time of `order`, in UTC
        self.recoveries: dict[int, Recovery] = {}
        self.homes: dict[int, Home] = {}
        self.forced: set[int] = set()
        self.rules: list[tuple[Voters, ...]] = []
        self.fold = 1  # the fold version that the commands so far select
        self._gaps: dict[tuple[str, int], list[tuple[int, int]]] = {}
        self._losses: list[InputLoss] = []
        self._by_place: dict[tuple[int, int], int] = {}

    def copy(self) -> ControlLog:
        """Return an independent copy, which can read further records without affecting this object."""
        other = ControlLog()
        for name, value in vars(self).items():
            setattr(other, name, value.copy() if isinstance(value, list | dict | set) else value)
        other._gaps = {place: list(gaps) for place, gaps in self._gaps.items()}
        return other

    def read(self, record: Record) -> None:
        """Process the next record of the topic."""
        kind = next((content for name, content in record.headers if name == KIND), None)
        if kind == GENESIS and self.genesis is None and record.value is not None:
            self.genesis = record.value
            first = decode_genesis(record.value)
            self.active = Home(first.site, first.generation)
            self.homes[1], self.fold = self.active, first.fold_version
            self.rules.append(first.sites)
            return
        if kind == RESTORED:
            self.restored_at = self.forced_at = record.timestamp * 10**6
            return
        if kind == RECOVERED:
            self._read_recovery(record.value or b"")
            return
        command = decode_command(record.value or b"") if kind == COMMAND else None
        epoch, number = self.last
        fits = command is not None and (
            (command.op == "epoch" and command.number == 0 and command.epoch > epoch)
            or (command.op != "epoch" and (command.epoch, command.number) == (epoch, number + 1))
        )
        if not fits or command is None or record.value is None:
            self.ignored += 1
            return
        place = (command.epoch, command.number)
        self._by_place[place] = len(self.commands)
        self.commands.append(Numbered(place, record.value, record.offset))
        if command.op == "epoch":
            self.active, self.order = Home(command.site, command.generation), self.commands[-1]
            self.is_forced = any(name == FORCED for name, _ in record.headers)
            self.homes[command.epoch] = self.active
            self.ordered_at_ms = record.timestamp
            if self.is_forced:
                self.since = len(self.commands)
                self.forced.add(command.epoch)
                self.forced_at = record.timestamp * 10**6
        elif command.op == "voters" and self._may_rule(command.sites):
            self.rules.append(command.sites)
        elif command.op == "fold" and command.fold in FOLD_VERSIONS:
            self.fold = max(self.fold, command.fold)
        elif command.op == "gap" and is_gap(command):
            self._gaps.setdefault((command.topic, command.partition), []).append((command.since, command.upto))
            if (loss := loss_in(command)) is not None:
                self._losses.append(loss)

    def _read_recovery(self, value: bytes) -> None:
        try:
            recovery = msgspec.json.decode(value, type=Recovery)
            self.recoveries[recovery.epoch] = recovery
        except msgspec.DecodeError:
            self.ignored += 1

    def _may_rule(self, sites: tuple[Voters, ...]) -> bool:
        """Return whether a `voters` command lists a valid set of sites.

        Before fold version 3, the sites must stay the same; from then on, it may add and remove sites.
        """
        names = [row.site for row in sites]
        if self.rules and names == [row.site for row in self.rules[-1]]:
            return True
        return self.fold >= 3 and self.active is not None and self.active.site in names and names == sorted(set(names))

    @property
    def input_losses(self) -> int:
        """How many losses of input records an operator has accepted."""
        return len(self._losses)

    def input_loss(self, home: Home, partition: int) -> InputLoss | None:
        """The latest accepted loss in a partition of a site's input log."""
        accepted = [row for row in self._losses if (row.home, row.partition) == (home, partition) and row.end]
        return accepted[-1] if accepted else None

    @property
    def authority(self) -> tuple[int, int, int]:
        """Orders the control topics of the sites, with the best informed one last.

        A returning site records a failover late, so of two equal topics, the one that had the epoch first wins.
        """
        return (*self.last, -self.ordered_at_ms)

    @property
    def leads(self) -> ActiveSite | None:
        """The active site and its epoch, according to the commands read so far."""
        return None if self.active is None else ActiveSite(self.last[0], *self.active)

    def over_gaps(self, topic: str, partition: int, offset: int) -> int:
        """Return the offset at which to resume reading a source partition, skipping any range at `offset` that an
        operator has accepted as lost.
        """
        for since, upto in self._gaps.get((topic, partition), ()):
            if since <= offset < upto:
                offset = upto
        return offset

    @property
    def last(self) -> tuple[int, int]:
        """(epoch, number) of the last command; genesis is (1, 0)."""
        return self.commands[-1].place if self.commands else (1, 0)

    def contracts_from(self, first: Numbered, limit: int, max_bytes: int) -> list[Numbered]:
        """Return the consecutive commands from `first` on that apply or delete contracts, up to `limit` commands and
        `max_bytes` bytes.
        """
        found: list[Numbered] = []
        start = self._by_place[first.place]
        for row in self.commands[start : start + limit]:
            max_bytes -= len(row.value)
            command = decode_command(row.value) if max_bytes >= 0 else None
            if command is None or command.op not in ("contract", "contract-delete"):
                break
            found.append(row)
        return found

    def after(self, epoch: int, number: int) -> Numbered | None:
        """Return the command that follows (epoch, number), or None if there is none yet."""
        if (epoch, number) == (1, 0):
            return self.commands[0] if self.commands else None
        place = self._by_place.get((epoch, number))
        if place is None:
            return next((row for row in self.commands if row.place[0] > epoch), None)
        return self.commands[place + 1] if place + 1 < len(self.commands) else None
