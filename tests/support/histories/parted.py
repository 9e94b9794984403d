"""Two sites in memory, of one partition: one leads, the other has a copy and takes over. Written by the product's own
replicas and copier, so that a report on them has what it would find on brokers."""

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
_BEGAN_MS = 1_700_000_000_000


class Stretch:
    """A `Partition` in memory. read_records: how many were handed out. start: what retention left."""

    def __init__(self, records: Sequence[Record], start: int = 0) -> None:
        self.records = list(records)
        self.start, self.end = start, len(records)
        self.read_records = 0

    def at(self, offset: int) -> Record:
        """See `Partition`."""
        assert self.start <= offset < self.end
        self.read_records += 1
        return self.records[offset]

    def read(self, first: int, upto: int) -> Iterator[Record]:
        """See `Partition`."""
        if first < self.start:
            raise IntegrityFault("RETENTION_OVERTOOK", f"it begins at {self.start}")
        for record in self.records[first:upto]:
            self.read_records += 1
            yield record


class MemorySite:
    """Input and certified log of a site, and a replica that reads both. position: after the last record."""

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
        """Of the last input record that counts."""
        return self.replica.input.position

    def of(self, kind: str) -> list[Record]:
        """The records of `input` or `log`."""
        return self.inputs if kind == "input" else self.log

    def write(self, kind: bytes, value: bytes, headers: Headers = ()) -> None:
        """A record of a service of this site, ten milliseconds after the one before."""
        self.take("input", Out(0, None, value, ((KIND, kind), *headers), _BEGAN_MS + 10 * len(self.inputs)))

    def take(self, kind: str, out: Out) -> None:
        """A record lands in `input` or `log`."""
        records = self.of(kind)
        records.append(Record(0, len(records), out.key, out.value, tuple(out.headers), out.timestamp))
        if kind == "input":
            self.replica.feed(records[-1])
        else:
            self.replica.read_log(records[-1])

    def ingest(self, offset: int, job: str = "", phase: str = "SUCCEEDED", *, opens: bool = False) -> None:
        """The event that a source record gives. opens: the first one after ingest was started."""
        before = None if opens else self._before
        at = Coordinate(offset, 0)
        mark = SourceMark(SOURCE_TOPIC, 0, 0, at, before, offset if before is None else -1)
        event = {"at": str(offset + 1), "job": job or f"t/s/i/run/{offset}", "phase": phase}
        self.write(EVENT, encode(event), ((SOURCE, encode_source(mark)),))
        self._before = at

    def tick(self) -> None:
        """Its leader tells the time."""
        self.write(TICK, encode({"at": str(len(self.inputs))}))

    def lead(self) -> None:
        """A replica of this site opens a term."""
        self._append(encode_log_record(self._writer.leader(self.home)))

    def publish(self, each: int = 3) -> None:
        """Certify everything that was folded."""
        votes = tuple([VoterRow(name, "boot") for name in VOTERS[self.home.site][:2]])
        while (block := self.replica.block(self.replica.tip.index + each, votes)) is not None:
            before = self.replica.tip.index
            self._append(encode_log_record(block))
            assert self.replica.tip.index > before

    def _append(self, value: bytes) -> None:
        self.take("log", Out(0, None, value, (), _BEGAN_MS + 10 * len(self.log)))


class TwoSites:
    """The old site leads; the new one has what `copy` gave it. commands: epoch commands so far."""

    def __init__(self, old: MemorySite, new: MemorySite, commands: Sequence[Numbered] = ()) -> None:
        self.old, self.new = old, new
        self.commands = list(commands)
        first = first_tip(old.genesis, decode_genesis(old.genesis), 0)
        tails: dict[str, tuple[Tail, Tail]] = {
            "input": (InputTail(old.home), InputTail(new.home)),
            "log": (LogTail(old.home, first), LogTail(new.home, first)),
        }
        self._copies = {kind: Copy(kind, *pair) for kind, pair in tails.items()}
        self._copied = {"input": 0, "log": 0}
        for kind, (source, target) in tails.items():  # go on behind what both have
            for record in new.of(kind):
                target.take(record)
            while source.place < target.place:
                source.take(old.of(kind)[self._copied[kind]])
                self._copied[kind] += 1

    @classmethod
    def begin(cls, genesis: bytes) -> TwoSites:
        """The first site of the genesis leads from now on."""
        sites = cls(MemorySite(genesis, PRIMARY), MemorySite(genesis, DR))
        sites.old.write(GENESIS, genesis)
        sites.old.lead()
        return sites

    def turned(self) -> TwoSites:
        """The same sites after a takeover, each in the other's place."""
        return TwoSites(self.new, self.old, self.commands)

    def copy(self, inputs: int | None = None, blocks: int | None = None) -> None:
        """Carry over so many more records of `input` and `log`; all by default."""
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
        """The last command, as the control topic has it."""
        return Record(0, 1, None, self.commands[-1].value, ((KIND, COMMAND), (FORCED, b"power off")), _BEGAN_MS)

    def force(self) -> None:
        """The new site takes over without the old one."""
        self.new.write(COMMAND, self.command())
        self.new.lead()
        self.new.publish()

    def plan(self) -> None:
        """The old site passes on what it has."""
        self.old.write(COMMAND, self.command())
        self.old.publish()
        self.copy()
        self.new.lead()
        self.new.publish()
