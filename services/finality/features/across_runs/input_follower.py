"""Follows the input log for the events of a few jobs, because not every event leads to a certified entry."""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterator

import msgspec

from finality.core.batch_size import Portion
from finality.core.errors import IntegrityFault, Rejected
from finality.core.event import Event, check_event, decode_event
from finality.core.interfaces import RecordReader
from finality.core.records import EVENT, KIND, PACK, Record

OpenInput = Callable[[Collection[int], int], RecordReader]  # reads these partitions from a time in ns
_BATCH = 2_000


class _Key(msgspec.Struct, gc=False):
    job: str = ""


_decode_key = msgspec.json.Decoder(_Key).decode


def events_of(record: Record, jobs: Container[str]) -> Iterator[Event]:
    """Yield the valid events of these jobs in a record of the input log."""
    if (KIND, PACK) in record.headers:
        values = (record.value or b"").split(b"\n")
    elif (KIND, EVENT) in record.headers:
        values = [record.value or b""]
    else:
        return
    for value in values:
        try:
            if _decode_key(value).job not in jobs:
                continue
            event = decode_event(value)
            check_event(event, key_is_known=True)
        except msgspec.MsgspecError, UnicodeDecodeError, Rejected:
            continue
        if not event.ends_children:
            yield event


class InputFollower:
    """Reads some partitions of the input log without blocking. It may return a record more than once."""

    def __init__(self, open_input: OpenInput) -> None:
        self._open_input = open_input
        self._reader: RecordReader | None = None
        self._portion = Portion(_BATCH)
        self._read_until: dict[int, int] = {}  # in ns, by partition

    def follow(self, partitions: Collection[int], since: int) -> None:
        """Also read these partitions, from the time `since` (ns) at the latest."""
        for partition in partitions:
            self._read_until[partition] = min(since, self._read_until.get(partition, since))
            self._disconnect()

    def poll(self) -> list[Record]:
        """Return the next records."""
        if not self._read_until:
            return []
        if self._reader is None:
            self._reader = self._open_input(self._read_until.keys(), max(0, min(self._read_until.values())))
        try:
            records = self._reader.poll(self._portion.count, 0)
        except IntegrityFault:  # Retention has overtaken the reader.
            self._disconnect()
            return []
        self._portion.learn(records)
        for record in records:
            self._read_until[record.partition] = max(self._read_until[record.partition], record.timestamp * 10**6)
        return records

    def close(self) -> None:
        """Stop reading until `follow` is called again."""
        self._read_until.clear()
        self._disconnect()

    def _disconnect(self) -> None:
        if self._reader is not None:
            self._reader.close()
        self._reader = None
