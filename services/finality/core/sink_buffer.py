"""Buffers records on their way from a source partition to one derived target partition (a *link*). It does no I/O.

No offsets are stored. Each record carries its index or position in the source (`place`), and the last accepted record
of the target determines where to resume. A link therefore keeps every submitted record until the target is known to
contain it. Whenever the sink reopens, it reports how far the target is written. The link then resubmits the missing
records and drops the others. The progress of one target is never inferred from another.

Two sinks implement the same interface. The projector's sink uses transactions, because its readers are ordinary Kafka
consumers. The copier's sink uses none, because its readers apply the acceptance rules.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from operator import attrgetter

from finality.core.errors import IntegrityFault
from finality.core.interfaces import Sink
from finality.core.progress import Work
from finality.core.records import Out

__all__ = ["Transfer"]

_place_of = attrgetter("place")


class Transfer:
    """The buffer of one link. `name` identifies the target in messages, and `batch` is the number of records per
    submit.

    `tail` is the highest position in the target, or -1 before the first report. `opened` counts how often the sink has
    opened, and `size` is the total size of the buffered values in bytes.
    """

    def __init__(self, name: str, sink: Sink, batch: int) -> None:
        self._name = name
        self._sink = sink
        self._batch = batch
        self._waiting: deque[Out] = deque()
        self._under_way: deque[list[Out]] = deque()  # submitted batches, without their confirmed records
        self._sent = 0  # the number of records in `_under_way`
        self.tail = -1
        self.opened = 0
        self.size = 0

    def __len__(self) -> int:
        """Return the number of records that are not yet confirmed in the target."""
        return len(self._waiting) + self._sent

    def put(self, record: Out) -> None:
        """Buffer the next record in position order, unless the target already contains it."""
        if record.place > self.tail:
            self._waiting.append(record)
            self.size += len(record.value or b"")

    def poll(self) -> int:
        """Process the sink's reports, and return the number of newly confirmed records. Raises `IntegrityFault`."""
        landed = 0
        for report in self._sink.poll():
            if report.place < self.tail:
                raise IntegrityFault(
                    "LOG_SHRUNK",
                    f"{self._name} contained records up to {self.tail} but now ends at {report.place}, so it has lost "
                    "records; compare with the other site",
                )
            if report.afresh:
                self.opened += 1
                for batch in reversed(self._under_way):
                    self._waiting.extendleft(reversed(batch))
                self._under_way.clear()
                self._sent = 0
            self.tail = report.place
            landed += self._drop(report.place)
        return landed

    def work(self) -> list[Work]:
        """Return this link's progress for the watchdog, if the sink is opening or records are unconfirmed."""
        return [Work(f"writing {self._name}", self.tail)] if len(self) or self.tail < 0 else []

    @property
    def ready(self) -> bool:
        """Whether records are waiting and the sink can accept them now."""
        return bool(self._waiting) and self._sink.ready

    def send(self) -> None:
        """Submit the next batch to the sink. Call this only while `ready`."""
        waiting = self._waiting
        batch = [waiting.popleft() for _ in range(min(self._batch, len(waiting)))]
        self._under_way.append(batch)
        self._sent += len(batch)
        self._sink.submit(batch)

    def close(self) -> None:
        """Close the sink. In-flight records may still be written, which the next link detects when it opens."""
        self._sink.close()

    def _drop(self, place: int) -> int:
        """Discard the records up to a position, and return their number."""
        gone: list[Out] = []
        while self._under_way and self._under_way[0][0].place <= place:
            batch = self._under_way.popleft()
            landed = len(batch) if batch[-1].place <= place else bisect_right(batch, place, key=_place_of)
            gone += batch[:landed]
            if landed < len(batch):
                self._under_way.appendleft(batch[landed:])
        self._sent -= len(gone)
        while self._waiting and self._waiting[0].place <= place:
            gone.append(self._waiting.popleft())
        self.size -= sum([len(record.value or b"") for record in gone])
        return len(gone)
