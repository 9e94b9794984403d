"""Keeps the index up to a site's certified log: one step reads a little and writes it, with its place in the log.

A file that was kept goes on at its place. A partition is begun anew where the log does not hold that place any more, or
is shorter; what retention took from the log's beginning, the fold's flushed state still knows of jobs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from hashlib import sha256
from itertools import islice
from pathlib import Path
from typing import Protocol

from finality.core.interfaces import RecordReader
from finality.core.log.read_entries import CertifiedEntry, LogStart, LogView
from finality.core.results.achievement import Achieved
from finality.core.results.read_model import Checkpoint, decode_checkpoint, encode_checkpoint
from finality.index.tables import open_tables
from finality.index.write_index import Change, Ended, IndexWriter, Mark, change_of, ended_of, remembered
from finality.kafka.client.read_to_end import describe, end_offsets
from finality.site.log_reader import LogReader, open_log, origin_of, start_at, view_of
from finality.site.open_site import OpenSite

__all__ = ["LogFollower", "follow_site", "history_id"]

_RECORDS = 200  # of a step; a block has up to thousands of entries
_ROWS = 5_000  # remembered jobs of one write


class Tell(Protocol):
    """Takes what has just been written. numbers: how far each partition of it was read."""

    def __call__(self, changes: Sequence[Change], numbers: Mapping[int, int]) -> None: ...


Other = Callable[[int, CertifiedEntry], None]


class LogFollower:
    """See the module's head. views: at the place where the log is read on. other: takes entries, with their partition,
    that say nothing of how a job stands."""

    def __init__(
        self,
        writer: IndexWriter,
        views: Mapping[int, LogView],
        log: RecordReader,
        tell: Tell,
        other: Other = lambda partition, entry: None,
    ) -> None:
        self._writer = writer
        self._log = LogReader(views, log)
        self._tell = tell
        self._other = other

    def step(self, timeout_s: float = 0.25) -> int:
        """Read, write, tell. How many log records that were. Raises as `RecordReader.poll` does, and goes on after."""
        count = 0
        newest: dict[str, Change] = {}
        marks: dict[int, Mark] = {}
        ended: dict[Ended, Achieved] = {}
        for record, entries, tip in self._log.poll(_RECORDS, timeout_s):
            count += 1
            for attested in entries:
                change = change_of(attested, record.partition, record.timestamp)
                if change is None:
                    self._other(record.partition, attested)
                    continue
                if (found := ended_of(change.said)) is not None:
                    place, more = found
                    before = ended.get(place, Achieved())
                    ended[place] = Achieved(before.met + more.met, before.missed + more.missed)
                newest.pop(change.said.job, None)
                newest[change.said.job] = change
            mark = encode_checkpoint(Checkpoint("", record.offset + 1, tip))
            marks[record.partition] = Mark(mark, record.timestamp, tip.index)
        if marks:
            self._writer.write(newest.values(), marks, ended)
            self._tell(list(newest.values()), {partition: mark.number for partition, mark in marks.items()})
        return count

    @property
    def rows(self) -> int:
        """Written since it began."""
        return self._writer.rows

    def numbers(self) -> dict[int, int]:
        """The newest entry that was read, by partition."""
        return {partition: view.tip.index for partition, view in self._log.views.items()}

    def epoch(self) -> int:
        """That all partitions have reached."""
        return min((view.tip.epoch for view in self._log.views.values()), default=1)

    def leads(self) -> bool:
        """The log says that its own site leads."""
        return all(view.tip.active == view.home for view in self._log.views.values())

    def behind(self) -> int:
        """Log records that are known to be there and not read, -1 when the end is not known."""
        lag = self._log.lag()
        return -1 if lag is None else lag

    def heard_s(self) -> float:
        """When the brokers last said where the log ends, by a clock that never goes back; 0 before that."""
        return self._log.ends_fetched_at() / 1e9

    def close(self) -> None:
        """Free the connection and the file."""
        self._log.close()
        self._writer.close()


def history_id(site: OpenSite) -> str:
    """Names a history; the same at every site that holds it."""
    return sha256(site.genesis_value).hexdigest()[:16]


def follow_site(site: OpenSite, path: Path, tell: Tell, other: Other = lambda partition, entry: None) -> LogFollower:
    """The follower of a site's log, from where the file stands.

    Raises `UsageError`, `DependencyError`.
    """
    history = f"{site.genesis.nonce} {site.home.site} {site.home.generation} {site.names.topic('log')}"
    history += " " + describe(site.kafka, site.names.topic("log"))[0]  # A replaced cluster has other offsets.
    writer = IndexWriter(open_tables(path, history))
    partitions = range(site.genesis.partitions)
    known, ends = writer.marks(), end_offsets(site.kafka, site.names.topic("log"), partitions)
    starts: dict[int, LogStart | None] = {}
    for partition in partitions:
        mark = decode_checkpoint(known.get(partition, b""), view_of(site, partition).tip.stream)
        is_kept = mark is not None and (mark.offset <= ends[partition] or site.is_mirrored)
        origin = origin_of(site, partition, mark.offset if mark is not None and is_kept else 0)
        if origin is not None or not is_kept:
            writer.forget(partition)
            mark = None
        if origin is not None:
            mark = Checkpoint("", origin.offset, origin.tip)
            changes = (remembered(job, word, partition) for job, word in origin.words)
            for some in _parts(changes):
                writer.write(some, {})
            writer.write((), {partition: Mark(encode_checkpoint(mark), 0, mark.tip.index)})
        starts[partition] = start_at(mark)
    views, log = open_log(site, starts)
    return LogFollower(writer, views, log, tell, other)


def _parts(changes: Iterable[Change]) -> Iterable[list[Change]]:
    rows = iter(changes)
    while some := list(islice(rows, _ROWS)):
        yield some
