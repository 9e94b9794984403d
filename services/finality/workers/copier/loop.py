"""The copier's loop: read the source, write the target, read it back. Single-threaded; `step()` never blocks for long.

Each partition's input goes first. A log record waits until the input up to its last position was read back at the
target, equal to the source's: so no site ever holds an outcome whose events it lacks (I9).

A step serves the partitions that have something under way; all of them are looked at some times a second.

It stops where its own target becomes the active site: after the epoch command of a planned takeover and the block that
holds its entry, or as soon as the target has opened an epoch by itself. Then there is nothing more to say to it.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import groupby
from math import inf
from typing import NamedTuple

from finality.core.errors import DependencyError, Fenced, IntegrityFault
from finality.core.figures import Figure
from finality.core.interfaces import Appender, Clock, RecordReader, StepHook, unread_of
from finality.core.log.accept_input import Home
from finality.core.log.copying import Copy, InputTail, LogTail, rebuild_advice
from finality.core.plurals import counted
from finality.core.records import Out, Record
from finality.core.transfer import Transfer
from finality.workers.copier.freshness import Freshness
from finality.workers.copier.stream import Stream, partition_of

__all__ = ["Copier", "CopierInterfaces", "CopierOptions", "Tails"]

_SLICE = 500  # records read in one step; ten times as many leave the processor's cache before they are copied


class CopierOptions(NamedTuple):
    """batch: records handed over at once. window, window_bytes: what one partition may have under way before the source
    is read no further. poll_s: how long a step waits for a record; quiet_s: the same when none came for half as long,
    and the time between two looks at all partitions. inspect_s: time between two looks at settings."""

    batch: int = 1_000
    window: int = 20_000
    window_bytes: int = 32_000_000
    poll_s: float = 0.01
    inspect_s: float = 60.0
    quiet_s: float = 0.1


class CopierInterfaces(NamedTuple):
    """What the loop needs from outside. Source readers stand behind what the target holds, target readers at its end.

    inspect: raises a named fault when the topics of either site are not as they must be.
    """

    source_input: RecordReader
    source_log: RecordReader
    target_input: RecordReader
    target_log: RecordReader
    input_appender: Appender
    log_appender: Appender
    inspect: Callable[[], None]
    clock: Clock
    probe: StepHook


class Tails(NamedTuple):
    """What the target holds of one partition when the copier begins."""

    input: InputTail
    log: LogTail


class _Flow:
    """One topic of one partition, from the source to the target. has_news: records came since it was served."""

    def __init__(self, copy: Copy, source: RecordReader, stream: Stream, partition: int, batch: int, now: int) -> None:
        self.copy = copy
        self.link = Transfer(copy.name, stream.sink(partition, copy.target.place, self._land), batch)
        self._source = source
        self._partition = partition
        self.fresh = Freshness(now)
        self.has_news = True
        self._lead: tuple[int, int] | None = None  # place of a target that was ahead of the source, when it was seen

    def _land(self, records: Sequence[Record]) -> int:
        self.has_news = True
        landed = self.copy.landed
        for record in records:
            landed(record)
        return self.copy.target.place

    def serve(self, clock: Clock, probe: StepHook) -> None:
        """Take what the sink reports, hand over what waits."""
        link, partition = self.link, self._partition
        self.has_news = False
        if link.poll():
            probe.at("copy.landed", partition)
        while link.ready:
            probe.at("copy.submit", partition)
            link.send()
            probe.at("copy.submitted", partition)
        if not self.copy.ahead:
            self._lead = None
        elif self._lead is None or self._lead[0] <= self.copy.source.place:  # another copier may stay ahead for long
            self._lead = self.copy.target.place, clock.monotonic_ns()
        else:
            self._check_source(self._lead[1])

    def look(self) -> None:
        """Take note of how fresh the copy is."""
        copy, at = self.copy, self._partition
        self.fresh.look(self._source.end(at), self._source.position(at), copy.source.place, copy.target.place)

    def lacks(self) -> int | None:
        """Records of the source that the target is not known to hold; None before an end is known."""
        unread = unread_of(self._source, self._partition)
        return None if unread is None else unread + max(self.copy.source.place - self.copy.target.place, 0)

    def _check_source(self, since: int) -> None:
        """A target that held more than the source, read to an end asked for later, was filled from what is gone."""
        end = self._source.end(self._partition)
        if end is None or end.fetched_at <= since or self._source.position(self._partition) < end.offset:
            return
        raise IntegrityFault(
            "LOG_SHRUNK",
            f"{self.copy.name} has {counted(self.copy.target.place, 'record')}, but its source ends at "
            f"{self.copy.source.place}: the source has lost replicated records; keep the copy",
        )


class _Lane:
    """One partition. held: log records whose input has not landed yet, with the position that they wait for."""

    def __init__(self, tails: Tails, input_flow: _Flow, log_flow: _Flow) -> None:
        self.home = tails.input.home
        self.tails = tails
        self.input = input_flow
        self.log = log_flow
        self.held: deque[tuple[int, Out]] = deque()
        self.held_size = 0
        self._began_over = tails.input.tip.active == self.home

    @property
    def over(self) -> bool:
        """The target leads itself from here on, and holds what there was to say."""
        if self._began_over:
            return True
        if self.tails.input.tip.active != self.home:
            return False
        source = self.input.copy.source
        planned = isinstance(source, InputTail) and source.tip.active == self.home
        return not planned or self.log.copy.taken_over or self.tails.log.tip.position >= source.place

    def is_standby_after(self, epoch: float) -> bool:
        """Whether another site has taken over in a later epoch. A takeover reaches the partitions one by one."""
        tip = self.tails.input.tip
        return tip.epoch > epoch and tip.active != self.home

    @property
    def is_busy(self) -> bool:
        """Something came, or the target is not known to hold everything yet."""
        input_flow, log_flow = self.input, self.log
        return bool(input_flow.has_news or log_flow.has_news or self.held or len(input_flow.link) or len(log_flow.link))

    def hold(self, position: int, record: Out) -> None:
        """Keep a log record until the input up to a position has landed."""
        self.held.append((position, record))
        self.held_size += len(record.value or b"")

    def release(self) -> None:
        """Let go the log records whose input has landed."""
        place = self.tails.input.place
        while self.held and self.held[0][0] <= place:
            record = self.held.popleft()[1]
            self.held_size -= len(record.value or b"")
            self.log.link.put(record)


class Copier:
    """See the module's head. source: where the records come from. tails: what the target holds, by partition."""

    def __init__(
        self, source: Home, tails: Mapping[int, Tails], ports: CopierInterfaces, options: CopierOptions | None = None
    ) -> None:
        self._ports = ports
        self._options = options if options is not None else CopierOptions()
        self._input = Stream("input", ports.target_input, ports.input_appender, ports.clock)
        self._log = Stream("log", ports.target_log, ports.log_appender, ports.clock)
        self._tails = dict(tails)
        self._lanes = {partition: self._lane(partition, source, found) for partition, found in tails.items()}
        self._copies = [
            pair for lane in self._lanes.values() for pair in (("input", lane.input.copy), ("log", lane.log.copy))
        ]
        self._inspected_at = self._heard_at = ports.clock.monotonic_ns()
        self._round_at = 0
        self._left_in = inf  # the earliest epoch in which it stopped copying a partition

    def _lane(self, partition: int, source: Home, tails: Tails) -> _Lane:
        where, batch = f"partition {partition} at {tails.input.home.site}", self._options.batch
        now = self._ports.clock.monotonic_ns()
        copied_input = Copy(f"input {where}", InputTail(source, tails.input.tip, tails.input.chained), tails.input)
        copied_log = Copy(f"log {where}", LogTail(source, tails.log.tip, tails.log.place), tails.log)
        return _Lane(
            tails,
            _Flow(copied_input, self._ports.source_input, self._input, partition, batch, now),
            _Flow(copied_log, self._ports.source_log, self._log, partition, batch, now),
        )

    def step(self) -> int:
        """One round; how many records it read.

        Raises `Fenced` when the target leads itself in every partition, or no longer leads where the copy has stopped.
        """
        landed = self._input.step(_SLICE) + self._log.step(_SLICE)
        now = self._ports.clock.monotonic_ns()
        is_round = now >= self._round_at
        over = [partition for partition, lane in self._lanes.items() if (is_round or lane.is_busy) and lane.over]
        if over:
            self._left_in = min(self._left_in, *(self._tails[partition].input.tip.epoch for partition in over))
            self._lanes = {partition: lane for partition, lane in self._lanes.items() if partition not in over}
        if not self._lanes:
            raise Fenced("the target site is now active, so replication to it has stopped")
        if is_round and any(lane.is_standby_after(self._left_in) for lane in self._lanes.values()):
            raise Fenced("the target site has become a standby again; restart the copier to replicate all partitions")
        try:
            read = self._read_input(_SLICE, 0 if landed else self._wait_s(now)) + self._read_log(100)
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            site = next(iter(self._tails.values())).input.home.site
            raise IntegrityFault(fault.name, f"{fault.detail.partition(';')[0]}; {rebuild_advice(site)}") from None
        if landed or read:
            self._heard_at = now
        for lane in self._lanes.values():
            if is_round or lane.is_busy:
                self._serve(lane)
        if is_round:
            self._round_at = now + int(self._options.quiet_s * 1e9)
            self._inspect()
        return landed + read

    def _serve(self, lane: _Lane) -> None:
        lane.input.serve(self._ports.clock, self._ports.probe)
        lane.release()
        lane.log.serve(self._ports.clock, self._ports.probe)
        lane.input.look()
        lane.log.look()

    def _wait_s(self, now: int) -> float:
        """A record of the input is often followed by one of the log, for which nothing else wakes the loop."""
        if now - self._heard_at < 0.5e9 * self._options.quiet_s or any(lane.is_busy for lane in self._lanes.values()):
            return self._options.poll_s
        return self._options.quiet_s

    @property
    def marks(self) -> dict[int, tuple[int, int]]:
        """By partition: input position and number of log records that were read back at the target."""
        return {partition: (tails.input.place, tails.log.place) for partition, tails in self._tails.items()}

    def figures(self) -> list[Figure]:
        """Numbers for whoever watches."""
        now, found = self._ports.clock.monotonic_ns(), []
        for partition, lane in dict(self._lanes).items():
            place = str(partition)
            for topic, flow in (("input", lane.input), ("log", lane.log)):
                found.append(Figure("finality_copied_records", flow.copy.target.place, (topic, place)))
                if (lacks := flow.lacks()) is not None:
                    found.append(Figure("finality_copy_lag_records", lacks, (topic, place)))
            since = min(lane.input.fresh.at, lane.log.fresh.at)
            found.append(Figure("finality_copy_age_seconds", (now - since) / 1e9, (place,)))
        return found

    @property
    def ignored(self) -> Counter[str]:
        """Records that do not count, by topic, end and reason (`input.target.COPY_REPEAT`: they lie there twice)."""
        found: Counter[str] = Counter()
        for kind, copy in self._copies:
            found.update({f"{kind}.{reason}": count for reason, count in copy.ignored.items()})
        return found

    def close(self) -> None:
        """Stop; what is under way may land, the next copier finds out."""
        self._input.close()
        self._log.close()
        self._ports.source_input.close()
        self._ports.source_log.close()

    def _has_room(self, link: Transfer, held: int = 0) -> bool:
        return len(link) < self._options.window and link.size + held < self._options.window_bytes

    def _read_input(self, limit: int, wait_s: float) -> int:
        if not all(self._has_room(lane.input.link) for lane in self._lanes.values()):
            return 0
        records = self._ports.source_input.poll(limit, wait_s)
        for partition, rows in groupby(records, partition_of):
            lane = self._lanes.get(partition)
            if lane is not None:
                lane.input.has_news = True
                read, put = lane.input.copy.read, lane.input.link.put
                for record in rows:
                    if (out := read(record)) is not None:
                        put(out)
        return len(records)

    def _read_log(self, limit: int) -> int:
        if not all(self._has_room(lane.log.link, lane.held_size) for lane in self._lanes.values()):
            return 0
        records = self._ports.source_log.poll(limit, 0)
        for record in records:
            lane = self._lanes.get(record.partition)
            out = lane.log.copy.read(record) if lane is not None else None
            if lane is not None and out is not None:
                lane.log.has_news = True
                lane.hold(lane.log.copy.source.tip.position, out)
        return len(records)

    def _inspect(self) -> None:
        """Compare the settings now and then; a site that is away is not waited for here."""
        now = self._ports.clock.monotonic_ns()
        if now - self._inspected_at < self._options.inspect_s * 1e9:
            return
        self._inspected_at = now
        with suppress(DependencyError):
            self._ports.inspect()
