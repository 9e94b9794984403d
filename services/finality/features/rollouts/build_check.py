"""Replays one partition with this build, without voting, and counts the entries that differ from the certified log.

The command takes 5, 20, 50 and 100 % of the partitions, and stops after the first share that has a difference. A site
whose log is empty passes.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import closing
from math import ceil

import msgspec

from finality.core.alerts import Alert
from finality.core.errors import DependencyError, FinalityError
from finality.core.log.accept_blocks import LogTip
from finality.core.quorum.compare_learner_entries import Difference
from finality.core.quorum.snapshot import Snapshot
from finality.kafka.client.read_to_end import start_offsets
from finality.kafka.snapshots_topic import continued_snapshots, read_checkpoint
from finality.runtime.learner_start import first_state, is_certified, restored_state
from finality.runtime.service_log import ServiceLog
from finality.site.open_site import OpenSite
from finality.workers.learner import Learner, LearnerStart

_SHARES = (5, 20, 50, 100)
_STALLED_S = 60.0
_SHOWN = 2_000  # characters of an entry


class Example(msgspec.Struct, frozen=True):
    """The first differing entry found for one cause.

    `own` is this build's entry and `certified` the log's. One of them may be empty.
    """

    cause: str
    position: int
    own: str
    certified: str


class PartitionResult(msgspec.Struct, frozen=True):
    """The result for one partition: the number of entries `compared`, and of `differences` by cause."""

    partition: int
    compared: int
    differences: dict[str, int]
    examples: list[Example]


class _NoAlerts:
    """An `Alerts` that does nothing, because a check only reads and raises no system alert."""

    def show(self, standing: Iterable[Alert], judged: Collection[int] = ()) -> None:
        """Ignore the system alerts."""

    def close(self) -> None:
        """Do nothing, because there is nothing to release."""


def waves(partitions: int) -> Iterator[tuple[int, range]]:
    """Divide the partitions into waves of 5, 20, 50 and 100 %.

    Yield each wave's cumulative share and new partitions.
    """
    done = 0
    for share in _SHARES:
        if (upto := ceil(partitions * share / 100)) > done:
            yield round(100 * upto / partitions), range(done, upto)
            done = upto


def check_partition(
    site: OpenSite, partition: int, tip: LogTip, entries: int, shown: Callable[[int], None]
) -> PartitionResult:
    """Recompute about `entries` recent entries of a partition with this build, and compare them with the certified log.

    The comparison ends at `tip`, the log's last entry, at the latest. Raises `DependencyError` if the logs cannot be
    read.
    """
    checkpoint = None if site.is_mirrored else read_checkpoint(site.kafka, site.names, partition)
    snapshot = _earlier_state(site, partition, tip.index - entries)
    start = None
    for saved in (checkpoint, snapshot):
        if isinstance(saved, Snapshot) and (saved is snapshot or is_certified(site, partition, saved)):
            state = restored_state(site, saved)
            if state is None:
                return _failed(partition, 0, "STATE", saved.marker.position, "this build cannot load the saved state")
            start = LearnerStart(state, saved.marker) if saved is snapshot else None
    with (
        closing(site.reader("input", {partition: start.marker.offset + 1 if start else 0})) as inputs,
        closing(site.reader("log", {partition: start.marker.block_offset if start else 0})) as log,
    ):
        starts = {partition: start} if start else {}
        readers = (inputs, log)
        silent = ServiceLog(lambda *_: None)
        learner = Learner(
            site.genesis_value, [partition], site.home, "", readers, _NoAlerts(), silent, starts, first_state
        )
        return _compare(learner, partition, tip, entries, shown)


def _earlier_state(site: OpenSite, partition: int, index: int) -> Snapshot | None:
    """Return the newest certified snapshot at or before the entry `index`, or else the oldest one.

    None means that the replay starts at the beginning of the log.
    """
    if site.is_mirrored:
        return None
    is_whole = not any(
        start_offsets(site.kafka, site.names.topic(one), (partition,))[partition] for one in ("input", "log")
    )
    chosen = None
    for snapshot in () if is_whole and index <= 0 else continued_snapshots(site.kafka, site.names, partition):
        if snapshot.marker.index > index and (is_whole or chosen is not None):
            break
        chosen = snapshot if is_certified(site, partition, snapshot) else chosen
    if chosen is None and not is_whole:
        raise DependencyError(f"partition {partition} has no saved state to start from; let a reconciler save one")
    return chosen


def _compare(
    learner: Learner, partition: int, tip: LogTip, entries: int, shown: Callable[[int], None]
) -> PartitionResult:
    place = learner.places[partition]
    heard = time.monotonic()
    counts = place.comparison.counts
    while counts.total() < entries and tip.index > place.skipped:
        if place.log.tip.index >= tip.index and place.input.position >= place.log.tip.position:
            place.comparison.compare_last(place.log.tip.position)
            break
        try:
            heard = time.monotonic() if learner.step() else heard
        except FinalityError:
            raise
        except Exception as error:
            return _failed(partition, counts.total(), "CRASH", place.input.position, f"{type(error).__name__}: {error}")
        if time.monotonic() - heard > _STALLED_S:
            raise DependencyError(f"partition {partition} delivered nothing for {_STALLED_S:g} s; check its brokers")
        shown(counts.total())
    differences = {cause: count for cause, count in counts.items() if cause != "EQUAL"}
    return PartitionResult(partition, counts.total(), differences, list(map(_example, place.comparison.first.values())))


def _example(found: Difference) -> Example:
    own, certified = (entry.decode(errors="replace")[:_SHOWN] for entry in (found.own, found.certified))
    return Example(found.name, found.position, own, certified)


def _failed(partition: int, compared: int, cause: str, position: int, text: str) -> PartitionResult:
    return PartitionResult(partition, compared, {cause: 1}, [Example(cause, position, text[:_SHOWN], "")])
