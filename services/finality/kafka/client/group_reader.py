"""Reads source topics for ingest as a member of a consumer group.

An assigned partition opens a *session* at its committed offset. There may be none, either yet or because brokers expire
the offsets of a group that is inactive for a week. The reader then asks the caller for the last known position, and
starts at the beginning if the partition was never read. If retention has deleted unread records, it raises
RETENTION_OVERTOOK, because a silent reset would be a silent loss. A gap command accepts that loss, and the session then
opens after the gap.

A topic that is deleted and recreated starts at offset 0 under a new ID. The ID is therefore fetched at every
assignment, watched in between, and stored with each committed offset. An offset with another ID is ignored.

A batch that no reader can decompress (a few kilobytes that expand to more than 100 MB) would block its partition for
ever. It is returned as unreadable records, one for each offset. A batch with a wrong checksum raises an
`IntegrityFault`.

Rebalance callbacks run inside `poll` and must not raise, because the fetched batch would be lost while the position
advanced. They only record what happened, and `poll` acts on that before it returns any record. The caller must retry a
rejected commit for as long as it owns the partition.

The client's `commit` and `close` have no timeout, and block for as long as the group's coordinator is silent. They
therefore run on another thread. The client serves one call at a time, so `poll` raises `Retry` during a commit.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, wait
from contextlib import suppress
from functools import partial
from threading import Lock
from typing import NamedTuple, Protocol

from confluent_kafka import OFFSET_END, Consumer, KafkaError, KafkaException, Message, TopicPartition

from finality.core.errors import AccessDenied, Disposition, FinalityError, IntegrityFault, Retry, UsageError
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.plurals import counted
from finality.core.records import Record, committed_under
from finality.kafka.client.concurrent_calls import call_in_background, map_concurrently
from finality.kafka.client.connection import KafkaSettings, open_consumer
from finality.kafka.client.errors import TopicAbsent, meaning, translate
from finality.kafka.client.lost_brokers import LostBrokers
from finality.kafka.client.read_to_end import describe, start_offsets, watermarks_of
from finality.kafka.client.reader import CONSUMER, LASTING, record_of
from finality.kafka.client.topic_ids import TopicIds
from finality.kafka.client.trailing_markers import TrailingMarkers

Stood = Callable[[str, int], int | None]  # the offset after the last record read from (topic ID, partition), or None

_GROUP: dict[str, object] = {
    "partition.assignment.strategy": "cooperative-sticky",
    "topic.metadata.refresh.interval.ms": 5_000,
    "isolation.level": "read_committed",
    "enable.partition.eof": True,
}
# Members learn of a rebalance from their heartbeat, and a new partition waits for the fetch that is under way.
_QUICK: dict[str, object] = {"heartbeat.interval.ms": 250, "fetch.wait.max.ms": 250}
_CALL_S = 10.0
_GATHER_S = 0.005  # how long a record waits for others, because each batch costs a request and its acknowledgement
_MOVED_ON = (
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError._NO_OFFSET,
    KafkaError._STATE,
    KafkaError.UNKNOWN_TOPIC_OR_PART,  # The topic was deleted, so the group will revoke its partitions.
)
_OUT_OF_RANGE = (KafkaError._AUTO_OFFSET_RESET, KafkaError.OFFSET_OUT_OF_RANGE, KafkaError._LOG_TRUNCATION)
_DAMAGED = (KafkaError._BAD_MSG, KafkaError.INVALID_MSG, KafkaError.INVALID_MSG_SIZE)
_WHERE = "ingest's source topics"


class Rewind(Protocol):
    """Tells a reader which committed offsets it cannot trust, because a lost site may have committed them."""

    def tag(self) -> str:
        """Return the suffix of the metadata of trusted offsets, or "" if all are trusted."""

    def floor(self, topic_id: str, partition: int) -> int | None:
        """Return the offset at which to resume instead of an untrusted one, or None to keep that."""


class KafkaGroupReader:
    """A `GroupReader` over `topics`, or else over all topics whose names start with `prefix`.

    - `over_gaps` maps (topic ID, partition, offset) to the offset after any gaps that commands have closed.
    - `session_ms` is the group's session timeout. Brokers accept 6,000 or more.
    - `stood` returns the last known position of a partition that has no committed offset.
    - `owed` returns, by topic ID and partition, offsets from which records must be read again although later ones were
      committed. It is called at each assignment, after the committed offsets are fetched.
    - With `is_quick`, a rebalance takes less time, at the price of more requests.
    - `idle_topic` is the topic for which `idle` stays in the group, or "" to leave it.
    """

    def __init__(
        self,
        settings: KafkaSettings,
        group: str,
        prefix: str,
        topics: Sequence[str],
        over_gaps: Callable[[str, int, int], int] = lambda topic, partition, offset: offset,
        session_ms: int = 10_000,
        stood: Stood = lambda topic, partition: None,
        owed: Callable[[], Mapping[tuple[str, int], int]] = dict,
        is_quick: bool = False,
        idle_topic: str = "",
        rewind: Rewind | None = None,
    ) -> None:
        """The first poll joins the group. Raises `UsageError` for a topic that does not exist."""
        self._settings = settings
        self._where = f"the group {group} at {settings.servers}"
        self._prefix = prefix
        self._over_gaps = over_gaps
        self._stood = stood
        self._owed = owed
        self._ids = TopicIds(settings)
        for topic in topics:
            self._ids.ask(topic)
        self._opened: list[tuple[SourcePartition, int]] = []
        self._closed: list[SourcePartition] = []
        self._held: dict[tuple[str, int], SourcePartition] = {}
        self._fault: FinalityError | None = None
        self._error: KafkaException | None = None  # a deferred error that followed some records
        self._next: dict[tuple[str, int], int] = {}  # the offset after the last returned record
        self._ends: dict[SourcePartition, int] = {}
        self._polling = Lock()
        self._markers = TrailingMarkers()
        config = {**CONSUMER, **LASTING, **_GROUP, "group.id": group, "session.timeout.ms": session_ms}
        self._group = group
        self._config = config | (_QUICK if is_quick else {})
        self._client: Consumer | None = None
        self._brokers = LostBrokers()
        self._idle_topic = idle_topic
        self._is_idle = False
        self._rewind = rewind
        self._tag = ""
        self._wanted = list(topics) or ["^" + prefix.replace(".", "[.]") + ".+"]
        self._is_member = self._must_rejoin = False
        self._committing: Future[object] | None = None
        self._was_commit_late = False  # since the last poll

    def poll(self, limit: int, timeout_s: float) -> list[RawRecord]:
        """Return up to `limit` records of the currently assigned partitions.

        Raises `IntegrityFault` (RETENTION_OVERTOOK) if a resume offset was deleted, and `DependencyError` if the
        cluster is unreachable.
        """
        self._await_commit()
        self._replace_lost_client()
        if self._is_idle:
            self._is_idle = self._is_member = False
            self._must_rejoin = any(row.topic != self._idle_topic for row in self._consumer.assignment())
        if self._must_rejoin:
            self._must_rejoin = self._is_member = False
            self._consumer.unsubscribe()
        if not self._is_member:  # Join only now, because a member that does not poll blocks its group.
            self._is_member = True
            self._subscribe()
        with suppress(Retry):
            self.commit(self._markers.due(self._held.values()))
        self._await_commit()
        self._was_commit_late = False
        with self._polling:
            self._note_ends()
            messages = self._consume(limit, timeout_s)
        if self._fault is not None:
            raise self._give_up()
        records: list[RawRecord] = []
        repositioned: set[SourcePartition] = set()
        for message in messages:
            topic = message.topic()
            partition = message.partition()
            offset = message.offset()
            problem = message.error()
            place = self._held.get((topic or "", -1 if partition is None else partition))
            if repositioned and place in repositioned:
                continue  # It was fetched before the seek. A repeated error would otherwise skip a good record.
            if problem is not None:
                if problem.code() == KafkaError._BAD_COMPRESSION and place is not None:
                    repositioned.add(place)
                    records.append(self._step_over(place, offset or 0))
                else:
                    self._act_on(problem, message, place)
            elif place is not None and partition is not None and offset is not None:
                self._next[place.topic, partition] = offset + 1
                records.append(RawRecord(place, record_of(message, partition, offset)))
        return records

    def _consume(self, limit: int, timeout_s: float) -> list[Message]:
        """Wait for the first message, and add those that follow within a moment.

        `consume` with a timeout waits until the whole batch is full, which would delay every record by that timeout.
        """
        error, self._error = self._error, None
        if error is not None:
            raise translate(error.args[0], _WHERE)
        messages: list[Message] = []
        try:
            messages, known = self._consumer.consume(1, timeout_s), len(self._opened)
            if messages and limit > 1:
                more = self._consumer.consume(limit - 1, min(timeout_s, _GATHER_S))
                first = messages[0].topic(), messages[0].partition()
                if first in [(place.topic, place.partition) for place, _ in self._opened[known:]]:
                    messages = []  # Its partition was revoked and reassigned meanwhile, and is read again.
                messages += more
        except KafkaException as caught:
            if not messages:
                raise translate(caught.args[0], _WHERE) from None
            self._error = caught  # Raise it next time, so that the fetched messages are not lost.
        return messages

    def opened(self) -> list[tuple[SourcePartition, int]]:
        """Return the partitions that were assigned since the last call, each with its resume offset."""
        opened, self._opened = self._opened, []
        return opened

    def closed(self) -> list[SourcePartition]:
        """Return the partitions that were revoked or lost since the last call."""
        closed, self._closed = self._closed, []
        return closed

    def unread(self) -> dict[SourcePartition, int]:
        """Return the lag in records of each partition whose end offset the client has cached.

        Any thread may call this. The client runs one call at a time, and a poll loop hardly ever leaves a gap, so
        during a poll the end offsets are those from its start.
        """
        if not self._is_committing and self._polling.acquire(blocking=False):
            try:
                self._note_ends()
            finally:
                self._polling.release()
        ends = self._ends
        held = dict(self._held)
        return {place: max(ends[place] - self._next.get(key, 0), 0) for key, place in held.items() if place in ends}

    def topic_ids(self) -> Mapping[str, str]:
        """Return the latest known ID of each assigned topic, without blocking."""
        return self._ids.watch({topic for topic, _ in self._held})

    def rejoin(self) -> None:
        """Release all partitions and subscribe again, so that each one resumes at its committed offset."""
        self._closed += self._held.values()
        self._held.clear()
        self._opened.clear()
        self._must_rejoin = self._is_member  # The next poll does it, because a commit may still block the client.

    def idle(self) -> None:
        """Leave the source partitions to other members until the next `poll`. Call this regularly, after `rejoin`.

        Brokers delay the first member of an empty group by three seconds. A member that stays for `idle_topic` spares
        itself and others that wait.
        """
        if self._is_committing:
            return
        self._replace_lost_client()
        if not self._is_idle:
            self._is_idle = True
            if self._idle_topic:
                self._subscribe()
            else:
                self._consumer.unsubscribe()
        with self._polling, suppress(KafkaException):
            self._consumer.consume(100, 0)

    def commit(self, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        """Commit resume offsets. Raises `Retry` if the group has rebalanced or does not respond."""
        if not offsets:
            return
        places = [
            TopicPartition(place.topic, place.partition, offset, place.topic_id + self._tag)
            for place, offset in offsets
        ]
        self._await_commit()
        if self._was_commit_late:  # Only a poll shows that the client has lost its brokers.
            raise Retry("offsets were not committed, because the previous commit got no answer in time")
        self._committing = call_in_background(partial(self._consumer.commit, offsets=places, asynchronous=False))
        self._was_commit_late = True
        self._await_commit(_CALL_S)
        self._was_commit_late = False
        try:
            self._committing.result()
            self._markers.committed(offsets)
        except KafkaException as error:
            problem = error.args[0]
            if problem.code() in _MOVED_ON or problem.retriable():
                raise Retry(f"offsets were not committed ({problem.str()})") from None
            raise translate(problem, _WHERE) from None

    def close(self) -> None:
        """Leave the group. If its coordinator does not respond, the membership ends with the session's timeout."""
        if self._client is not None:
            with suppress(KafkaException, RuntimeError, TimeoutError):
                call_in_background(self._client.close).result(_CALL_S)

    @property
    def _consumer(self) -> Consumer:
        """The client, which is opened at its first use, because its statistics pile up until it is polled."""
        if self._client is None:
            self._client, _ = open_consumer(self._settings, self._group, self._config | self._brokers.options)
        return self._client

    def _replace_lost_client(self) -> None:
        """Join the group with a new client if the present one will never connect again."""
        if self._brokers.are_all_lost:
            self._is_member = self._is_idle = False
            self.rejoin()
            with self._polling:
                lost = self._consumer
                self._client = None
            self._brokers = LostBrokers()
            call_in_background(lost.close)

    @property
    def _is_committing(self) -> bool:
        return self._committing is not None and not self._committing.done()

    def _await_commit(self, timeout_s: float = _GATHER_S) -> None:
        """Raise `Retry` if a commit is still under way after this time."""
        if self._committing is not None and not wait([self._committing], timeout_s).done:
            raise Retry(
                f"no answer from the coordinator of {self._where} to a commit; check the brokers and the network"
            )

    def _note_ends(self) -> None:
        ends = {}
        for (topic, partition), place in dict(self._held).items():
            with suppress(KafkaException):
                _, end = self._consumer.get_watermark_offsets(TopicPartition(topic, partition), cached=True)
                if end >= 0:
                    ends[place] = end
        self._ends = ends

    def _subscribe(self) -> None:
        topics = [self._idle_topic] if self._is_idle else self._wanted
        if not self._consumer.memberid():
            # librdkafka 2.16 aborts the process if a subscription changes while a client without a session is joining.
            self._consumer.unsubscribe()
        self._consumer.subscribe(topics, on_assign=self._assigned, on_revoke=self._revoked, on_lost=self._revoked)

    def _give_up(self) -> FinalityError:
        """Return the error of a failed assignment.

        After a transient error, the reader rejoins the group, because it must not keep partitions without their resume
        offsets.
        """
        fault = self._fault
        assert fault is not None
        if fault.disposition is Disposition.RETRY:
            self._fault = None
            self.rejoin()
        return fault

    def _was_recreated(self, place: SourcePartition) -> bool:
        try:
            return self._ids.ask(place.topic) != place.topic_id
        except TopicAbsent:
            return True

    def _step_over(self, place: SourcePartition, offset: int) -> RawRecord:
        """Skip one record of a batch that cannot be decompressed, and return it as unreadable.

        The batch starts at `offset`.
        """
        at = max(offset, self._next.get((place.topic, place.partition), 0))
        self._next[place.topic, place.partition] = at + 1
        self._consumer.seek(TopicPartition(place.topic, place.partition, at + 1))
        return RawRecord(place, Record(place.partition, at, None, None, ()), is_unreadable=True)

    def _act_on(self, problem: KafkaError, message: Message, place: SourcePartition | None) -> None:
        code = problem.code()
        if code == KafkaError._PARTITION_EOF:
            if place is not None:
                self._markers.reached_end(place, self._next[place.topic, place.partition], message.offset() or 0)
            return
        if code in _OUT_OF_RANGE:
            if place is None or self._was_recreated(place):
                return  # Ingest sees the new id in `topic_ids`, or the group takes the deleted topic away.
            raise IntegrityFault(
                "RETENTION_OVERTOOK",
                f"topic {message.topic()}, partition {message.partition()} no longer contains ingest's current offset "
                f"({problem.str()}); restart ingest, which will print the recovery steps",
            )
        if code in (KafkaError.UNKNOWN_TOPIC_OR_PART, KafkaError._UNKNOWN_TOPIC):
            return  # A topic that matched the pattern was deleted.
        is_refusal = meaning(code).error in (UsageError, AccessDenied)  # A permission or setting is missing.
        if problem.fatal() or is_refusal or code in _DAMAGED:  # The client would skip a damaged batch.
            raise translate(problem, f"topic {message.topic()}, partition {message.partition()}")

    # -- called from inside poll ----------------------------------------------------------------

    def _assigned(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        try:
            unread = [row for row in partitions if self._is_idle or row.topic == self._idle_topic]
            starts = self._starts(consumer, [row for row in partitions if row not in unread])
            consumer.incremental_assign(
                [*starts, *(TopicPartition(row.topic, row.partition, OFFSET_END) for row in unread)]
            )
        except KafkaException as error:
            self._fault = translate(error.args[0], _WHERE)
        except FinalityError as error:
            self._fault = error
        if isinstance(self._fault, TopicAbsent):  # A topic was deleted after the group had assigned it.
            self._fault = Retry(str(self._fault))

    def _starts(self, consumer: Consumer, partitions: list[TopicPartition]) -> list[TopicPartition]:
        if not partitions:
            return []
        starts = []
        committed = committed_rows(consumer, partitions)
        owed = self._owed()  # The previous owner can only add offsets beyond those that it committed.
        self._tag = self._rewind.tag() if self._rewind is not None else ""
        topics = sorted({row.topic for row in partitions})
        ids = dict(zip(topics, map_concurrently(self._ids.ask_during_rebalance, topics), strict=True))
        watermarks = watermarks_of(self._settings, consumer, committed, _CALL_S)
        for row, (first, end) in zip(committed, watermarks, strict=True):
            place = SourcePartition(row.topic, ids[row.topic], row.partition)
            offset = committed_under(place.topic_id, row.offset, row.metadata)
            if offset < 0 and place.topic_id == place.topic:
                self._require_same_topic(place, end)
            stood = self._standing_in(place, offset, first)
            stood = min(stood, owed.get((place.topic_id, row.partition), stood))
            if self._rewind is not None and offset > first and not (row.metadata or "").endswith(self._tag):
                floor = self._rewind.floor(place.topic_id, row.partition)
                stood = stood if floor is None else min(stood, max(floor, first))
            resume = self._over_gaps(place.topic_id, row.partition, stood)
            if resume < first:
                raise self._overtaken(place, resume, first)
            self._held[row.topic, row.partition] = place
            self._next[row.topic, row.partition] = resume
            self._opened.append((place, resume))
            self._markers.committed([(place, resume)])
            starts.append(TopicPartition(row.topic, row.partition, resume))
        return starts

    def _standing_in(self, place: SourcePartition, committed: int, first: int) -> int:
        return _standing(committed, first, place.topic_id, place.partition, self._stood)

    def _require_same_topic(self, place: SourcePartition, end: int) -> None:
        """Raise TOPIC_RECREATED if a partition ends before the offset that ingest had already read.

        On a cluster without topic IDs, the fold would otherwise drop the records of a recreated topic as duplicates.
        """
        known = self._stood(place.topic_id, place.partition)
        if known is not None and known > end:
            raise IntegrityFault(
                "TOPIC_RECREATED",
                f"topic {place.topic}, partition {place.partition} ends at offset {end}, but ingest had read up to "
                f"{known}, and this cluster has no topic ids; send the events to a topic with a new name, and delete "
                "this one",
            )

    def _overtaken(self, place: SourcePartition, resume: int, first: int) -> IntegrityFault:
        source = place.topic.removeprefix(self._prefix)
        return IntegrityFault(
            "RETENTION_OVERTOOK",
            f"topic {place.topic}, partition {place.partition} starts at {first}, but ingest was at {resume}: "
            f"retention deleted {counted(first - resume, 'unread offset')}; recover the records elsewhere if you can, "
            f"then run: finality sources close-gap {source} {place.partition}",
        )

    def _revoked(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        if consumer is not self._client:  # A replaced client is closing.
            return
        for row in partitions:
            place = self._held.pop((row.topic, row.partition), None)
            if place is not None:
                self._closed.append(place)


def committed_rows(
    consumer: Consumer, partitions: list[TopicPartition], timeout_s: float = _CALL_S
) -> list[TopicPartition]:
    """Return the group's committed offsets.

    A failed lookup raises, so that it is never mistaken for a missing offset.
    """
    rows = consumer.committed(partitions, timeout=timeout_s)
    for row in rows:
        if row.error is not None:
            raise KafkaException(row.error)
    return rows


def _standing(committed: int, first: int, topic_id: str, partition: int, stood: Stood) -> int:
    """Return a group's resume offset. Without a committed one, retained records are reread and duplicates dropped."""
    if committed >= 0:
        return committed
    known = stood(topic_id, partition) if first else None
    return first if known is None else min(known, first)


class GroupProgress(NamedTuple):
    """A group's position in a source partition. `first` is the first retained offset."""

    topic_id: str
    committed: int
    first: int


def progress_of(
    settings: KafkaSettings,
    group: str,
    topic: str,
    partition: int,
    stood: Stood = lambda topic, partition: None,
) -> GroupProgress:
    """Fetch a group's position from the brokers. For `stood`, see `KafkaGroupReader`.

    Raises `UsageError` if the topic does not exist, and `DependencyError` if the brokers do not respond.
    """
    topic_id, count = describe(settings, topic)
    if not 0 <= partition < count:
        raise UsageError(f"topic {topic} has {counted(count, 'partition')}, so partition {partition} does not exist")
    committed = committed_offset(settings, group, topic, topic_id, partition)
    first = start_offsets(settings, topic, [partition])[partition]
    return GroupProgress(topic_id, _standing(committed, first, topic_id, partition, stood), first)


def committed_offset(settings: KafkaSettings, group: str, topic: str, topic_id: str, partition: int) -> int:
    """A group's offset in a partition of the topic with this id. It is negative if there is none."""
    # It reads offsets, but joins no group.
    consumer, _ = open_consumer(settings, group, {**CONSUMER, "group.id": group})
    try:
        row = committed_rows(consumer, [TopicPartition(topic, partition)])[0]
    except KafkaException as error:
        raise translate(error, f"topic {topic} at {settings.servers}") from None
    finally:
        consumer.close()
    return committed_under(topic_id, row.offset, row.metadata)
