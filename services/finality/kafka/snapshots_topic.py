"""Writes and reads the `snapshots` topic, which keeps older states than the compacted `state` topic does.

A snapshot is split into records with the key `HASH NUMBER COUNT`, where HASH is the SHA-256 of the whole snapshot. The
last part is written only after all others were acknowledged, so a writer that is killed leaves parts that never count.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import closing
from itertools import chain
from pathlib import Path

from finality.core.errors import DependencyError, UsageError
from finality.core.jobs.storage import Blobs
from finality.core.names import Names
from finality.core.quorum.snapshot import Snapshot, Unreadable, hash_of, items_match, read_snapshot, snapshot_of
from finality.core.quorum.state_topic import Contents, decode_commit
from finality.core.records import Record
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import describe, end_offsets, last_records, read_to_end, start_offsets
from finality.kafka.setup.topic_plan import write_limit
from finality.state_files.temporary import temporary_blobs

_KEY = re.compile(rb"([0-9a-f]{64}) ([0-9]{1,6}) ([0-9]{1,6})")
_TIMEOUT_S = 60.0
_REREADS = 5


def why_unavailable(settings: KafkaSettings, names: Names) -> str:
    """Return why this Kafka user cannot use the snapshots topic, or "" if it can.

    An older site may not have the topic.
    """
    try:
        describe(settings, names.snapshots)
    except UsageError:
        return f"the topic {names.snapshots} is missing or not permitted; run 'finality setup apply'"
    return ""


def read_checkpoint(
    settings: KafkaSettings, names: Names, partition: int, folder: Path | None = None
) -> Snapshot | Unreadable | None:
    """The checkpoint in the `state` topic as a snapshot, or None if there is none yet.

    It is kept in temporary files in `folder`.
    """
    topic = names.topic("state")
    contents = Contents(temporary_blobs(folder))
    read = 0
    found: Snapshot | Unreadable | None = None
    for _ in range(_REREADS):  # Compaction may have removed a value whose replacement is beyond the end read so far.
        end = end_offsets(settings, topic, (partition,), "read_committed")[partition]
        if end <= read:
            break
        for record in read_to_end(settings, topic, partition, read or "beginning", "read_committed", upto=end):
            contents.read(record.key, record.value)
        read = end
        found = _checkpoint_in(contents, f"the checkpoint in {topic}", folder)
        if isinstance(found, Snapshot):
            break
    return found


def _checkpoint_in(contents: Contents, origin: str, folder: Path | None) -> Snapshot | Unreadable | None:
    if contents.marker is None:
        return None
    marker = decode_commit(contents.marker)
    if marker is None or marker.tip is None:
        return Unreadable(origin, "its commit record was changed")
    try:
        if not items_match(marker, chain((marker.header,), contents.items())):
            return Unreadable(origin, "its items do not match its digest")
    except ValueError as error:
        return Unreadable(origin, str(error))
    return snapshot_of(marker, contents.items(), origin, temporary_blobs(folder))


def write_snapshot(settings: KafkaSettings, names: Names, partition: int, snapshot: Snapshot) -> None:
    """Append a snapshot. Raises `DependencyError` unless all of it was acknowledged."""
    parts = snapshot.parts
    name = hash_of(parts)
    appender = KafkaAppender(settings, names.snapshots, max_bytes=write_limit("snapshots"), message_timeout_s=30)
    with closing(appender):
        for number in range(len(parts)):
            appender.append(partition, f"{name} {number} {len(parts)}".encode(), parts[number], ())
            unanswered = appender.flush(_TIMEOUT_S)
            error = next((report.error for report in appender.poll() if report.error), "")
            if unanswered or error:
                raise DependencyError(f"topic {names.snapshots} did not accept a record ({error or 'no response'})")


def last_snapshot_at(settings: KafkaSettings, names: Names, partition: int) -> int:
    """When the newest snapshot was completed, in ms since 1970. 0 if the partition does not end with a complete one."""
    for record in last_records(settings, names.snapshots, partition, 1):
        key = _KEY.fullmatch(record.key or b"")
        if key is not None and int(key[2]) + 1 == int(key[3]):
            return record.timestamp
    return 0


def stored_snapshots(settings: KafkaSettings, names: Names, partition: int) -> Iterator[Snapshot | Unreadable]:
    """The snapshots in the topic, oldest first. There are none if the topic is unavailable."""
    if not why_unavailable(settings, names):
        yield from snapshots_in(read_to_end(settings, names.snapshots, partition), names.snapshots)


def continued_snapshots(settings: KafkaSettings, names: Names, partition: int) -> Iterator[Snapshot]:
    """Yield the snapshots from which the retained logs can be replayed, oldest first, and then the current
    checkpoint.
    """
    first = {kind: start_offsets(settings, names.topic(kind), (partition,))[partition] for kind in ("input", "log")}

    def candidates() -> Iterator[Snapshot | Unreadable | None]:
        yield from stored_snapshots(settings, names, partition)
        yield read_checkpoint(settings, names, partition)

    for found in candidates():
        if not isinstance(found, Snapshot):
            continue
        if first["input"] <= found.marker.offset + 1 and first["log"] <= found.marker.block_offset:
            yield found


def snapshots_in(records: Iterable[Record], topic: str) -> Iterator[Snapshot | Unreadable]:
    """The snapshots in the retained records of a partition. One whose first parts have expired is left out."""
    pending: defaultdict[bytes, Blobs] = defaultdict(temporary_blobs)
    complete: set[bytes] = set()  # Two writers may have stored the same snapshot.
    may_be_cut: bool | None = None
    for record in records:
        may_be_cut = record.offset > 0 if may_be_cut is None else may_be_cut
        origin = f"the snapshot that ends at offset {record.offset} of {topic}"
        key = _KEY.fullmatch(record.key or b"")
        if key is None or int(key[2]) >= int(key[3]):
            yield Unreadable(origin, "its key is malformed")
            continue
        if key[1] in complete:
            continue
        parts = pending[key[1]]
        parts[int(key[2])] = record.value or b""
        if int(key[2]) + 1 < int(key[3]):
            continue
        if hash_of(parts).encode() == key[1]:
            complete.add(key[1])
            del pending[key[1]]
            yield read_snapshot(parts, origin)
        elif not may_be_cut or 0 in parts:
            yield Unreadable(origin, "its bytes do not match the hash in its key")
        may_be_cut = may_be_cut and 0 not in parts
