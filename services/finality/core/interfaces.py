"""Declares the interfaces through which workers use Kafka, clocks, logging and other external systems.

`kafka/` and `redis/` have the real implementations, and `lab/` has in-memory ones. A call that can block takes a
timeout in seconds and never blocks for longer. Implementations raise the errors of `core.errors`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Literal, NamedTuple, Protocol

import msgspec

from finality.core.alerts import Alert
from finality.core.records import Headers, Out, Record

__all__ = [
    "ActiveSite",
    "Alerts",
    "Appender",
    "Clock",
    "Delivery",
    "End",
    "GroupReader",
    "IntakeGaps",
    "LagWatch",
    "Level",
    "Log",
    "NoAlerts",
    "NoLagWatch",
    "NoOtherSites",
    "NoStepHook",
    "OtherSites",
    "Out",
    "RawRecord",
    "RecordReader",
    "ScopedLagWatch",
    "Sink",
    "SinkReport",
    "SourcePartition",
    "SourceWatch",
    "StepHook",
    "unread_of",
]


class End(NamedTuple):
    """The first unwritten offset of a partition, and when it was fetched (monotonic ns)."""

    offset: int
    fetched_at: int


class RecordReader(Protocol):
    """Reads fixed partitions of one topic in order from given start offsets, and returns each offset once.

    If records that it relies on have disappeared, it raises `IntegrityFault` (LOG_SHRUNK, RETENTION_OVERTOOK or
    TOPIC_RECREATED).
    """

    def poll(self, limit: int, timeout_s: float) -> list[Record]:
        """Return up to `limit` records, or an empty list if none arrive within `timeout_s`."""

    def position(self, partition: int) -> int:
        """Return the offset of the next record that `poll` will return."""

    def end(self, partition: int) -> End | None:
        """Return the latest known end offset, or None before the first fetch.

        It refreshes in the background and never blocks.
        """

    def hurry(self) -> None:
        """Refresh the end offsets soon instead of at the next one-second interval, and hold no batch back.

        The caller repeats the call until it has end offsets that are new enough.
        """

    def seek(self, partition: int, offset: int) -> None:
        """Continue reading at `offset`, and discard any prefetched records."""

    def close(self) -> None:
        """Close the connection. Never raises."""


def unread_of(reader: RecordReader, partition: int) -> int | None:
    """Return the reader's lag in records, or None while the end offset is unknown."""
    end = reader.end(partition)
    return None if end is None else max(end.offset - reader.position(partition), 0)


class SourcePartition(NamedTuple):
    """A partition of a source topic. `topic_id` is Kafka's 22-character topic ID."""

    topic: str
    topic_id: str
    partition: int


class RawRecord(msgspec.Struct, frozen=True, gc=False):
    """A source record with its partition. If `is_unreadable`, it cannot be unpacked and only its position is known."""

    place: SourcePartition
    record: Record
    is_unreadable: bool = False


class GroupReader(Protocol):
    """Reads source topics as a member of a consumer group, so that several ingest processes share them.

    Each newly assigned partition opens a *session* at its resume offset: the committed offset, or else the first one.
    No rebalance callback runs while a batch is being processed, and `commit` is only a hint for later sessions.
    """

    def poll(self, limit: int, timeout_s: float) -> list[RawRecord]:
        """Return up to `limit` records from the partitions that are currently assigned to this process."""

    def opened(self) -> list[tuple[SourcePartition, int]]:
        """Return (partition, resume offset) for each session opened since the last call.

        All earlier records are acknowledged.
        """

    def closed(self) -> list[SourcePartition]:
        """Return the partitions that were revoked or lost since the last call."""

    def unread(self) -> dict[SourcePartition, int]:
        """Return the lag in records of each partition whose end offset is known. Any thread may call this."""

    def commit(self, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        """Commit the next offsets to read. Raises `Retry` if the group has rebalanced, which loses no records."""

    def close(self) -> None:
        """Leave the group. Never raises."""


class SourceWatch(Protocol):
    """Detects for ingest that a source topic was deleted and recreated, which a Kafka consumer does not notice."""

    def topic_ids(self) -> Mapping[str, str]:
        """Return the latest known ID of each topic that is being read, by topic name. Never blocks."""

    def rejoin(self) -> None:
        """Close all sessions. New ones open at the committed offsets, under the topics' current ids."""


class Delivery(msgspec.Struct, frozen=True, gc=False):
    """The delivery report of one append.

    `error` is "" if the broker acknowledged the record, although that alone does not prove that it is stored. `lasting`
    marks a permanent error: the same record would be rejected again.
    """

    ticket: int
    partition: int
    offset: int
    error: str
    lasting: bool = False


class Appender(Protocol):
    """An asynchronous idempotent producer for one topic (`acks=all`). `append` never blocks."""

    def append(
        self, partition: int, key: bytes | None, value: bytes | None, headers: Headers, timestamp: int = 0
    ) -> int:
        """Queue a record, and return a ticket that identifies its `Delivery`.

        `timestamp` is in ms since the epoch, and 0 means now. Raises `Retry` if the queue is full, and `Rejected` if
        the topic cannot store the record.
        """

    def poll(self) -> list[Delivery]:
        """Return the delivery reports that arrived since the last call."""

    def flush(self, timeout_s: float) -> int:
        """Wait up to `timeout_s` for delivery reports, and return the number of appends that still have none."""

    def reset(self) -> None:
        """Purge and discard the producer, including its pending delivery reports. The next append creates a new one."""

    def close(self) -> None:
        """Close the connection without waiting for in-flight appends. Never raises."""


class SinkReport(NamedTuple):
    """Confirms that the target contains every record up to position `place`.

    `afresh` means that the sink has opened or reopened, and has discarded its in-flight records.
    """

    place: int
    afresh: bool


class Sink(Protocol):
    """Writes records in order to one partition of a derived topic.

    It opens automatically, and reopens whenever the result of a write is uncertain. On opening, it reads the target and
    reports how far that is written, so that the caller resubmits only the missing records.
    """

    def poll(self) -> list[SinkReport]:
        """Return the progress reports since the last call. Raises the fault that stopped the sink, if any."""

    def submit(self, records: Iterable[Out]) -> None:
        """Queue records for writing in order. Call this only while `ready`; a report confirms when they are stored.

        Another thread may consume the iterable later, so the data behind it must not change.
        """

    @property
    def ready(self) -> bool:
        """Whether the sink is open and can accept more records."""

    def close(self) -> None:
        """Stop without waiting. Never raises."""


class Alerts(Protocol):
    """Publishes system alerts. The caller passes all open alerts, and the implementation detects what has changed."""

    def show(self, opened: Sequence[Alert], sure: Collection[int]) -> None:
        """Set the alerts that are open now.

        `sure` lists the partitions for which the list is complete. Never blocks or raises.
        """

    def close(self) -> None:
        """Resolve the alerts that are valid only while the caller is running.

        Blocks for at most a second, and never raises.
        """


class NoAlerts:
    """An `Alerts` implementation that discards all alerts."""

    def show(self, opened: Sequence[Alert], sure: Collection[int]) -> None:
        """Do nothing."""

    def close(self) -> None:
        """Do nothing."""


class Clock(Protocol):
    """A source of time, which tests can replace."""

    def wall_ns(self) -> int:
        """Return the wall clock time in ns since the epoch (UTC)."""

    def monotonic_ns(self) -> int:
        """Return the monotonic time in ns."""


Level = Literal["debug", "info", "warning", "error"]


class Log(Protocol):
    """The operational log of a service, as opposed to a command's output. It never blocks for long, and never raises.

    `event` and `state` are constant names for programs, and `text` is one line for people. `values` holds the line's
    structured fields. They contain no secrets, and no user data except job keys and configured names.
    """

    def event(self, event: str, text: str, level: Level = "info", **values: object) -> None:
        """Log a one-time event."""

    def begins(
        self,
        state: str,
        text: str,
        about: str = "",
        quiet_period_s: float | None = None,
        level: Level = "warning",
        **values: object,
    ) -> None:
        """Report a condition that is blocking the service. Call this each time that the condition is observed.

        The log prints it once, and then only occasional reminders. `about` distinguishes several instances of one
        state. The condition clears after `quiet_period_s` seconds without a report or, if that is None, when `ends`
        is called.
        """

    def ends(self, state: str, text: str = "", about: str = "", **values: object) -> None:
        """Clear a condition if it is active. A non-empty `text` is logged either way."""


class LagWatch(Protocol):
    """Detects when ingest is so far behind its sources that log time must be paused."""

    def held(self) -> str:
        """Return the reason why log time is paused, or "" if it may advance. Never blocks."""


class ScopedLagWatch(LagWatch, Protocol):
    """A `LagWatch` for sources that belong to single tenants.

    Only fold versions before 4 pause log time for such sources.
    """

    def behind(self) -> Sequence[str]:
        """Return the scopes of the sources that are lagging (see `core/log/ticks.py`). Never blocks."""


class IntakeGaps(NamedTuple):
    """The outages during which Finality could not receive events, in ns UTC.

    `past` holds the (start, end) of finished outages. `down_since` is the start of an ongoing one, or 0.
    """

    past: Sequence[tuple[int, int]] = ()
    down_since: int = 0


class NoLagWatch:
    """A `LagWatch` that never reports lag. It is used when events set log time, and in tests without sources."""

    def held(self) -> str:
        """Return "", because log time is never paused."""
        return ""


class ActiveSite(NamedTuple):
    """The site that is active in an epoch, and the generation of its topics."""

    epoch: int
    site: str
    generation: int


class OtherSites(Protocol):
    """Reports which site is active according to the other sites' control topics."""

    def newest(self) -> ActiveSite | None:
        """Return the active site of the highest epoch known there, or None if no site has responded yet.

        Never blocks.
        """

    def close(self) -> None:
        """Release the connections. A second call does nothing."""


class NoOtherSites:
    """An `OtherSites` implementation for a deployment in which no other site can become active."""

    def newest(self) -> ActiveSite | None:
        """Return None."""
        return None

    def close(self) -> None:
        """Do nothing, because there is no connection."""


class StepHook(Protocol):
    """Named points in a worker's loop, at which tests kill or pause it. Production code passes `NoStepHook`.

    | step | where the loop is |
    | --- | --- |
    | `leader.append`, `block.append` | before the record is passed to the log's producer |
    | `leader.appended`, `block.appended` | after that; the record may or may not have been sent |
    | `leader.acknowledged`, `block.acknowledged` | the broker has the record, but it has not been read back |
    | `leader.landed`, `block.landed` | the record was read back and accepted, but has had no effect yet |
    | `ballots.exchange`, `ballots.exchanged` | before and after a round trip to the vote store (partition -1) |
    | `tick.append`, `command.append` | before a tick or command is passed to the input's producer |
    | `copy.submit`, `copy.submitted` | before and after records are passed to the other site's producer |
    | `copy.landed` | some of those records were read back at the other site |
    | `state.submit`, `state.submitted` | before and after a flush is passed to its sink, whose thread writes it |
    | `state.committed` | the flush is committed |
    | `ingest.append` | before an event is passed to the input's producer |
    | `order.begun`, `order.answered`, `order.told` | an action has started; has a response; has been reported (-1) |
    | `ingest.flush` | a batch was queued, but is not fully acknowledged (partition -1) |
    | `ingest.commit`, `ingest.committed` | before and after an acknowledged batch's offset commit (partition -1) |
    | `plain.submit`, `plain.committed` | before a batch goes to an output topic's sink; after its transaction |
    """

    def at(self, step: str, partition: int) -> None:
        """Called when the loop reaches `step`. `partition` is -1 if the step concerns no single partition."""


class NoStepHook:
    """A `StepHook` that does nothing."""

    def at(self, step: str, partition: int) -> None:
        """Do nothing."""
