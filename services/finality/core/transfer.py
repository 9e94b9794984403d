"""A link: what lies between a source partition and one target partition that is derived from it. Pure.

Position is in the data: each record carries its *place* in the source (an index, or a position), and the target's own
accepted tail says where to go on. So a link keeps what it handed over until the target is known to hold it. When the
sink begins again, for whatever reason, it says what it found there; what the target lacks is handed over once more,
what it holds is dropped. Nothing is inferred from one target about another, and no offsets are stored.

Two sinks stand behind the same port: transactions, for readers that know nothing of us (projector), and a stream, for
readers that run acceptance (copier).
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from operator import attrgetter

from finality.core.errors import IntegrityFault
from finality.core.interfaces import Sink
from finality.core.records import Out

__all__ = ["Transfer"]

_place_of = attrgetter("place")


class Transfer:
    """See the module's head. name: of the target, for messages. batch: records handed over at once.

    tail: greatest place that the target holds, -1 before it was asked. opened: how many times the sink began. size: of
    the values that it keeps, in bytes.
    """

    def __init__(self, name: str, sink: Sink, batch: int) -> None:
        self._name = name
        self._sink = sink
        self._batch = batch
        self._waiting: deque[Out] = deque()
        self._under_way: deque[list[Out]] = deque()  # as they were handed over, less what has landed
        self._sent = 0  # records in there
        self.tail = -1
        self.opened = 0
        self.size = 0

    def __len__(self) -> int:
        """Records that the target is not known to hold."""
        return len(self._waiting) + self._sent

    def put(self, record: Out) -> None:
        """Take the next record, in the order of places; dropped when the target holds it."""
        if record.place > self.tail:
            self._waiting.append(record)
            self.size += len(record.value or b"")

    def poll(self) -> int:
        """Listen to the sink; how many records have reached the target since the last call. Raises named faults."""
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

    @property
    def ready(self) -> bool:
        """Something waits, and the sink takes it now."""
        return bool(self._waiting) and self._sink.ready

    def send(self) -> None:
        """Hand over the next batch. Only while `ready`."""
        waiting = self._waiting
        batch = [waiting.popleft() for _ in range(min(self._batch, len(waiting)))]
        self._under_way.append(batch)
        self._sent += len(batch)
        self._sink.submit(batch)

    def close(self) -> None:
        """Stop; what is under way may land, the next link finds out."""
        self._sink.close()

    def _drop(self, place: int) -> int:
        """Forget the records up to a place; how many there were."""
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
