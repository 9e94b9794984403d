"""What is true of every Kafka behind our ports: the real broker through `kafka/`, and the simulator's model of it.

Subclass `KafkaConformance` as a test class and give it a fixture `world`. Only what the loops rely on is asked.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol, TypeVar

from finality.core.errors import IntegrityFault
from finality.core.interfaces import Appender, Delivery, GroupReader, RecordReader, Sink, SinkReport
from finality.core.records import Out, Record

T = TypeVar("T")


class World(Protocol):
    """A cluster of a test's own."""

    def topic(self, partitions: int) -> str:
        """A new topic."""

    def appender(self, topic: str) -> Appender:
        """An appender that gives up after a while."""

    def reader(self, topic: str, starts: dict[int, int]) -> RecordReader:
        """A reader of those partitions."""

    def member(self, topic: str) -> GroupReader:
        """A new member of the topic's one group."""

    def sink(self, topic: str) -> Sink:
        """A sink to partition 0 whose tail is the last record's value as a number, 0 for an empty topic."""

    def retire(self, topic: str, before: int) -> None:
        """Retention takes the records of partition 0 below an offset."""

    def compacted(self) -> str:
        """A new topic of one partition that the log cleaner looks after."""

    def compact(self, topic: str) -> None:
        """Let the cleaner take what it may, now or soon."""

    def shorten(self, topic: str, keep: int) -> None:
        """Partition 0 loses all but its first records."""

    def now(self) -> int:
        """Monotonic ns."""

    def until(self, condition: Callable[[], T], what: str) -> T:
        """The first true value of the condition, time passing between two questions."""


def read(world: World, reader: RecordReader, count: int) -> list[Record]:
    """The next `count` records."""
    found: list[Record] = []

    def came() -> bool:
        found.extend(reader.poll(count - len(found), 0.05))
        return len(found) >= count

    world.until(came, f"{count} records")
    return found


def reports(world: World, appender: Appender, count: int) -> list[Delivery]:
    """The next `count` reports."""
    found: list[Delivery] = []

    def came() -> bool:
        appender.flush(0.1)
        found.extend(appender.poll())
        return len(found) >= count

    world.until(came, f"{count} reports")
    return found


def said(world: World, sink: Sink) -> SinkReport:
    """The sink's next report."""
    found: list[SinkReport] = []

    def came() -> bool:
        found.extend(sink.poll())
        return bool(found)

    world.until(came, "a report of the sink")
    assert len(found) == 1
    return found[0]


def outs(*numbers: int) -> list[Out]:
    """Records whose value is their place."""
    return [Out(number, None, b"%d" % number, ()) for number in numbers]


def fill(world: World, topic: str, rows: Sequence[tuple[bytes | None, bytes | None]]) -> None:
    """Append acknowledged records to partition 0."""
    appender = world.appender(topic)
    for key, value in rows:
        appender.append(0, key, value, ())
    assert [report.error for report in reports(world, appender, len(rows))] == [""] * len(rows)
    appender.close()


def fault_of(world: World, poll: Callable[[int, float], object]) -> str:
    """The name of the fault that polling comes to."""
    found: list[str] = []

    def came() -> bool:
        try:
            poll(10, 0.05)
        except IntegrityFault as fault:
            found.append(fault.name)
        return bool(found)

    world.until(came, "a fault")
    return found[0]


class KafkaConformance:
    """The tests."""

    def test_appends_are_reported_and_read_where_they_landed(self, world: World) -> None:
        topic = world.topic(2)
        appender = world.appender(topic)
        tickets = {appender.append(n % 2, b"k%d" % n, b"%d" % n, (("h", b"x"),)): n for n in range(20)}
        for report in reports(world, appender, 20):
            assert (report.partition, report.offset, report.error) == (
                tickets[report.ticket] % 2,
                tickets[report.ticket] // 2,
                "",
            )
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

    def test_a_reader_begins_and_goes_on_where_it_is_told(self, world: World) -> None:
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

    def test_an_end_that_was_asked_for_later_covers_what_was_acknowledged(self, world: World) -> None:
        """What a leader in doubt relies on."""
        topic = world.topic(1)
        appender, reader = world.appender(topic), world.reader(topic, {0: 0})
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

    def test_a_dropped_producer_says_nothing_more_and_the_next_one_does(self, world: World) -> None:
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

            def came(member: GroupReader = member, found: list[bytes | None] = found, begin: int = begin) -> bool:
                found.extend(raw.record.value for raw in member.poll(10, 0.1))
                return len(found) >= 5 - begin

            world.until(came, "records of the group")
            assert found == [b"%d" % number for number in range(begin, 5)]
            [(place, base)] = member.opened()
            assert base == begin
            member.commit([(place, commit)])
            member.close()
        appender.close()

    def test_a_sink_begins_at_the_tail_and_writes_whole_batches(self, world: World) -> None:
        topic = world.topic(1)
        sink = world.sink(topic)
        assert said(world, sink) == SinkReport(0, True)
        assert sink.ready
        sink.submit(outs(1, 2, 3))
        assert not sink.ready
        assert said(world, sink) == SinkReport(3, False)
        sink.close()
        again = world.sink(topic)
        assert said(world, again) == SinkReport(3, True)
        again.close()

    def test_who_comes_later_fences_who_was_there(self, world: World) -> None:
        """The first one's batch does not land; it begins again, at the tail that the second one left."""
        topic = world.topic(1)
        first = world.sink(topic)
        said(world, first)
        second = world.sink(topic)
        said(world, second)
        second.submit(outs(1, 2))
        said(world, second)
        first.submit(outs(1, 2))
        assert said(world, first) == SinkReport(2, True)
        first.close()
        second.close()

    def test_who_stands_before_what_retention_left_is_told_so(self, world: World) -> None:
        """Nobody jumps: what was not read is lost, and that has a name."""
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(6)])
        behind, member = world.reader(topic, {0: 4}), world.member(topic)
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

    def test_a_group_that_never_read_begins_where_the_topic_does(self, world: World) -> None:
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(6)])
        world.retire(topic, 4)
        member = world.member(topic)
        assert [raw.record.offset for raw in read(world, member, 2)] == [4, 5]
        member.close()

    def test_the_cleaner_leaves_the_last_value_of_each_key_where_it_lay(self, world: World) -> None:
        topic = world.compacted()
        rows = [(b"a", b"1"), (b"b", b"1"), (b"a", b"2"), (b"c", b"1"), (b"b", None), (b"a", b"3"), (b"d", b"0")]
        fill(world, topic, rows)

        def left() -> list[Record]:
            """What the cleaner has left, once no key comes twice; the last one keeps it going."""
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

    def test_who_has_read_what_is_lost_stops_by_name(self, world: World) -> None:
        topic = world.topic(1)
        fill(world, topic, [(None, b"%d" % number) for number in range(5)])
        reader = world.reader(topic, {0: 0})
        read(world, reader, 5)
        world.shorten(topic, 2)
        assert fault_of(world, reader.poll) in ("LOG_SHRUNK", "TOPIC_RECREATED")
        reader.close()
