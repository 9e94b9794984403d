"""A partition of the topic `state` in memory, with the two things that its flushers rest on: a transaction counts as a
whole or not at all, and whoever opens a sink later fences the one before.

Stands for Kafka in tests of pure code only; the same is shown on real brokers by `tests/faults`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from finality.core.interfaces import SinkReport
from finality.core.quorum.state_topic import Contents, Held, held_in
from finality.core.records import Out, Record

__all__ = ["StateSink", "StateTopic"]


class StateTopic:
    """records: what was committed, in order. sink: the one that was opened last."""

    def __init__(self) -> None:
        self.records: list[Record] = []
        self.sink: StateSink | None = None

    def open(self, partition: int, tell: Callable[[Held], None]) -> StateSink:
        """See `OpenState`."""
        self.sink = StateSink(self, tell)
        return self.sink

    def compact(self, upto: int) -> None:
        """Drop every record below `upto` whose key comes again later, as the log cleaner does."""
        last = {record.key: record.offset for record in self.records}
        self.records = [record for record in self.records if record.offset >= upto or last[record.key] == record.offset]

    def contents(self) -> Contents:
        """What a reader of it all makes of it."""
        contents = Contents()
        for record in self.records:
            contents.read(record.key, record.value)
        return contents


class StateSink:
    """A `Sink` whose transaction ends when the test says so."""

    def __init__(self, topic: StateTopic, tell: Callable[[Held], None]) -> None:
        self._topic = topic
        self._tell = tell
        self._reports: list[SinkReport] = []
        self._under_way: list[Out] | None = None
        self._begin()

    def poll(self) -> list[SinkReport]:
        """See `Sink`."""
        found, self._reports = self._reports, []
        return found

    def submit(self, records: Iterable[Out]) -> None:
        """See `Sink`."""
        assert self.ready
        self._under_way = list(records)

    @property
    def ready(self) -> bool:
        """See `Sink`."""
        return self._under_way is None and not self._reports

    def close(self) -> None:
        """See `Sink`."""

    def end(self, *, written: bool = True, reported: bool = True) -> None:
        """End the transaction: committed or aborted; an answer that is lost makes the sink begin again."""
        if self._under_way is None:
            return
        batch, self._under_way = self._under_way, None
        fenced = self._topic.sink is not self
        if written and not fenced:
            first = self._topic.records[-1].offset + 1 if self._topic.records else 0
            self._topic.records += [Record(0, first + n, row.key, row.value, ()) for n, row in enumerate(batch)]
        if written and reported and not fenced:
            self._reports.append(SinkReport(batch[-1].place, False))
        else:
            self._begin()

    def _begin(self) -> None:
        self._topic.sink = self
        held, place = held_in(self._topic.records)
        self._tell(held)
        self._reports.append(SinkReport(place, True))
