"""The store of runs. It chooses between the job index and the certified log."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

import msgspec

from finality.api.backend.freshness import Freshness, report_incomplete
from finality.api.backend.kafka_reachability import KafkaContact
from finality.api.backend.notes import NoteStore
from finality.api.caller_identity import Principal
from finality.clock import NS_PER_S
from finality.core.errors import DependencyError, Retry
from finality.core.job_key import partition_of
from finality.core.log.accept_blocks import LogTip
from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.job_filter import FoundJob, JobFilter, find_jobs
from finality.index.clock_hint import clock_hint
from finality.index.job_history import history_of
from finality.index.jobs_by_key import count_by_origin, first_jobs, newest_first, without_series
from finality.index.read_index import IndexReader
from finality.index.redaction import hide_fields, hide_history
from finality.index.reuse_service_index import await_index, follows_log, indexed_tips
from finality.index.rows import Row
from finality.index.run_merging import merge_entries
from finality.index.runs import RUN_ENTRY_KINDS, StoredRun
from finality.index.successors import links_of_run
from finality.index.timeline.adapter.version_4.inherited_results import is_reopened
from finality.site.jobs import Coverage, latest_entries, saved_job
from finality.site.open_site import OpenSite

_INDEX_WAIT_S = 1.0
_LISTING_WAIT_S = 5.0  # If an index needs longer to reach the end of the log, a listing scans the log.
_LISTING_S = 300.0
_NO_INDEX = "no service keeps a current job index that this process can read"


class JobHistory(NamedTuple):
    """The certified entries that name a job, oldest first."""

    partition: int
    entries: list[CertifiedEntry]


class FoundRun(NamedTuple):
    """A run and where it was found. The free text of a redacted job is hidden."""

    run: StoredRun
    partition: int
    latest: CertifiedEntry | None  # This is None if only the saved state still has the job.
    history: JobHistory | None = None  # A run from the log has this.
    row: Row | None = None  # A run from the job index has this instead.


class RunQuery(NamedTuple):
    """The filters, limit and order of `finality jobs list`."""

    wanted: JobFilter
    limit: int  # A limit of 0 lists all.
    ended_only: bool
    is_newest_first: bool  # Otherwise, they are ordered by key.


class RunListing(NamedTuple):
    """The first matching jobs. Nothing is redacted yet."""

    jobs: list[FoundJob]
    total: int
    tips: list[LogTip]  # The listing includes each partition up to this entry.
    coverage: list[Coverage]
    origins: Counter[str]  # If nothing matches, this counts the caller's jobs by `tenant/source`.
    trouble: str = ""  # This says why no job index was used.
    notes: tuple[str, ...] = ()


class RunStore:
    """Reads runs from the certified log, with a service's job index if there is one. Only `index` builds one."""

    def __init__(self, open_site: Callable[[], OpenSite], notes: NoteStore) -> None:
        self._open_site = open_site
        self._notes = notes

    @property
    def index(self) -> IndexReader:
        """The job index, with the text of redacted jobs hidden. It may still be catching up with the log."""
        raise TypeError("this backend has no job index")

    def complete_index(self) -> IndexReader:
        """Return the job index. Raises `Retry` while it is catching up."""
        index = self.index
        if reason := index.catching_up:
            raise Retry(f"{reason}; retry in a moment")
        return index

    def has_ticks(self) -> bool:
        """Return whether the site's log time advances without events."""
        return self._open_site().genesis.parameters.log_time != "events"

    def log_time_ns(self, now_ns: int) -> int:
        """Return `now_ns`, or the time of the latest outcome at a site whose log time follows its events."""
        return now_ns if self.has_ticks() else self.index.newest_second() * NS_PER_S

    def history(self, key: str, partition: int | None = None) -> JobHistory:
        """Read a job's entries from the log, starting with the partition that is expected to have them."""
        order = self._search_order(key, partition)
        history = JobHistory(*history_of(self._open_site(), self._index_of_log(), key, order))
        return history._replace(entries=hide_history(history.entries)) if key in self._notes.redacted() else history

    def find(self, key: str, freshness: Freshness) -> FoundRun | None:
        """Return a run, or None if the site does not know its key."""
        history = self.history(key)
        entries = [entry for entry in history.entries if entry.decoded()["kind"] in RUN_ENTRY_KINDS]
        if (run := merge_entries(entry.entry for entry in history.entries)) is not None:
            return FoundRun(run, history.partition, entries[-1], history)
        saved = saved_job(self._open_site(), key, self._search_order(key))
        if saved is None:
            return None
        saved = hide_fields(saved) if key in self._notes.redacted() else saved
        return FoundRun(msgspec.convert({**saved, "kind": "remembered"}, StoredRun), history.partition, None, history)

    def select(self, query: RunQuery, principal: Principal) -> RunListing:
        """Return the caller's matching jobs.

        Without a current index, scanning the log costs less than building one.
        """
        index = self._current_index(_LISTING_WAIT_S)
        return self._from_log(query, principal) if index is None else self._from_index(index, query, principal)

    def counted_as(self, run: StoredRun) -> str:
        """Return the key of the other job that stands for this job's run, or "". No index is built for it."""
        is_linked = run.phase == "CONTINUED" or links_of_run(run)
        index = self._current_index(_INDEX_WAIT_S) if is_linked and not run.counted_as else None
        row = index.job(run.job) if index is not None else None
        return (run if row is None else row.run).counted_as

    def clock_hint(self, run: StoredRun) -> str:
        """Return a sentence if a run has probably expired because of its sender's clock. No index is built for it."""
        return clock_hint(run, lambda: self._current_index(_INDEX_WAIT_S))

    def _current_index(self, limit_s: float) -> IndexReader | None:
        """Return an index that a service keeps, if it reaches the end of the site's log within this time."""
        return None

    def _index_of_log(self) -> IndexReader | None:
        """Return an index that a service keeps of the site's log, however far it is behind."""
        return None

    def _search_order(self, key: str, likeliest: int | None = None) -> list[int]:
        """Return the partitions in which to look for a job, the most likely first.

        A job is in the partition of its key, unless its source keeps related jobs in one partition.
        """
        partitions = self._open_site().genesis.partitions
        first = partition_of(key.encode(), partitions) if likeliest is None else likeliest
        return sorted(range(partitions), key=lambda number: number != first)

    def _from_index(self, index: IndexReader, query: RunQuery, principal: Principal) -> RunListing:
        hidden = self._notes.deleted_series(index, principal.tenants)
        with index.snapshot(_LISTING_S) as base:
            found = first_jobs(
                base, query.wanted, principal.tenants, query.limit, query.ended_only, query.is_newest_first, hidden
            )
            origins = Counter() if found.total else count_by_origin(base, principal.tenants)
            tips = indexed_tips(self._open_site(), base)
        coverage = [Coverage(partition, tip.index, tip.index) for partition, tip in enumerate(tips)]
        return RunListing(found.jobs, found.total, tips, coverage, origins)

    def _from_log(self, query: RunQuery, principal: Principal) -> RunListing:
        latest = latest_entries(self._open_site(), principal.sees_job)
        jobs = [job for job in find_jobs(latest.jobs, query.wanted) if job.word.outcome or not query.ended_only]
        jobs = without_series(jobs, self._notes.deleted_series(None, principal.tenants))
        if query.is_newest_first:
            jobs.sort(key=newest_first)
        origins = Counter("/".join(key.split("/", 2)[:2]) for key in ([] if jobs else latest.jobs))
        tips = [start.tip for start in latest.resume.values()]
        shown = jobs[: query.limit or None]
        return RunListing(shown, len(jobs), tips, latest.coverage, origins, _NO_INDEX, tuple(latest.notes))


class FollowedRunStore(RunStore):
    """A run store that uses the API's job index, and falls back to the index alone while Kafka is unreachable.

    `contact` is None for a site other than the index's own, because the index cannot serve that site during an outage.
    """

    def __init__(
        self, open_site: Callable[[], OpenSite], notes: NoteStore, index: IndexReader, contact: KafkaContact | None
    ) -> None:
        super().__init__(open_site, notes)
        self._index = index
        self._contact = contact

    @property
    def index(self) -> IndexReader:
        """See `RunStore`."""
        if reason := self._index.catching_up:
            report_incomplete(reason)
        return self._index

    def history(self, key: str, partition: int | None = None) -> JobHistory:
        """See `RunStore`."""
        if self._contact is not None:
            self._contact.require()
        return super().history(key, partition)

    def find(self, key: str, freshness: Freshness) -> FoundRun | None:
        """See `RunStore`. With `Freshness.RECENT`, the run comes from the job index, even while that is catching up."""
        if freshness is not Freshness.RECENT:
            with self._unless_unreachable(freshness) as is_reachable:
                if is_reachable:
                    return self._with_standing_outcome(super().find(key, freshness))
        row = (self._index if freshness is Freshness.RECENT else self.complete_index()).job(key)
        return None if row is None else FoundRun(row.run, row.partition, _entry_of(row), row=row)

    def select(self, query: RunQuery, principal: Principal) -> RunListing:
        """See `RunStore`."""
        with self._unless_unreachable(Freshness.LATEST) as is_reachable:
            if is_reachable:
                return super().select(query, principal)
        return self._from_index(self.complete_index(), query, principal)

    def counted_as(self, run: StoredRun) -> str:
        """See `RunStore`."""
        row = self._index.job(run.job)
        return "" if row is None else row.run.counted_as

    def clock_hint(self, run: StoredRun) -> str:
        """See `RunStore`."""
        return clock_hint(run, lambda: self._index)

    def _with_standing_outcome(self, found: FoundRun | None) -> FoundRun | None:
        """Replace a reopened run with its version in the job index.

        Only the index shows whether a further attempt is overdue, and therefore which outcome applies.
        """
        if found is None or found.latest is None or not is_reopened(found.run):
            return found
        row = self._index.job(found.run.job)
        return found._replace(run=row.run) if row is not None and row.number == found.latest.number else found

    @contextmanager
    def _unless_unreachable(self, freshness: Freshness) -> Iterator[bool]:
        """Yield whether to read from Kafka. If it turns out to be unreachable, the caller continues after the block."""
        contact = self._contact
        if contact is None or freshness is Freshness.CURRENT:
            yield True
            return
        try:
            yield contact.is_reachable()
        except DependencyError:
            if contact.is_reachable():
                raise

    def _current_index(self, limit_s: float) -> IndexReader | None:
        is_current = not self._index.catching_up and await_index(self._open_site(), self._index, limit_s=limit_s)
        return self._index if is_current else None

    def _index_of_log(self) -> IndexReader | None:
        return self._index if follows_log(self._open_site(), self._index) else None


def _entry_of(row: Row) -> CertifiedEntry | None:
    """Build the certified entry of a job index row, or return None.

    Its offset is 0, because the index does not say which of the job's blocks has it.
    """
    if row.chain is None:
        return None
    place = (row.number, row.position or 0, row.ordinal or 0)
    voters = tuple((row.voters or "").split())
    return CertifiedEntry(*place, row.entry, row.previous or b"", row.chain, 0, row.term or 0, row.epoch or 0, voters)
