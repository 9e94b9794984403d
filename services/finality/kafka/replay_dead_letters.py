"""Replays dead letters by sending their source records again, to the original topic or to another one.

The source record itself is used while its topic still has it, because only it has the key and all headers. Otherwise
the dead letter's bytes are used. A replayed record carries its original offset in the `REPLAY` header, and the target
is searched for those headers before anything is sent. Repeating a replay therefore sends nothing twice, even from
another process.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from typing import NamedTuple

from finality.core.errors import DependencyError, FinalityError, Rejected
from finality.core.records import Headers, Record
from finality.core.results.dead_letter import REPLAY, Letter, SourceOffset, is_event, limited_events, raw_headers
from finality.kafka.client.appender import KafkaAppender, append_waiting
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.read_to_end import RecordPicker, describe, end_offsets, read_to_end, start_offsets
from finality.kafka.client.watch import cluster_metadata, describe_patiently

_TIMEOUT_S = 60.0
_Convert = Callable[[SourceOffset, Record | None], Sequence[Record]]


class Sent(NamedTuple):
    """The result of replaying one source record.

    `letters` has its dead letters' IDs, and `why` is "" if it was sent.
    """

    letters: tuple[str, ...]
    topic: str
    partition: int
    why: str


def source_topics(settings: KafkaSettings, prefix: str) -> dict[str, str]:
    """Map both topic IDs and names to the source topics' names. Records use the name if the cluster had no IDs."""
    client = open_admin(settings, "letters")
    cluster = cluster_metadata(client, f"the source topics at {settings.servers}", _TIMEOUT_S)
    there = [topic for topic in sorted(cluster.topics) if topic.startswith(prefix)]
    described = map_concurrently(lambda topic: describe_patiently(client, topic, f"topic {topic}", _TIMEOUT_S), there)
    ids = {topic_id: topic for (topic_id, _), topic in zip(described, there, strict=True)}
    return {name: topic for name, topic in ids.items() if name} | {topic: topic for topic in there}


def reoffer(
    settings: KafkaSettings,
    letters: Iterable[Letter],
    topics: dict[str, str],
    to: str = "",
    again: bool = False,
    more: Headers = (),
    convert: _Convert | None = None,
) -> list[Sent]:
    """Replay the source records of these dead letters, once each.

    `to` overrides the target topic, `again` includes records that were already replayed, and `more` adds headers.
    `convert` returns the records to send in place of one, or raises `Rejected`. Raises `DependencyError` if a record
    was not acknowledged, in which case it can be run again.
    """
    groups: dict[SourceOffset, list[Letter]] = defaultdict(list)
    done: list[Sent] = []
    for letter in letters:
        if letter.entry.get("length") and not letter.value and letter.origin is None:
            done.append(Sent((letter.place,), "", -1, "retention deleted its record; send the event again"))
        elif letter.origin is None or not (to or letter.origin.topic_id in topics):
            done.append(
                Sent((letter.place,), "", -1, "its source topic no longer exists; specify another one with --to")
            )
        else:
            groups[letter.origin].append(letter)
    targets: dict[str, list[tuple[SourceOffset, list[Letter]]]] = defaultdict(list)
    for origin, group in sorted(groups.items()):
        targets[to or topics[origin.topic_id]].append((origin, group))
    for topic, rows in targets.items():
        done += _send(settings, topic, rows, topics, again, more, convert)
    return done


def _send(
    settings: KafkaSettings,
    topic: str,
    rows: Sequence[tuple[SourceOffset, list[Letter]]],
    topics: dict[str, str],
    again: bool,
    more: Headers,
    convert: _Convert | None,
) -> list[Sent]:
    topic_id, partitions = describe(settings, topic)
    known = set() if again else _sent_before(settings, topic, topic_id, partitions, [origin for origin, _ in rows])
    appender = KafkaAppender(settings, topic, message_timeout_s=_TIMEOUT_S)
    records = SourceRecords(settings, topics)
    done = []
    with closing(appender), closing(records):
        for origin, group in rows:
            target = origin.partition % partitions
            places = tuple([letter.place for letter in group])
            record = records.find(origin) or _from_letters(group)
            try:
                found = convert(origin, record) if convert else [record] if record is not None else []
            except Rejected as error:
                done.append(Sent(places, topic, target, f"it is still rejected: {error}"))
                continue
            found = found or _from_events(group)
            why = ""
            if origin.header in known:
                why = "it was already replayed; use --again to replay it once more"
            elif not found:
                why = "its source record no longer exists, and only an event derived from it was kept"
            else:
                own = [*more, (REPLAY, origin.header)]
                for one in found:
                    headers = [pair for pair in one.headers if pair[0] not in dict(own)] + own
                    append_waiting(appender, target, one.key, one.value, headers)
            done.append(Sent(places, topic, target, why))
        if appender.flush(_TIMEOUT_S) or any(report.error for report in appender.poll()):
            raise DependencyError(
                f"topic {topic} at {settings.servers} did not accept every record; run the command again"
            )
    return done


def _sent_before(
    settings: KafkaSettings, topic: str, topic_id: str, partitions: int, origins: Sequence[SourceOffset]
) -> set[bytes]:
    """Return the `REPLAY` headers in the target, reading only the part that can refer to these records."""
    known: set[bytes] = set()
    starts = start_offsets(settings, topic)
    for partition in {origin.partition % partitions for origin in origins}:
        own = [row.offset + 1 for row in origins if (row.topic_id, row.partition) == (topic_id, partition)]
        whole = len(own) < sum(1 for row in origins if row.partition % partitions == partition)
        begin = starts[partition] if whole else max(starts[partition], min(own))
        for record in read_to_end(settings, topic, partition, begin):
            known |= {content for name, content in record.headers if name == REPLAY and content}
    return known


class SourceRecords:
    """Fetches single records from source topics, with one connection for each partition."""

    def __init__(self, settings: KafkaSettings, topics: dict[str, str]) -> None:
        self._settings = settings
        self._topics = topics
        self._edges: dict[str, tuple[dict[int, int], dict[int, int]]] = {}
        self._pickers: dict[tuple[str, int], RecordPicker] = {}

    def find(self, origin: SourceOffset) -> Record | None:
        """Return the record at its original offset, or None if it no longer exists."""
        topic = self._topics.get(origin.topic_id)
        if topic is None:
            return None
        if topic not in self._edges:
            self._edges[topic] = (start_offsets(self._settings, topic), end_offsets(self._settings, topic))
        starts, ends = self._edges[topic]
        place = (topic, origin.partition)
        if not starts.get(origin.partition, 0) <= origin.offset < ends.get(origin.partition, 0):
            return None
        if place not in self._pickers:
            self._pickers[place] = RecordPicker(self._settings, *place)
        try:
            found = self._pickers[place].read(origin.offset)
        except FinalityError, StopIteration:
            return None  # Compaction or retention has deleted it meanwhile.
        return found if found.offset == origin.offset else None

    def close(self) -> None:
        """Close the connections."""
        for picker in self._pickers.values():
            picker.close()


def _from_events(group: Sequence[Letter]) -> list[Record]:
    """Records for the valid events that were kept of a source record, each naming the canonical source."""
    return [Record(0, -1, None, value, (("fn-source", b"canonical"),)) for value in limited_events(group)]


def _from_letters(group: Sequence[Letter]) -> Record | None:
    """Rebuild a source record from its dead letters. Its key is lost, but its partition is known."""
    first = group[0]
    if first.code == "RATE_LIMITED":  # Ingest writes the whole record to each input partition that it was meant for.
        return Record(first.partition, -1, None, first.value, raw_headers(first.headers))
    if is_event(first.value):
        return None
    value = b"".join([letter.value for letter in sorted(group, key=lambda letter: letter.number)])
    return Record(first.partition, -1, None, value, raw_headers(first.headers))
