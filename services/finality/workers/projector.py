"""The projector: publishes the certified log to the output topics, exactly once, for ordinary Kafka consumers.

Each certified entry goes to one output topic, with its index and epoch in headers. There is one transaction for each
batch and target partition. No offsets are stored: the last record of each target partition determines where to resume,
independently of the others. Digest entries go to every output topic as `mark` records, so that a quiet topic still has
a recent last record.

The log's first records may have been deleted, or may never have existed at a site that started from a verified state.
An empty output topic then starts with a mark, and is complete from that mark's index on.

| entry | topic |
| --- | --- |
| delta | deltas |
| command | commands |
| outcome, amendment | outcomes |
| rejected, beyond-memory | dead-letters (value: the raw bytes of the input record; the entry in a header) |
| digest | mark in all four |
| control | none, except that an epoch command becomes a mark in all four, which announces the takeover |

This module enforces invariants I11 (all progress converges once faults stop) and I13 (a dead letter keeps its bytes).
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from finality.core.batch_size import Portion
from finality.core.errors import DependencyError, Disposition, IntegrityFault
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.interfaces import Clock, RecordReader, Sink, StepHook, unread_of
from finality.core.jobs.outcome import OUTCOMES
from finality.core.log.read_entries import CertifiedEntry, LogView, PackedEntries
from finality.core.metrics import MetricSample, Spread, by_label
from finality.core.names import PLAIN_TOPICS
from finality.core.progress import Work
from finality.core.records import COPY, Record
from finality.core.results.output_record import TOPICS, EntrySummary, PlainRecords, is_takeover, read_said
from finality.core.sink_buffer import Transfer, records_after

_MARKS = ("digest", "control")  # the kinds of entries that go to every output topic
_BLOCKS = 20  # log records per step; a larger batch falls out of the CPU cache before it is written


class ProjectorOptions(NamedTuple):
    """The projector's tuning options.

    `batch` is the number of records per transaction. Reading pauses when `window` records are waiting for one target.
    `poll_s` is the poll timeout. `quiet_s` is the timeout after two empty polls, and also the interval at which all
    targets are checked.
    """

    batch: int = 2_000
    window: int = 20_000
    poll_s: float = 0.05
    quiet_s: float = 0.5


@dataclass(slots=True)
class _Group:
    """The accelerator's output records for consecutive entries of one kind."""

    kind: str
    records: Any


@dataclass(slots=True, eq=False)
class _Target:
    """The projector's state for one partition of an output topic.

    - `opened_at` is when its last index was read (monotonic ns), or -1 once the log is known to reach that index.
    - `begins` is the index of the mark that the topic must start with. It is 0 to start with the log's first entry,
      and -1 until that mark is read.
    - `read` has the entries for the topic that are not yet in the write buffer, `link`. An item is an entry with
      its summary and whether its block was replicated, or a group. `unbuffered` counts the entries.
    - `timed` is one unpublished entry and its block's append time, for the latency metric.
    """

    link: Transfer
    begins: int
    read: deque[tuple[CertifiedEntry, EntrySummary, bool] | _Group] = field(default_factory=deque)
    unbuffered: int = 0
    opened: int = 0
    opened_at: int = -1
    timed: tuple[int, int] | None = None


class Projector:
    """The projector service, which publishes certified entries to the output topics in `topics`.

    `views` has the log reader of each partition. `raw` fetches the input record with a given partition, position and
    hash. `open_sink` opens the sink of a (topic, partition). `late` lists the (topic, partition) pairs that are empty
    although reading starts after the log's first entry.
    """

    def __init__(
        self,
        views: Mapping[int, LogView],
        log: RecordReader,
        open_sink: Callable[[str, int], Sink],
        raw: Callable[[int, int, str], Record],
        clock: Clock,
        probe: StepHook,
        options: ProjectorOptions | None = None,
        late: Collection[tuple[str, int]] = (),
        topics: Collection[str] = PLAIN_TOPICS,
    ) -> None:
        self._views = dict(views)
        self._log = log
        self._raw = raw
        self._clock = clock
        self._probe = probe
        self._options = options if options is not None else ProjectorOptions()
        self._targets = {
            partition: {
                topic: _Target(
                    Transfer(f"{topic} partition {partition}", open_sink(topic, partition), self._options.batch),
                    -1 if (topic, partition) in late else 0,
                )
                for topic in topics
            }
            for partition in views
        }
        self._portion = Portion(_BLOCKS, least=1)
        self._heard_at = self._round_at = 0
        self._ways = {partition: _ways(targets) for partition, targets in self._targets.items()}
        self._records = {partition: PlainRecords(view.tip.stream, partition) for partition, view in views.items()}
        self._times = Spread()
        self.counts: Counter[str] = Counter()
        self.outcomes: Counter[str] = Counter(dict.fromkeys(OUTCOMES, 0))  # published outcomes, by outcome
        self.codes: Counter[str] = Counter()  # dead letters, by code

    def step(self) -> int:
        """Read the log, submit batches to idle sinks and process their reports.

        Return the number of log records read.
        """
        read = self._read_log() if self._has_room() else 0
        now = self._clock.monotonic_ns()
        if read:
            self._heard_at = now
        is_round = now >= self._round_at
        if is_round:
            self._round_at = now + int(self._options.quiet_s * 1e9)
        for partition, targets in self._targets.items():
            for topic, target in targets.items():
                is_busy = bool(target.read or len(target.link))
                if is_busy:
                    self._heard_at = now
                if is_round or is_busy:
                    self._serve(partition, topic, target)
        return read

    @property
    def marks(self) -> dict[int, dict[str, int]]:
        """The highest published index by partition and topic, or -1 if unknown."""
        return {
            partition: {topic: target.link.tail for topic, target in targets.items()}
            for partition, targets in self._targets.items()
        }

    def metrics(self) -> list[MetricSample]:
        """Return the service's metrics."""
        return [
            *by_label("finality_outcomes_total", self.outcomes),
            *by_label("finality_dead_letter_codes_total", self.codes),
            MetricSample("finality_dead_letters_total", sum(dict(self.codes).values())),
            MetricSample("finality_amendments_total", self.counts["amendments"]),
            MetricSample("finality_publish_seconds", self._times),
            *[
                MetricSample("finality_published_entries", mark, (topic, str(partition)))
                for partition, marks in self.marks.items()
                for topic, mark in marks.items()
            ],
            *[
                MetricSample("finality_publish_lag_records", lag, (str(partition),))
                for partition in self._views
                if (lag := unread_of(self._log, partition)) is not None
            ],
        ]

    def work(self) -> list[Work]:
        """Return the output partitions that are not up to date with what was read, for the watchdog."""
        return [row for targets in self._targets.values() for target in targets.values() for row in target.link.work()]

    def publish_rest(self) -> bool:
        """Publish the entries that were already read, without reading more of the log.

        Return True once all are published.
        """
        for partition, targets in self._targets.items():
            for topic, target in targets.items():
                self._serve(partition, topic, target)
        return self.drained()

    def drained(self) -> bool:
        """Whether every target is open and has no pending records."""
        return not any(
            len(target.link) or target.read or target.link.tail < 0
            for targets in self._targets.values()
            for target in targets.values()
        )

    def close(self) -> None:
        """Close the sinks and the reader. The next projector writes whatever was not committed."""
        for targets in self._targets.values():
            for target in targets.values():
                target.link.close()
        self._log.close()

    def _has_room(self) -> bool:
        window = self._options.window
        return all(
            len(target.link) + target.unbuffered < window
            for targets in self._targets.values()
            for target in targets.values()
        )

    def _read_log(self) -> int:
        options = self._options
        is_quiet = self._clock.monotonic_ns() - self._heard_at > 2 * options.poll_s * 1e9
        records = self._log.poll(self._portion.count, options.quiet_s if is_quiet else options.poll_s)
        self._portion.learn(records)
        for record in records:
            entries = self._views[record.partition].read_block(record)
            if isinstance(entries, PackedEntries):
                self._route_packed(entries, record)
            else:
                self._route(entries, record)
        return len(records)

    def _route_packed(self, entries: PackedEntries, record: Record) -> None:
        """Queue a block's entries for their topics. The accelerator takes the deltas and outcomes in groups."""
        place = 0
        while place < len(entries):
            usual = entries.rows.next_usual(place)
            self._route(entries.between(place, usual), record)
            if usual == len(entries):
                return
            groups, place = self._records[record.partition].split(entries, usual, _is_replicated(record))
            for kind, records in groups.items():
                if records:
                    self._route_group(_Group(kind, records), record)

    def _route_group(self, group: _Group, record: Record) -> None:
        for target in self._ways[record.partition].get(group.kind, ()):
            if target.begins < 0:
                continue
            target.read.append(group)
            target.unbuffered += len(group.records)
            tail = target.link.tail
            if target.timed is None and tail >= 0 and (unpublished := records_after(group.records, tail)):
                target.timed = unpublished[0].place, record.timestamp

    def _route(self, entries: list[CertifiedEntry], record: Record) -> None:
        """Queue entries for their topics."""
        ways = self._ways[record.partition]
        is_replicated = _is_replicated(record)
        for attested in entries:
            said = read_said(attested.entry)
            if said.job.startswith(PROBE_PREFIX) or (said.kind == "control" and not is_takeover(attested)):
                continue
            if said.kind == "control":  # Consumers wait for the first entries of the new site.
                self._log.hurry()
            for target in ways.get(said.kind, ()):
                if target.begins < 0:
                    if said.kind not in _MARKS:
                        continue
                    target.begins = attested.number
                target.read.append((attested, said, is_replicated))
                target.unbuffered += 1
                if target.timed is None and attested.number > target.link.tail >= 0:
                    target.timed = attested.number, record.timestamp

    def _fill(self, partition: int, target: _Target) -> None:
        """Build the records that the target is missing.

        This must wait until the target's last index is known, because retention may have deleted the raw bytes of a
        dead letter that is already published. If the bytes cannot be fetched now, the entry is retried in the next
        step.
        """
        while target.read:
            item = target.read[0]
            if isinstance(item, _Group):
                self._buffer_group(target.link, item)
                target.unbuffered -= len(item.records)
            else:
                self._buffer_entry(partition, target.link, *item)
                target.unbuffered -= 1
            target.read.popleft()

    def _buffer_entry(
        self, partition: int, link: Transfer, attested: CertifiedEntry, said: EntrySummary, is_replicated: bool
    ) -> None:
        if attested.number <= link.tail:
            return
        records = self._records[partition]
        if said.kind == "control":
            link.put(records.takeover(attested, self._views[partition].home))
            return
        if said.kind == "digest":
            link.put(records.make(attested, "mark", "", None, is_replicated))
            return
        raw = self._raw(partition, said.position, said.sha256) if said.sha256 else None
        link.put(records.make(attested, said.kind, said.job, raw, is_replicated))
        if said.kind != "delta":
            self._count(said)

    def _buffer_group(self, link: Transfer, group: _Group) -> None:
        records: Any = records_after(group.records, link.tail)
        if records:
            link.put_all(records)
            if group.kind == "outcome":
                self.outcomes.update(dict(records.outcomes()))

    def _count(self, said: EntrySummary) -> None:
        if said.kind == "outcome":
            self.outcomes[said.outcome] += "RERUN" not in said.marks  # A rerun is counted through its original job.
        elif said.kind == "amendment":
            self.counts["amendments"] += 1
        elif said.kind != "command":
            self.codes[said.code or "BEYOND_MEMORY"] += 1

    def _serve(self, partition: int, topic: str, target: _Target) -> None:
        link = target.link
        written = link.poll()
        if link.opened != target.opened:
            target.opened, target.opened_at = link.opened, self._clock.monotonic_ns()
            if target.begins and link.tail > 0 and not 0 < target.begins <= link.tail:
                raise _begun_by_another(topic, partition)
        if written:
            self.counts["written." + topic] += written
            self._probe.at("plain.committed", partition)
            if target.timed is not None and target.timed[0] <= link.tail:
                self._times.add_since(target.timed[1], self._clock.wall_ns())
                target.timed = None
        if link.tail >= 0:
            self._fill(partition, target)
            self._check_ahead(partition, topic, target)
        while link.ready:
            self._probe.at("plain.submit", partition)
            link.send()

    def _check_ahead(self, partition: int, topic: str, target: _Target) -> None:
        """Raise LOG_SHRUNK if the target is ahead of the log, even after reading to an end offset fetched later."""
        if target.opened_at < 0:
            return
        end = self._log.end(partition)
        if end is None or end.fetched_at <= target.opened_at or self._log.position(partition) < end.offset:
            return
        if self._views[partition].tip.index < target.link.tail:
            raise IntegrityFault(
                "LOG_SHRUNK",
                f"{topic} partition {partition} contains index {target.link.tail}, but the certified log ends at "
                f"{self._views[partition].tip.index}: certified entries were lost; compare with the other site",
            )
        target.opened_at = -1


def _ways(targets: Mapping[str, _Target]) -> dict[str, tuple[_Target, ...]]:
    """Map each kind of entry to its targets."""
    ways = {kind: (targets[topic],) for kind, topic in TOPICS.items() if topic in targets}
    return {**ways, **dict.fromkeys(_MARKS, tuple(targets.values()))}


def _is_replicated(record: Record) -> bool:
    return any(name == COPY for name, _ in record.headers)


def _begun_by_another(topic: str, partition: int) -> DependencyError:
    """Return the error for two projectors that started an empty topic at different indexes.

    A restart rereads the log.
    """
    error = DependencyError(
        f"another projector has just started writing to {topic} partition {partition}; restart this one"
    )
    error.disposition = Disposition.HALT
    return error
