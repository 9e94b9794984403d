"""Two in-memory sites with one partition: an active site, and a standby that has a copy and can take over.

The product's own replicas and copier write the records, so a report finds the same data as it would on real brokers.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from finality.core.errors import IntegrityFault
from finality.core.hashing import encode
from finality.core.log.accept_blocks import VoterRow, encode_log_record, first_tip
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import Numbered
from finality.core.log.genesis import decode_genesis
from finality.core.log.partition_copy import Copy, InputTail, LogTail, Tail
from finality.core.quorum.replica import Replica
from finality.core.records import (
    COMMAND,
    EVENT,
    FORCED,
    GENESIS,
    KIND,
    SOURCE,
    TICK,
    Coordinate,
    Headers,
    Out,
    Record,
    SourceMark,
    encode_source,
)
from support.histories.logs import DR, PRIMARY, VOTERS, LogWriter, epoch_command

SOURCE_TOPIC = "A" * 22
_START_MS = 1_700_000_000_000


class MemoryPartition:
    """An in-memory `Partition`. read_count: the number of records returned. start: the first retained offset."""

    def __init__(self, records: Sequence[Record], start: int = 0) -> None:
        self.records = list(records)
        self.start = start
        self.end = len(records)
        self.read_count = 0

    def at(self, offset: int) -> Record:
        """See `Partition`."""
        assert self.start <= offset < self.end
        self.read_count += 1
        return self.records[offset]

    def read(self, first: int, upto: int) -> Iterator[Record]:
        """See `Partition`."""
        if first < self.start:
            raise IntegrityFault("RETENTION_OVERTOOK", f"it begins at {self.start}")
        for record in self.records[first:upto]:
            self.read_count += 1
            yield record


class MemorySite:
    """The input log and the certified log of a site, and a replica that reads both."""

    def __init__(self, genesis: bytes, home: Home) -> None:
        self.home = home
        self.genesis = genesis
        self.inputs: list[Record] = []
        self.log: list[Record] = []
        self.replica = Replica(genesis, 0, home)
        self._writer = LogWriter(self.replica)
        self._before: Coordinate | None = None

    @property
    def position(self) -> int:
        """The position of the last accepted input record."""
        return self.replica.input.position

    def of(self, kind: str) -> list[Record]:
        """The records of `input` or `log`."""
        return self.inputs if kind == "input" else self.log

    def write(self, kind: bytes, value: bytes, headers: Headers = ()) -> None:
        """Append an input record from a service of this site, ten milliseconds after the previous one."""
        self.take("input", Out(0, None, value, ((KIND, kind), *headers), _START_MS + 10 * len(self.inputs)))

    def take(self, kind: str, out: Out) -> None:
        """Append a record to `input` or `log`, and pass it to the replica."""
        records = self.of(kind)
        records.append(Record(0, len(records), out.key, out.value, tuple(out.headers), out.timestamp))
        if kind == "input":
            self.replica.feed(records[-1])
        else:
            self.replica.read_log(records[-1])

    def ingest(self, offset: int, job: str = "", phase: str = "SUCCEEDED", *, opens: bool = False) -> None:
        """Append the event for a source record. opens: it is the first event of an ingest session."""
        before = None if opens else self._before
        at = Coordinate(offset, 0)
        mark = SourceMark(SOURCE_TOPIC, 0, 0, at, before, offset if before is None else -1)
        event = {"at": str(offset + 1), "job": job or f"t/s/i/run/{offset}", "phase": phase}
        self.write(EVENT, encode(event), ((SOURCE, encode_source(mark)),))
        self._before = at

    def tick(self) -> None:
        """Append a tick, as the partition's leader does."""
        self.write(TICK, encode({"at": str(len(self.inputs))}))

    def lead(self) -> None:
        """Start a new term with a replica of this site as the leader."""
        self._append(encode_log_record(self._writer.leader(self.home)))

    def publish(self, each: int = 3) -> None:
        """Certify everything that was folded."""
        votes = tuple([VoterRow(name, "boot") for name in VOTERS[self.home.site][:2]])
        while (block := self.replica.block(self.replica.tip.index + each, votes)) is not None:
            before = self.replica.tip.index
            self._append(encode_log_record(block))
            assert self.replica.tip.index > before

    def _append(self, value: bytes) -> None:
        self.take("log", Out(0, None, value, (), _START_MS + 10 * len(self.log)))


class TwoSites:
    """The old site is active, and the new one has what `copy` has replicated. commands: the epoch commands so far."""

    def __init__(self, old: MemorySite, new: MemorySite, commands: Sequence[Numbered] = ()) -> None:
        self.old = old
        self.new = new
        self.commands = list(commands)
        first = first_tip(old.genesis, decode_genesis(old.genesis), 0)
        tails: dict[str, tuple[Tail, Tail]] = {
            "input": (InputTail(old.home), InputTail(new.home)),
            "log": (LogTail(old.home, first), LogTail(new.home, first)),
        }
        self._copies = {kind: Copy(kind, *pair) for kind, pair in tails.items()}
        self._copied = {"input": 0, "log": 0}
        for kind, (source, target) in tails.items():  # Resume after the records that both sites have.
            for record in new.of(kind):
                target.take(record)
            while source.place < target.place:
                source.take(old.of(kind)[self._copied[kind]])
                self._copied[kind] += 1

    @classmethod
    def begin(cls, genesis: bytes) -> TwoSites:
        """Create both sites, with the first site of the genesis active."""
        sites = cls(MemorySite(genesis, PRIMARY), MemorySite(genesis, DR))
        sites.old.write(GENESIS, genesis)
        sites.old.lead()
        return sites

    def with_roles_swapped(self) -> TwoSites:
        """The same sites after a failover, with the old and new roles swapped."""
        return TwoSites(self.new, self.old, self.commands)

    def copy(self, inputs: int | None = None, blocks: int | None = None) -> None:
        """Replicate this many more records of `input` and `log`, or all of them by default."""
        for kind, records, count in (("input", self.old.inputs, inputs), ("log", self.old.log, blocks)):
            first = self._copied[kind]
            upto = len(records) if count is None else min(len(records), first + count)
            for record in records[first:upto]:
                out = self._copies[kind].read(record)
                if out is not None:
                    self.new.take(kind, out)
            self._copied[kind] = upto

    def command(self) -> bytes:
        """The epoch command that makes the new site active."""
        epoch = len(self.commands) + 2
        self.commands.append(Numbered((epoch, 0), epoch_command(epoch, self.new.home), len(self.commands) + 1))
        return self.commands[-1].value

    @property
    def order(self) -> Record:
        """The last command as a record of the control topic."""
        return Record(0, 1, None, self.commands[-1].value, ((KIND, COMMAND), (FORCED, b"power off")), _START_MS)

    def force(self) -> None:
        """Fail over to the new site without the old one."""
        self.new.write(COMMAND, self.command())
        self.new.lead()
        self.new.publish()

    def plan(self) -> None:
        """Switch over to the new site after replicating everything."""
        self.old.write(COMMAND, self.command())
        self.old.publish()
        self.copy()
        self.new.lead()
        self.new.publish()
