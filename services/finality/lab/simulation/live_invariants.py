"""Checks the invariants that must hold at every moment, whenever a record is written.

| finding | meaning |
| --- | --- |
| TICK_AHEAD | log time advanced to a time that a quorum of clocks had not reached |
| LOG_AHEAD | a standby had an outcome before it had the events that caused it (I9) |
"""

from __future__ import annotations

from functools import partial

import msgspec

from finality.core.log.accept_blocks import Block, decode_log_record
from finality.core.log.partition_copy import InputTail
from finality.core.records import COPY, KIND, TICK, Record
from finality.lab.simulation.models.kafka import Partition
from finality.lab.simulation.places import Place
from finality.lab.simulation.scheduler import SECOND
from finality.lab.simulation.simulated_process import WALL
from finality.lab.simulation.simulated_site import PARTITIONS, VOTERS, SimulatedSite
from finality.verify import CheckFailure

_RECENT = 15 * SECOND


class TickWatch:
    """Compares every tick that is written with the voters' clocks at that moment."""

    def __init__(self, site: SimulatedSite) -> None:
        self._site = site
        self._before: list[tuple[int, int]] = []  # Pairs of a time and the quorum's clock error at that time.
        self.findings: list[CheckFailure] = []
        site.cluster.watches.append(self._see)

    def note_clocks(self) -> None:
        """Record the quorum's clock error.

        Call this whenever a clock changes, since an earlier tick may be in flight.
        """
        skews = sorted(
            (self._site.processes[name].skew for name in VOTERS if name in self._site.processes), reverse=True
        )
        now = self._site.world.now
        self._before = [row for row in self._before if now - row[0] < _RECENT]
        self._before.append((now, skews[1] if len(skews) > 1 else 0))

    def _see(self, place: Partition, record: Record) -> None:
        if place.topic != "input" or (KIND, TICK) not in record.headers:
            return
        self.note_clocks()
        at = int(msgspec.json.decode(record.value or b"{}")["at"])
        latest = WALL + self._site.world.now + max(skew for _, skew in self._before)
        if at > latest:
            ahead = (at - latest) / SECOND
            self.findings.append(
                CheckFailure("TICK_AHEAD", f"partition {place.number}", f"{ahead:.3f} s before its time")
            )


class CopyWatch:
    """Compares every block that is copied to a site with how far that site's input has been copied."""

    def __init__(self, site: SimulatedSite) -> None:
        self.findings: list[CheckFailure] = []
        if site.second is not None:
            for place in site.places:
                self._watch(place)
            site.on_new_place.append(self._watch)

    def _watch(self, place: Place) -> None:
        inputs = [InputTail(place.home, chained=False) for _ in range(PARTITIONS)]
        for tail, partition in zip(inputs, place.cluster.topics["input"], strict=True):
            for record in partition.records:
                tail.take(record)
        place.cluster.watches.append(partial(self._see, inputs))

    def _see(self, inputs: list[InputTail], place: Partition, record: Record) -> None:
        if place.topic == "input":
            inputs[place.number].take(record)
        elif place.topic == "log" and COPY in dict(record.headers):
            block = decode_log_record(record.value)
            known = inputs[place.number].place
            if isinstance(block, Block) and block.position > known:
                self.findings.append(
                    CheckFailure("LOG_AHEAD", f"partition {place.number}", f"{block.position} > {known}")
                )
