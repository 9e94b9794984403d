"""Conformance tests for both implementations of the Kafka interfaces: `kafka/` on a real broker, and the simulator.

Subclass `KafkaConformance` as a test class and give it a fixture `world`. Only the behaviour that the service loops
rely on is tested.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from finality.core.errors import IntegrityFault
from finality.core.interfaces import Appender, Delivery, GroupReader, RecordReader, Sink, SinkReport
from finality.core.records import Out, Record


class World(Protocol):
    """A cluster that belongs to one test."""

    def topic(self, partitions: int) -> str:
        """A new topic."""

    def appender(self, topic: str) -> Appender:
        """An appender with a delivery timeout."""

    def reader(self, topic: str, starts: dict[int, int]) -> RecordReader:
        """A reader of those partitions."""

    def member(self, topic: str) -> GroupReader:
        """A new member of the topic's one group."""

    def sink(self, topic: str) -> Sink:
        """A sink to partition 0 whose tail is the last record's value as a number, 0 for an empty topic."""

    def retire(self, topic: str, before: int) -> None:
        """Delete the records of partition 0 below an offset, as retention does."""

    def compacted(self) -> str:
        """A new compacted topic with one partition."""

    def compact(self, topic: str) -> None:
        """Make the log cleaner compact the topic, now or soon."""

    def shorten(self, topic: str, keep: int) -> None:
        """Truncate partition 0 to its first `keep` records."""

    def now(self) -> int:
        """Monotonic ns."""

    def until[T](self, condition: Callable[[], T], what: str) -> T:
        """Poll the condition while time passes, and return its first truthy value."""


def read(world: World, reader: RecordReader, count: int) -> list[Record]:
    """The next `count` records."""
    found: list[Record] = []

    def is_done() -> bool:
        found.extend(reader.poll(count - len(found), 0.05))
        return len(found) >= count

    world.until(is_done, f"{count} records")
    return found


def reports(world: World, appender: Appender, count: int) -> list[Delivery]:
    """The next `count` reports."""
    found: list[Delivery] = []

    def is_done() -> bool:
        appender.flush(0.1)
        found.extend(appender.poll())
        return len(found) >= count

    world.until(is_done, f"{count} reports")
    return found


def next_sink_report(world: World, sink: Sink) -> SinkReport:
    """The sink's next report."""
    found: list[SinkReport] = []

    def is_done() -> bool:
        found.extend(sink.poll())
        return bool(found)

    world.until(is_done, "a report of the sink")
    assert len(found) == 1
    return found[0]


def numbered_records(*numbers: int) -> list[Out]:
    """Records whose value is their position."""
    return [Out(number, None, b"%d" % number, ()) for number in numbers]


def fill(world: World, topic: str, rows: Sequence[tuple[bytes | None, bytes | None]]) -> None:
    """Append acknowledged records to partition 0."""
    appender = world.appender(topic)
    for key, value in rows:
        appender.append(0, key, value, ())
    assert [report.error for report in reports(world, appender, len(rows))] == [""] * len(rows)
    appender.close()


def fault_of(world: World, poll: Callable[[int, float], object]) -> str:
    """Poll until an `IntegrityFault` is raised, and return its name."""
    found: list[str] = []

    def is_done() -> bool:
        try:
            poll(10, 0.05)
        except IntegrityFault as fault:
            found.append(fault.name)
        return bool(found)

    world.until(is_done, "a fault")
    return found[0]


class KafkaConformance:
    """The tests that every implementation must pass."""

    def test_appends_are_reported_and_read_at_the_same_offsets(self, world: World) -> None:
        topic = world.topic(2)
        appender = world.appender(topic)
        tickets = {appender.append(n % 2, b"k%d" % n, b"%d" % n, (("h", b"x"),)): n for n in range(20)}
        for report in reports(world, appender, 20):
            assert report.partition == tickets[report.ticket] % 2
            assert report.offset == tickets[report.ticket] // 2
            assert report.error == ""
        reader = world.reader(topic, {0: 0, 1: 0})
        found = read(world, reader, 20)
        for partition in (0, 1):
            mine = [record for record in found if record.partition == partition]
            assert [record.offset for record in mine] == list(range(10))
            assert [record.value for record in mine] == [b"%d" % n for n in range(partition, 20, 2)]
            assert reader.position(partition) == 10
        assert list(found[0].headers) == [("h", b"x")]
        reader.close()
        appender.close()

    def test_a_reader_starts_and_seeks_at_the_given_offset(self, world: World) -> None:
        topic = world.topic(1)
        appender = world.appender(topic)
        for number in range(5):
            appender.append(0, None, b"%d" % number, ())
        reports(world, appender, 5)
        reader = world.reader(topic, {0: 3})
        assert [record.value for record in read(world, reader, 2)] == [b"3", b"4"]
        reader.seek(0, 1)
        assert [record.offset for record in read(world, reader, 4)] == [1, 2, 3, 4]
        reader.close()
        appender.close()

    def test_a_fresh_end_offset_covers_acknowledged_records(self, world: World) -> None:
        """A leader relies on this when it does not know whether its append succeeded."""
        topic = world.topic(1)
        appender = world.appender(topic)
        reader = world.reader(topic, {0: 0})
        appender.append(0, None, b"x", ())
        reports(world, appender, 1)
        since = world.now()

        def fresh() -> bool:
            reader.poll(10, 0.05)
            end = reader.end(0)
            return end is not None and end.fetched_at > since

        world.until(fresh, "a fresh end")
        end = reader.end(0)
        assert end is not None
        assert end.offset == 1
        reader.close()
        appender.close()

    def test_a_reset_appender_reports_only_new_records(self, world: World) -> None:
        topic = world.topic(1)
        appender = world.appender(topic)
        old = appender.append(0, None, b"old", ())
        appender.reset()
        new = appender.append(0, None, b"new", ())
        found = reports(world, appender, 1)
        assert [report.ticket for report in found] == [new]
        assert old != new
        appender.close()

    def test_a_session_opens_where_the_last_one_committed(self, world: World) -> None:
        topic = world.topic(1)
        appender = world.appender(topic)
        for number in range(5):
            appender.append(0, None, b"%d" % number, ())
        reports(world, appender, 5)
        for begin, commit in ((0, 2), (2, 5)):
            member = world.member(topic)
            found: list[bytes | None] = []

            def is_done(member: GroupReader = member, found: list[bytes | None] = found, begin: int = begin) -> bool:
                found.extend(raw.record.value for raw in member.poll(10, 0.1))
                return len(found) >= 5 - begin

            world.until(is_done, "records of the group")
            assert found == [b"%d" % number for number in range(begin, 5)]
            [(place, base)] = member.opened()
            assert base == begin
            member.commit([(place, commit)])
            member.close()
        appender.close()

    def test_a_sink_starts_at_the_tail_and_writes_whole_batches(self, world: World) -> None:
        topic = world.topic(1)
        sink = world.sink(topic)
        assert next_sink_report(world, sink) == SinkReport(0, True)
        assert sink.ready
        sink.submit(numbered_records(1, 2, 3))
        assert not sink.ready
        assert next_sink_report(world, sink) == SinkReport(3, False)
        sink.close()
        again = world.sink(topic)
        assert next_sink_report(world, again) == SinkReport(3, True)
        again.close()

    def test_a_new_sink_fences_the_previous_one(self, world: World) -> None:
        """The first sink's batch is not written, and that sink restarts at the tail that the second one left."""
        topic = world.topic(1)
        first = world.sink(topic)
        next_sink_report(world, first)
        second = world.sink(topic)
        next_sink_report(world, second)
        second.submit(numbered_records(1, 2))
        next_sink_report(world, second)
        first.submit(numbered_records(1, 2))
        assert next_sink_report(world, first) == SinkReport(2, True)
        first.close()
        second.close()

    def test_reading_below_the_retained_range_raises_a_fault(self, world: World) -> None:
        """A reader never skips deleted records silently. It raises a specific fault."""
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(6)])
        behind = world.reader(topic, {0: 4})
        member = world.member(topic)
        rows = read(world, member, 2)
        member.commit([(rows[0].place, 2)])
        member.close()
        world.retire(topic, 4)
        member = world.member(topic)
        assert [record.offset for record in read(world, behind, 2)] == [4, 5]
        late = world.reader(topic, {0: 3})
        assert fault_of(world, late.poll) == "RETENTION_OVERTOOK"
        assert fault_of(world, late.poll) == "RETENTION_OVERTOOK"
        assert fault_of(world, member.poll) == "RETENTION_OVERTOOK"
        for reader in (behind, late, member):
            reader.close()

    def test_a_new_group_starts_at_the_first_retained_offset(self, world: World) -> None:
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(6)])
        world.retire(topic, 4)
        member = world.member(topic)
        assert [raw.record.offset for raw in read(world, member, 2)] == [4, 5]
        member.close()

    def test_compaction_keeps_the_last_value_of_each_key_at_its_offset(self, world: World) -> None:
        topic = world.compacted()
        rows = [(b"a", b"1"), (b"b", b"1"), (b"a", b"2"), (b"c", b"1"), (b"b", None), (b"a", b"3"), (b"d", b"0")]
        fill(world, topic, rows)

        def left() -> list[Record]:
            """The records after compaction, or [] while a key has duplicates. The final key `d` is excluded."""
            world.compact(topic)
            reader = world.reader(topic, {0: 0})
            found: list[Record] = []
            while not found or found[-1].key != b"d":
                found += reader.poll(10, 0.05)
            reader.close()
            found = [record for record in found if record.key != b"d"]
            return found if len({record.key for record in found}) == len(found) else []

        found = [(record.offset, record.key, record.value) for record in world.until(left, "the cleaner")]
        assert [row for row in found if row[2]] == [(3, b"c", b"1"), (5, b"a", b"3")]
        assert [row for row in found if not row[2]] in ([], [(4, b"b", None)])

    def test_a_reader_past_a_truncation_raises_a_fault(self, world: World) -> None:
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(5)])
        reader = world.reader(topic, {0: 0})
        read(world, reader, 5)
        world.shorten(topic, 2)
        assert fault_of(world, reader.poll) in ("LOG_SHRUNK", "TOPIC_RECREATED")
        reader.close()
