"""Reads the starts of runs, and log time, from a site's input log."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from finality.calendar.days_off import NEVER
from finality.core.batch_size import Portion
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.errors import IntegrityFault
from finality.core.interfaces import Clock, RecordReader, unread_of
from finality.core.log.commands import decode_command
from finality.core.log.packs import single_records
from finality.core.log.ticks import Completeness
from finality.core.records import COMMAND, EVENT, GENESIS, KIND, TICK, Record
from finality.features.schedules.contract_versions import Place
from finality.features.schedules.started_runs import Begun, BegunRuns
from finality.kafka.client.read_to_end import offsets_at, start_offsets
from finality.site.contract_commands import contract_of
from finality.site.open_site import OpenSite

__all__ = ["Begun", "InputRuns", "Rereader", "read_runs"]

_BATCH = 5_000


class InputRuns:
    """Follows the input log for the runs of scheduled contracts.

    - `reader`: reads all partitions of the input log.
    - `at_head`: the partitions that are read from their oldest retained record, although earlier input is wanted.
    - `memory_ns`: how long the site remembers a finished job.
    - `blind_until`: input from before this time (ns UTC) may be missing, or 0. It is final once `log_time` is known.
    - `contracts_at`: returns the contracts that were in force when an event was stored, by tenant. The caller sets it.
    - `former`: a second selection, by replaced versions. Each step leaves the runs that it finds in `former_runs`.
    - `changes`: the contracts that the last step saw applied or removed, each with the command's epoch and number.
    - `offsets`: the offset after the last processed record of each partition.
    """

    def __init__(
        self, reader: RecordReader, partitions: int, at_head: Iterable[int] = (), memory_ns: int = NEVER
    ) -> None:
        self.contracts_at: Callable[[int], Mapping[str, SelectorIndex]] = lambda stored: {}
        self.former: Mapping[str, SelectorIndex] = {}
        self.former_runs: list[Begun] = []
        self.changes: dict[Place, tuple[int, int]] = {}
        self.blind_until = 0
        self.offsets: dict[int, int] = {}
        self._held: list[Record] = []
        self._at_head = set(at_head)
        self._reader = reader
        self._partitions = partitions
        self.ticks = Completeness(partitions)
        self._runs = BegunRuns(memory_ns)
        self._former_runs = BegunRuns(memory_ns)
        self._portion = Portion(_BATCH)

    @property
    def log_time(self) -> int:
        """The time up to which all partitions have been read, in ns UTC, or 0 if it is not known yet."""
        return self.ticks.log_time

    @property
    def unread(self) -> int:
        """The number of records between the reader's positions and the known ends of the partitions."""
        return sum(unread_of(self._reader, partition) or 0 for partition in range(self._partitions))

    @property
    def is_full(self) -> bool:
        """Whether it holds so many records for later steps that it reads no further ones."""
        return len(self._held) >= _BATCH

    def step(self, until: Mapping[int, int] | None = None) -> list[Begun]:
        """Read one batch of the input log without blocking, and return the started runs.

        Records from the offsets `until` on are held for a later step. Raises as `RecordReader.poll` does.
        """
        found = []
        self.former_runs = []
        self.changes = {}
        for record in single_records(self._next_records(until)):
            kind = next((content for name, content in record.headers if name == KIND), None)
            if record.partition in self._at_head:
                self._head(record, kind)
            if kind == TICK:
                self._tick(record)
            elif kind == EVENT:
                begun = self._event(record)
                found += [begun] if begun is not None else []
            elif kind == COMMAND:
                self._command(record)
        return found

    def close(self) -> None:
        """Free the connection."""
        self._reader.close()

    def _next_records(self, until: Mapping[int, int] | None) -> list[Record]:
        records = self._held
        if not self.is_full:
            polled = self._reader.poll(self._portion.count, 0)
            self._portion.learn(polled)
            records = [*records, *polled]
        self._held = []
        if until is not None:
            self._held = [record for record in records if record.offset >= until.get(record.partition, 0)]
            records = [record for record in records if record.offset < until.get(record.partition, 0)]
        self.offsets |= {record.partition: record.offset + 1 for record in records}
        return records

    def _head(self, record: Record, kind: bytes | None) -> None:
        """Detect missing input from a partition's oldest records, and advance `blind_until` past it.

        Unless a partition starts with the genesis record, its beginning was deleted or never replicated.
        """
        if kind == GENESIS:
            self._at_head.remove(record.partition)
        else:
            self.blind_until = max(self.blind_until, record.timestamp * 10**6)

    def _tick(self, record: Record) -> None:
        self.ticks.take(record.partition, record.value)
        if record.partition in self._at_head and (at := self.ticks.times[record.partition]):
            self._at_head.remove(record.partition)
            self.blind_until = max(self.blind_until, at)

    def _command(self, record: Record) -> None:
        command = decode_command(record.value or b"")
        if command is not None and (place := contract_of(command)):
            self.changes[place] = max((command.epoch, command.number), self.changes.get(place, (0, 0)))

    def _event(self, record: Record) -> Begun | None:
        stored = record.timestamp * 10**6
        arrived = self.ticks.times[record.partition] or stored
        now_ns = max(arrived, stored)
        value = record.value or b""
        if self.former and (begun := self._former_runs.take(value, self.former, arrived, now_ns)):
            self.former_runs.append(begun)
        return self._runs.take(value, self.contracts_at(now_ns), arrived, now_ns)


def read_runs(site: OpenSite, since: int) -> InputRuns:
    """Start to read the input that was stored from a time on. Raises `DependencyError`."""
    partitions = range(site.genesis.partitions)
    topic = site.names.topic("input")
    starts = offsets_at(site.kafka, topic, partitions, max(0, since // 10**6))
    heads = start_offsets(site.kafka, topic, partitions)
    if cut := [partition for partition in partitions if heads[partition] > 0]:
        heads |= offsets_at(site.kafka, topic, cut, 0)  # A seeded site starts with a record that has no time.
    at_head = [partition for partition, offset in starts.items() if offset <= heads[partition]]
    return InputRuns(site.reader("input", starts), len(partitions), at_head, int(site.genesis.parameters.memory))


class Rereader:
    """Rereads earlier input for contracts whose schedules have changed, without delaying the main reader.

    One pass serves all contracts that are waiting when it starts. Times are ns UTC.
    """

    def __init__(self, site: OpenSite, clock: Clock) -> None:
        self._site = site
        self._clock = clock
        self._requested_at = 0
        self._waiting: dict[Place, int] = {}
        self._reading: dict[Place, int] = {}
        self._runs: InputRuns | None = None
        self._until = 0

    def __contains__(self, place: Place) -> bool:
        return place in self._waiting or place in self._reading

    def request(self, place: Place, since: int) -> None:
        """Request that a contract's runs be read again from the time `since` until now."""
        self._waiting[place] = min(since, self._waiting.get(place, since))
        self._requested_at = self._clock.wall_ns()

    def step(self, contracts: Mapping[str, SelectorIndex]) -> tuple[list[Begun], dict[Place, int]]:
        """Read one batch of earlier input. Raises `DependencyError`.

        Return the runs found, and the contracts whose rereading is now complete, each with the time before which input
        is missing.
        """
        if self._runs is None:
            if not self._waiting:
                return [], {}
            self._runs = read_runs(self._site, min(self._waiting.values()))
            self._reading = self._waiting
            self._waiting = {}
            self._until = self._requested_at
        self._runs.contracts_at = lambda stored: contracts
        try:
            found = [begun for begun in self._runs.step() if (begun.tenant, begun.contract) in self._reading]
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            self.close()
            return [], {}
        if self._runs.log_time < self._until:
            return found, {}
        complete = dict.fromkeys(self._reading, self._runs.blind_until)
        self._reading = {}
        self.close()
        return found, complete

    def close(self) -> None:
        """Free the connection. An unfinished pass starts again at the next step."""
        for place, since in self._reading.items():
            self.request(place, since)
        self._reading = {}
        if self._runs is not None:
            self._runs.close()
        self._runs = None
