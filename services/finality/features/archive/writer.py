"""Brings an archive up to date with the active site, and with every site that was active before.

The writer keeps no state of its own: the file names in the archive show where to continue. It fetches the topics' end
offsets in the order snapshot, log, input, control, and writes them in the opposite order. Whenever it is killed, the
archive therefore has everything that its files refer to.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from itertools import islice, takewhile

from finality.core.alerts import TASK_FAILED
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import FinalityError, IntegrityFault, Retry, UsageError
from finality.core.interfaces import Log
from finality.core.quorum.snapshot import Snapshot, Unreadable
from finality.core.quorum.state_topic import decode_commit
from finality.core.records import Record
from finality.features.archive.layout import FORMAT, SEGMENT_BYTES, Span, Stream, Track, line_of, streams_in
from finality.features.archive.notes_topic_copy import NotesWriter
from finality.features.archive.store import Store
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.msk_login import how_to_grant
from finality.kafka.client.read_to_end import describe, end_offsets, last_records, read_to_end, start_offsets
from finality.kafka.setup.permissions import Right, missing_rights
from finality.kafka.snapshots_topic import continued_snapshots, read_checkpoint
from finality.runtime.failure_alerts import FAILURES
from finality.settings import Context
from finality.site.active_site import leading_site
from finality.site.open_site import OpenSite, open_site


class ArchiveWriter:
    """Copies new records and snapshots to an archive.

    `written` counts bytes, and `gaps` the gaps that it has found. `last_gap_ms` is when the newest gap in the archive
    was found. `progress` is called after each file.
    """

    def __init__(self, context: Context, store: Store, log: Log, progress: Callable[[], None] = lambda: None) -> None:
        self._context = context
        self._store = store
        self._log = log
        self._progress = progress
        self._snapshot_ms = parse_written_duration(context.snapshots.interval) // 10**6
        self._tracks: dict[tuple[str, str, int], Track] = {}
        self._notes: dict[str, NotesWriter] = {}
        self.written = self.gaps = self.last_gap_ms = 0
        self.partitions_done = 0

    def write(self) -> list[str]:
        """Archive everything that is new. Returns the sites that are now archived, the active one first."""
        streams = streams_in(self._store)
        active = leading_site(self._context)
        self._write_site(active, streams)
        self._write_notes(active)
        done = [active.name]
        # A former active site may become active again, and its stream would then have a gap.
        for name in sorted({stream.site for stream in streams} & self._context.sites.keys() - {active.name}):
            try:
                site = open_site(self._context, name)
                if self._stream_of(site).name in {stream.name for stream in streams}:
                    self._write_site(site, streams)
                    done.append(name)
            except FinalityError as error:
                self._log.event("archive_skipped", f"the former active site {name} was skipped: {error}", "warning")
        return done

    def _stream_of(self, site: OpenSite) -> Stream:
        ids = " ".join(describe(site.kafka, site.names.topic(kind))[0] for kind in ("input", "log"))
        return Stream(FORMAT, *site.home, sha256(ids.encode()).hexdigest()[:8], _now(), site.genesis_value.decode())

    def _write_site(self, site: OpenSite, streams: list[Stream]) -> None:
        stream = self._stream_of(site)
        if any(other.genesis != stream.genesis for other in streams):
            raise UsageError(f"archive {self._store.location} belongs to another installation; choose another location")
        if all(other.name != stream.name for other in streams):
            stream.save(self._store)
            self._log.event("archive_started", f"archiving site {site.name} as {stream.name}", "info")
        try:
            for partition in range(site.genesis.partitions):
                self._write_partition(site, stream, partition)
                self.partitions_done += 1
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            raise Retry(f"retention deleted records of site {site.name} while they were being archived") from None

    def _write_notes(self, site: OpenSite) -> None:
        """Archive the notes topic. It comes last, so that it includes the results of the archived action requests."""
        if missing := missing_rights(site.kafka, [Right("topic", site.names.notes, False, "READ")]):
            text = f"the archive lacks the notes, because the archiver needs {missing[0]} at {site.name}"
            FAILURES.report(TASK_FAILED, "archive-notes", f"{text}; {how_to_grant(site.kafka.options)}")
            return
        FAILURES.resolve(TASK_FAILED, "archive-notes")
        stream = self._stream_of(site)
        if stream.name not in self._notes:
            self._notes[stream.name] = NotesWriter(self._store, stream)
        with suppress(TopicAbsent):
            self.written += self._notes[stream.name].write(site)

    def _write_partition(self, site: OpenSite, stream: Stream, partition: int) -> None:
        places = {"log": partition, "input": partition, "control": 0}
        topics = {kind: site.names.control if kind == "control" else site.names.topic(kind) for kind in places}
        tracks = {kind: self._track(stream, kind, number) for kind, number in places.items()}
        stored = self._track(stream, "snapshots", partition)
        firsts = {kind: start_offsets(site.kafka, topics[kind], (at,))[at] for kind, at in places.items()}
        restart = _run_start(tracks["input"], firsts["input"])
        snapshots = self._due_snapshots(site, stored, restart)
        ends = {kind: end_offsets(site.kafka, topics[kind], (at,))[at] for kind, at in places.items()}
        for kind in reversed(places):
            self._copy(site, kind, tracks[kind], Span(firsts[kind], ends[kind]))
        for snapshot in snapshots:
            self.written += stored.add_snapshot(snapshot, _now())

    def _track(self, stream: Stream, kind: str, partition: int) -> Track:
        key = (stream.name, kind, partition)
        if key in self._tracks:
            self._tracks[key].refresh()
        else:
            self._tracks[key] = Track(self._store, stream, kind, partition)
        self.last_gap_ms = max([self.last_gap_ms, *(gap.time for gap in self._tracks[key].gaps)])
        return self._tracks[key]

    def _due_snapshots(self, site: OpenSite, stored: Track, restart: int) -> list[Snapshot]:
        """Return the state snapshots that must be archived now.

        The oldest retained snapshot is included if the input since offset `restart` has none to start from. The current
        checkpoint is included once the snapshot interval has passed.
        """
        partition = stored.partition
        last = stored.files[-1] if stored.files else None
        known = last.first if last is not None else 0
        found = list(islice(continued_snapshots(site.kafka, site.names, partition), 1)) if known < restart else []
        known = found[0].marker.offset + 1 if found else known
        if not found and last is not None and abs(_now() - last.time) < self._snapshot_ms:
            return []
        newest = last_records(site.kafka, site.names.topic("state"), partition, 1, "read_committed")
        marker = decode_commit(newest[0].value or b"") if newest else None
        if marker is None or marker.offset < known:
            return found
        checkpoint = read_checkpoint(site.kafka, site.names, partition)
        if isinstance(checkpoint, Unreadable):
            text = f"partition {partition}: {checkpoint.origin} was not archived, because {checkpoint.reason}"
            self._log.event("snapshot_skipped", text, "warning", partition=partition)
        return [*found, checkpoint] if isinstance(checkpoint, Snapshot) else found

    def _copy(self, site: OpenSite, kind: str, track: Track, retained: Span) -> None:
        start = retained.first if (archived := track.end) is None else archived
        if start > retained.end:
            raise IntegrityFault(
                "LOG_SHRUNK",
                f"{track.folder} reaches offset {start}, but the topic at site {site.name} ends at {retained.end}; "
                "keep this archive, and continue in a new location",
            )
        if start < retained.first:
            self._record_gap(track, Span(start, retained.first))
            start = retained.first
        if start == retained.end:
            return
        if kind == "control":
            records = read_to_end(site.kafka, site.names.control, 0, start)
        else:
            records = site.records(kind, track.partition, start)
        lines: list[bytes] = []
        size = 0
        last = None
        for last in takewhile(lambda record: record.offset < retained.end, records):
            lines.append(line_of(last))
            size += len(lines[-1])
            if size >= SEGMENT_BYTES:
                start = self._write_segment(track, start, last, lines)
                lines = []
                size = 0
        if lines and last is not None:
            self._write_segment(track, start, last, lines)

    def _write_segment(self, track: Track, start: int, last: Record, lines: list[bytes]) -> int:
        self.written += track.add_segment(Span(start, last.offset + 1), last.timestamp, lines)
        self._progress()
        return last.offset + 1

    def _record_gap(self, track: Track, lost: Span) -> None:
        self.last_gap_ms = _now()
        track.add_gap(lost, self.last_gap_ms)
        self.gaps += 1
        text = (
            f"retention deleted the offsets {lost.first} to {lost.end - 1} of {track.folder} before they were "
            "archived; the archive continues after them"
        )
        self._log.event("archive_gap", text, "error", since=lost.first, upto=lost.end)


def _run_start(track: Track, retained_from: int) -> int:
    """Return the offset from which the partition's archive will have no gaps once it is up to date."""
    if (end := track.end) is None or end < retained_from:
        return retained_from
    return max([track.files[0].first, *(gap.end for gap in track.gaps)])


def _now() -> int:
    return time.time_ns() // 10**6
