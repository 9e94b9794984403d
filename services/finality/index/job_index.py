"""The job index of one process, shared by every component that needs it.

The index has no thread of its own. Each component calls `step` from its loop. One caller does the work, and callers
that arrive meanwhile wait for that step and receive its result or its error. Every component therefore sees in its own
loop when Kafka is unreachable, and the index advances as long as any component runs.

Queries are answered at any time from what the file holds. If the log does not continue where the index stopped, the
index is compared with the log again. New topics after a failback are found within a minute.

If the index itself fails, as on a full disk, it raises a system alert and reopens its file until that works. Its
callers see an unavailable dependency meanwhile. A damaged file is set aside first, so the index is rebuilt.

With `index.url`, the index is in PostgreSQL. Indexers write it, and a step here only reads what they have written.
"""

from __future__ import annotations

import sqlite3
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from finality.clock import SystemClock
from finality.core.alerts import COMPONENT_FAILED
from finality.core.errors import DependencyError, FinalityError, IntegrityFault, Retry, UsageError
from finality.core.interfaces import Clock
from finality.core.log.read_entries import CertifiedEntry
from finality.core.metrics import MetricSample
from finality.core.progress import Work
from finality.index.catch_up_status import CATCHING_UP, Backlog, catching_up_with
from finality.index.database import UNAVAILABLE, IndexDamaged, IndexPending, IndexUnusable
from finality.index.file_errors import write_error
from finality.index.follow_log import LogFollower, follow_site
from finality.index.horizon import horizon_of
from finality.index.index_file import IndexFile
from finality.index.past_entries import complete_since
from finality.index.postgres.shared_index import SharedIndex
from finality.index.read_index import IndexReader
from finality.index.write_index import Change
from finality.runtime.failure_alerts import FAILURES, describe_error
from finality.runtime.read_batching import BEAT_S
from finality.runtime.stages import Stage
from finality.settings import Context
from finality.site.open_site import OpenSite, open_site

_GLANCE_S = 0.001  # With no time at all, the follower would also write a burst in small batches.
_LOOK_S = 30.0  # between two checks for new topics while the log is idle
_TIMEOUT_S = 2.0
_REOPEN_S = 5.0
_PENDING_S = 60.0  # An index that waits for its indexers for longer than this has failed.
_SUBJECT = "index"
_PRUNE_S = 600.0  # between two checks for old jobs


class Subscriber:
    """Receives what the index reads. Calls come one at a time, from whichever thread is running the step."""

    def started(self, site: OpenSite, numbers: Mapping[int, int], epoch: int) -> None:
        """Called when reading starts or restarts after these entry numbers. The index holds everything before them."""

    def written(self, changes: Sequence[Change], numbers: Mapping[int, int], epoch: int) -> None:
        """Called after the index has stored these changes of jobs."""

    def other(self, partition: int, entry: CertifiedEntry) -> None:
        """Called for each entry that does not describe the state of a job, such as a command."""


class _Progress(NamedTuple):
    """The follower's state after a step, for threads that must not touch the follower."""

    leads: bool = False
    behind: int = -1
    heard_s: float = 0.0
    rows: int | None = None
    is_far_behind: bool = False
    entries: float = 0.0


class JobIndex:
    """The index of a site. `file` keeps it across restarts; None uses a temporary file. `jobs` answers queries.

    `shared` is the index in PostgreSQL, if one is configured. The file is then not used.
    """

    def __init__(self, context: Context, site: str, file: Path | None, clock: Clock | None = None) -> None:
        self._clock = clock or SystemClock()
        self._context = context
        self._name = site
        self.retention_s = context.index.retention_days * 86_400
        self.shared = SharedIndex.of(context, site)
        is_temporary = file is None and self.shared is None
        self._folder = tempfile.TemporaryDirectory(prefix="finality-index-") if is_temporary else None
        self._path = file or Path(self._folder.name if self._folder else "") / "index.sqlite"
        self._file = IndexFile(self._path)
        self._must_report_loss = False
        self._site: OpenSite | None = None
        self._follower: LogFollower | None = None
        self._progress = _Progress()
        self._looked = 0.0
        self._lock = threading.Lock()
        self._running: Future[int] | None = None
        self._subscribers: tuple[Subscriber, ...] = ()
        self._started: list[Subscriber] = []
        self._backlog = Backlog()
        self._prune_at = self._reopen_at = self._pending_since = 0.0
        self._paused_until_s = 0.0
        self._failure = ""
        self._has_opened = False
        self._must_rebuild = False
        self._stage = Stage(_SUBJECT, self._ask_to_rebuild)
        self._stage.open()
        self.jobs = IndexReader(self.shared or self._path, 24)  # Exports and reports can hold 16 connections.
        self.jobs.catching_up = CATCHING_UP

    def subscribe(self, subscriber: Subscriber) -> None:
        """Add a subscriber. The next step calls its `started` before anything else."""
        with self._lock:
            self._subscribers = (*self._subscribers, subscriber)

    def unsubscribe(self, subscriber: Subscriber) -> None:
        """Remove a subscriber from the next step on."""
        with self._lock:
            self._subscribers = tuple(row for row in self._subscribers if row is not subscriber)

    def step(self, may_wait: bool = True) -> int:
        """Index a few log records and return their number. Raises `DependencyError` while Kafka is unreachable.

        Without `may_wait`, it waits neither for new records nor for another thread's step.
        """
        with self._lock:
            running = self._running or Future()
            is_mine = self._running is None
            self._running = running
        if not is_mine:
            return running.result() if may_wait else 0
        try:
            count = self._advance_or_recover(BEAT_S if may_wait else _GLANCE_S)
            self._stage.sample(self._work)
            running.set_result(count)
            return count
        except BaseException as error:
            running.set_exception(error)
            self._stage.sample(partial(self._work, str(error)))
            raise
        finally:
            with self._lock:
                self._running = None

    def pause(self, seconds: float) -> None:
        """Index nothing for this long, so that more urgent work gets the interpreter. Any thread may call this."""
        self._paused_until_s = self._now_s() + seconds

    def check_topics_soon(self) -> None:
        """Look for a new topic generation at the next idle step."""
        self._looked = self._now_s() - _LOOK_S

    def opened(self) -> OpenSite:
        """Return the opened site. Raises `Retry` until its Kafka has responded once."""
        if self._site is None:
            raise Retry(f"Kafka at site {self._name} has not responded yet; retry in a moment")
        return self._site

    def leads(self) -> bool:
        """Whether the site's own log names it as the active site."""
        return self._progress.leads

    def behind(self) -> int:
        """The number of log records that are not indexed yet, or -1 if that is unknown or understates the work."""
        return -1 if self._progress.is_far_behind else self._progress.behind

    def entries_behind(self) -> float:
        """An estimate of the certified entries that are not indexed yet."""
        return self._progress.entries

    def heard_s(self) -> float:
        """The monotonic time at which the brokers last reported the end of the log."""
        return self._progress.heard_s

    def metrics(self) -> list[MetricSample]:
        """The metrics of the index."""
        behind = self._progress.behind
        rows = self._progress.rows
        if rows is None:
            return []
        return [MetricSample("finality_index_rows_total", rows), MetricSample("finality_index_lag_records", behind)]

    def close(self) -> None:
        """Release files and connections. No step may be running."""
        FAILURES.resolve(COMPONENT_FAILED, _SUBJECT)
        self._stage.close()
        self._restart()
        self.jobs.close()
        self._file.close()
        if self._folder is not None:
            self._folder.cleanup()

    def _ask_to_rebuild(self) -> None:
        self._must_rebuild = True

    def _work(self, error: str = "") -> list[Work]:
        """Return the due work for the watchdog. `error` is why the last step failed."""
        if error or self._follower is None:
            return [Work("writing the job index", None, error or "it is being reopened")]
        return self._follower.work("no indexer has stored the entries; start one" if self.shared else "")

    def _now_s(self) -> float:
        return self._clock.monotonic_ns() / 1e9

    def _advance_or_recover(self, timeout_s: float) -> int:
        if self._now_s() < self._reopen_at:
            raise IndexPending(self._failure)
        if self._now_s() < self._paused_until_s:
            time.sleep(BEAT_S)
            return 0
        try:
            count = self._advance(timeout_s)
        except IndexPending as error:
            self._pending_since = self._pending_since or self._now_s()
            if self._now_s() - self._pending_since > _PENDING_S:
                raise self._failed(str(error)) from None
            raise
        except FinalityError as error:
            if isinstance(error, IndexUnusable) or (isinstance(error, UsageError) and self._has_opened):
                raise self._failed(error) from None
            raise
        except sqlite3.Error as error:
            raise self._failed(write_error(self._path, error)) from None
        except Exception as error:
            raise self._failed(f"the job index has failed and will be reopened: {describe_error(error)}") from None
        self._pending_since = 0.0
        if self._failure:
            has_written = self._follower is not None and self._follower.indexed_records > 0
            if not has_written and self._progress.behind != 0:
                raise IndexPending(self._failure)
            self._failure = ""
            FAILURES.resolve(COMPONENT_FAILED, _SUBJECT)
        return count

    def _failed(self, cause: FinalityError | str) -> Retry:
        """Report a failure of the index, and return the error to raise.

        The follower has read records that the file lacks, so a new follower must resume from the file's position.
        """
        self._restart()
        text = self._file.set_aside(cause) if isinstance(cause, IndexDamaged) and self.shared is None else str(cause)
        self.jobs.disconnect()
        self._failure = text
        self._reopen_at = self._now_s() + _REOPEN_S
        FAILURES.report(COMPONENT_FAILED, _SUBJECT, text)
        if self.shared is not None:
            self.jobs.catching_up = UNAVAILABLE
        return IndexPending(text)

    def _advance(self, timeout_s: float) -> int:
        if self._must_rebuild:
            self._must_rebuild = False
            self._restart()
        follower = self._follower or self._follow()
        if self.shared is None:
            self._file.check()
        if follower.is_backfilling:  # Subscribers start afterwards, because they rely on a complete index.
            count = follower.step()
            self._progress = _Progress(rows=follower.rows)
            self.jobs.catching_up = catching_up_with(follower.backfill_records)
            return count
        if self._must_report_loss:  # Pruning has not started, so the new file lacks only what the log lacks.
            self._file.report_loss(0 if self._log_covers_retention() else self.jobs.ask(complete_since))
            self._must_report_loss = False
        wanted = self._subscribers
        self._started = [row for row in self._started if row in wanted]
        for subscriber in wanted:
            if subscriber not in self._started:
                subscriber.started(self.opened(), follower.numbers(), follower.epoch())
                self._started.append(subscriber)
        try:
            follower.read(timeout_s)
            self._publish_progress(follower, 0)
            count = follower.step()
        except IntegrityFault as fault:  # The index is only a copy, so it follows what the log holds now.
            self._restart()
            raise IndexPending(f"the job index is being compared with the log again: {fault}") from None
        self._publish_progress(follower, follower.indexed_records)
        follower.fire_timers(self._now_s(), self._clock.wall_ns())
        if self._now_s() >= self._prune_at:
            is_left = follower.prune(self.retention_s * 1_000, self._clock.wall_ns() // 10**6)
            self._prune_at = 0.0 if is_left else self._now_s() + _PRUNE_S
        if not count and not follower.is_holding and self._has_moved():
            self._restart()
        return count

    def _log_covers_retention(self) -> bool:
        site = self.opened()
        partitions = range(site.genesis.partitions)
        return all(horizon_of(site, partition, self.retention_s * 1_000) for partition in partitions)

    def _publish_progress(self, follower: LogFollower, count: int) -> None:
        """Update the progress that other threads read. `count` records were indexed since the last call."""
        behind = follower.behind()
        backlog = self._backlog
        entries = follower.entries_behind()
        backlog.update(count, behind, entries)
        is_far_behind = backlog.is_far or follower.is_holding
        self._progress = _Progress(follower.leads(), behind, follower.heard_s(), follower.rows, is_far_behind, entries)
        self.jobs.catching_up = backlog.reason

    def _follow(self) -> LogFollower:
        if self.shared is None:
            self._file.claim()
            self._must_report_loss = self._file.has_unreported_loss
        self._site = open_site(self._context, self._name)
        try:
            if self.shared is None:
                retention_ms = self.retention_s * 1_000
                self._follower = follow_site(self._site, self._path, self._publish, self._publish_other, retention_ms)
            else:
                self._follower = self.shared.watch(self._site, self._publish, self._publish_other)
        except IntegrityFault as fault:
            if fault.name != "RETENTION_OVERTOOK":
                raise
            raise Retry(f"the job index needs a saved state to start from: {fault.detail}") from None
        self._looked = self._now_s()
        self._has_opened = True
        return self._follower

    def _restart(self) -> None:
        if self._follower is not None:
            self._follower.close()
        self._follower, self._progress, self._started = None, _Progress(), []
        self._backlog = Backlog()
        self.jobs.catching_up = CATCHING_UP

    def _has_moved(self) -> bool:
        """Whether the site now uses other topics than the ones being read."""
        if self._now_s() - self._looked < _LOOK_S:
            return False
        self._looked = self._now_s()
        with suppress(DependencyError):
            return open_site(self._context, self._name, timeout_s=_TIMEOUT_S).names != self.opened().names
        return False

    def _publish(self, changes: Sequence[Change], numbers: Mapping[int, int]) -> None:
        epoch = self._follower.epoch() if self._follower is not None else 1
        for subscriber in self._started:
            subscriber.written(changes, numbers, epoch)

    def _publish_other(self, partition: int, entry: CertifiedEntry) -> None:
        for subscriber in self._started:
            subscriber.other(partition, entry)
