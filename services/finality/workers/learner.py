"""The learner: a non-voting replica that folds the input and reports where its entries differ from the quorum's.

It is for testing a new build against real input before that build becomes a voter. It continues after a difference,
needs no Redis, and does not affect the other replicas.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from finality.core.alerts import Alert
from finality.core.batch_size import Portion
from finality.core.interfaces import Alerts, Log, RecordReader
from finality.core.jobs.state import State
from finality.core.log.accept_input import Home, InputTip, accept_input
from finality.core.log.genesis import Genesis, decode_genesis
from finality.core.log.read_entries import LogStart, LogView
from finality.core.metrics import MetricSample, by_label
from finality.core.plurals import counted
from finality.core.quorum.compare_learner_entries import Comparison
from finality.core.quorum.earlier_fold import EarlierFold, fold_of
from finality.core.quorum.state_topic import CommitRecord

_WAITING = 100_000  # the most entries of one side that may be buffered while the other catches up


class LearnerStart(NamedTuple):
    """A certified state to start from instead of the genesis, and its position in both logs."""

    state: State
    marker: CommitRecord


class _Place:
    """The learner's state for one partition: its fold, its log reader and their comparison.

    `skipped` is the number of entries before the state that it started from.
    """

    def __init__(
        self,
        genesis_value: bytes,
        partition: int,
        home: Home,
        start: LearnerStart | None,
        new_state: Callable[[Genesis], State],
    ) -> None:
        self.genesis = decode_genesis(genesis_value)
        self.fold = fold_of(self.genesis, new_state(self.genesis) if start is None else start.state)
        if start is None:
            self.input = InputTip()
            self.skipped = 0
            self.log = LogView(genesis_value, partition, home)
        else:
            marker = start.marker
            assert marker.tip is not None
            self.input = marker.after
            self.skipped = marker.index
            self.log = LogView(genesis_value, partition, home, LogStart(marker.tip, marker.block_offset))
        self.comparison = Comparison()

    @property
    def is_level(self) -> bool:
        """Whether this learner's fold has caught up with the certified log."""
        return self.input.position >= self.log.tip.position > 1


class Learner:
    """The learner service. `name` is its replica ID in alerts, and `starts` is for partitions whose input has
    expired. `new_state` returns the state at the genesis for any other partition.
    """

    def __init__(
        self,
        genesis_value: bytes,
        partitions: Iterable[int],
        home: Home,
        name: str,
        readers: tuple[RecordReader, RecordReader],
        alerts: Alerts,
        log: Log,
        starts: Mapping[int, LearnerStart] | None = None,
        new_state: Callable[[Genesis], State] = State,
    ) -> None:
        self._home = home
        self._name = name
        self._input, self._certified = readers
        self._alerts = alerts
        self._log = log
        self._caught_up = False
        self._portion = Portion(1_000)
        self.places = {one: _Place(genesis_value, one, home, (starts or {}).get(one), new_state) for one in partitions}

    def step(self) -> int:
        """Run one iteration, and return the number of records read. Reading pauses on a log that is far ahead."""
        read = 0
        own, certified = (max(sizes) for sizes in zip(*self._waiting(), strict=True))
        if certified <= _WAITING:
            for record in self._certified.poll(1_000, 0):
                place = self.places[record.partition]
                rows = [row for row in place.log.read(record) if row.number > place.skipped]
                place.comparison.feed((), [(row.position, row.number, row.entry) for row in rows])
                read += 1
        if own <= _WAITING or certified > _WAITING:
            records = self._input.poll(self._portion.count, 0.005)
            self._portion.learn(records)
            for record in records:
                self._fold(self.places[record.partition], record.key, record.value, record.headers)
                read += 1
        for place in self.places.values():
            place.comparison.compare(min(place.input.position + 1, place.log.tip.position))
        self._alerts.show(self._differences(), self.places)
        if not self._caught_up and not read and all(place.is_level for place in self.places.values()):
            self._caught_up = True
            self._tell()
        return read

    def metrics(self) -> list[MetricSample]:
        """Return the service's metrics."""
        return by_label("finality_compared_entries_total", self._counts())

    def close(self) -> None:
        """Log a summary of the comparison."""
        self._tell()

    def _counts(self) -> Counter[str]:
        return sum((place.comparison.counts for place in self.places.values()), start=Comparison().counts)

    def _tell(self) -> None:
        counts = self._counts()
        told = "; ".join(f"{name} {count:,}" for name, count in counts.most_common())
        line = (
            f"{self._name} compared {counted(counts.total(), 'entry', 'entries', grouped=True)} with the quorum's: "
            f"{told or 'none'}"
        )
        if skipped := sum(place.skipped for place in self.places.values()):
            line += f"; it skipped {counted(skipped, 'earlier entry', 'earlier entries', grouped=True)}"
        self._log.event("compared", line, "info", entries=counts.total(), equal=counts["EQUAL"], skipped=skipped)

    def _waiting(self) -> list[tuple[int, int]]:
        return [place.comparison.waiting for place in self.places.values()]

    def _fold(
        self, place: _Place, key: bytes | None, value: bytes | None, headers: Iterable[tuple[str, bytes | None]]
    ) -> None:
        answer = accept_input(key, value, tuple(headers), place.input, self._home)
        if isinstance(answer, str):
            return
        place.input = answer.tip
        position = answer.tip.position
        if position > 1:
            made = place.fold.step(position, answer.kind, key, value, answer.headers)
            place.comparison.feed([(position, row.index, row.entry) for row in made], ())
            if isinstance(place.fold, EarlierFold):
                place.fold = fold_of(place.genesis, place.fold.state)

    def _differences(self) -> list[Alert]:
        """Return one alert for each partition with differences, which gives the first one and their number."""
        found = []
        for partition, place in self.places.items():
            first = min(place.comparison.first.values(), key=lambda row: row.position, default=None)
            if first is None:
                continue
            count = place.comparison.counts.total() - place.comparison.counts["EQUAL"]
            where = f"{self._home.site} partition {partition}, {self._name}"
            text = (
                f"DIFFERS: {where}: this learner disagrees with the quorum; first at index {first.number} (input "
                f"position {first.position}), {first.name}; {count} so far. Do not make it a voter until you know why"
            )
            cause = first.name
            site = self._home.site
            found.append(Alert("DIFFERS", site, self._name, partition, cause, text, first.number, first.position))
        return found
