"""Writes certified entries to the index. Each batch is one transaction, together with its position in the log."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Protocol, runtime_checkable

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED, ORDER_LABEL
from finality.core.results.success_rate import Achieved
from finality.core.series_aliases import Aliases
from finality.index.attempt_timers import drop_timer, due_timers, is_expired, set_timer, set_waiting
from finality.index.branches import member_labels, names_branch
from finality.index.changes_from_entries import Change, Ended, Mark, change_of, count_ended, ended_of, remembered
from finality.index.compression_dictionary import SiteDictionary
from finality.index.counting_rules import counts_as_release_1_2
from finality.index.database import Database
from finality.index.entry_blocks import Blocks
from finality.index.first_slots import move_first_slots
from finality.index.job_batch import Entry, Job, JobBatch
from finality.index.job_counts import recount
from finality.index.job_query import MISS
from finality.index.judge_jobs import delete_verdicts
from finality.index.linked_jobs import jobs_with_links
from finality.index.move_renamed_runs import apply_aliases
from finality.index.packed_entries import Packer, unpack
from finality.index.past_entries import keep_entry, note_loss, set_fact
from finality.index.run_merging import decode_run, encode_inherited, inherit
from finality.index.runs import StoredRun
from finality.index.search_text import tag_of
from finality.index.series_table import adopt_missed, refresh_series
from finality.index.successor_links import SuccessorLinks
from finality.index.tables import END, UNCLASSIFIED, changed_ms, place_of
from finality.index.timeline.adapter.executions import ContractOf
from finality.index.timeline.adapter.host_slots import HOST, may_have_parallel_hosts
from finality.index.timeline.adapter.version_4.inherited_results import apply_earlier_result, overdue_time
from finality.index.verdict_table import IS_PLAIN

__all__ = [
    "END",
    "Change",
    "Ended",
    "IndexWriter",
    "Mark",
    "backfills_in",
    "change_of",
    "count_ended",
    "ended_of",
    "remembered",
]

_KEPT_S = 8 * 86_400  # The table `seconds` covers this much log time.
_BACKFILL = "backfill "
_PRUNED = "pruned until"  # The table `seconds` has counted the jobs before this second, and some of them are gone.
_FORGOTTEN_AT_ONCE = 5_000
_MARK = (
    "insert into marks values (?, ?, ?, ?) on conflict (partition) "
    "do update set mark = excluded.mark, at = excluded.at, number = excluded.number"
)
_JUDGED = "insert into facts values (?, ?) on conflict (name) do update set text = excluded.text"
_POSITIONS = ("verdicts", "links")  # The facts with these names say up to where this release has derived them.
_SECOND = "second = ? and tenant = ? and source = ? and contract = ?"
_NOT_PLAIN = (
    "select key from entries cross join jobs using (id) where partition = ? "
    f"and (kind in (select id from kinds where flags & {MISS} != 0) or irregular = 1 "
    f"or state not in ('succeeded', 'running', 'cancelled') or not {IS_PLAIN}) order by number"
)
_KEPT_ENTRIES = (
    "select number, entry from jobs join entries using (id) where key = ? "
    "union all select number, entry from jobs join past using (id) where key = ?"
)

SplitOf = Callable[[str], tuple[str, ...]]


@runtime_checkable
class _ContractLookup(Protocol):
    """A lookup of whole contracts by version. An index writer without one never marks an open attempt overdue."""

    def contract(self, version: str) -> Contract | None:
        """The contract with this version, if it is known."""


def backfills_in(base: Database) -> dict[int, bytes]:
    """The positions of the unfinished backfills, by partition."""
    rows = base.execute("select name, text from facts where name like ?", (f"{_BACKFILL}%",))
    return {int(name.removeprefix(_BACKFILL)): text.encode() for name, text in rows}


class IndexWriter:
    """The only writer of its partitions of the index.

    `connection` comes from `open_tables`. `split_of` returns the `splitBy` labels of a contract version. No
    timer fires while `is_held` says that a partition's log time had stopped at a given time.
    """

    def __init__(
        self,
        connection: Database,
        split_of: SplitOf = lambda version: (),
        is_held: Callable[[int, int], bool] = lambda partition, time_ns: False,
    ) -> None:
        self._has_current_rules = not counts_as_release_1_2(connection)
        self._is_held = is_held
        self._base = connection
        self._split_of = split_of
        self._contract_of: ContractOf = (
            split_of.contract if isinstance(split_of, _ContractLookup) else lambda version: None
        )
        self._dictionary = SiteDictionary(connection)
        self._pruned = 0
        self.rows = 0
        if connection.execute("select 1 from facts where name = ?", (UNCLASSIFIED,)).fetchone():
            self._finish_migration()

    def marks(self) -> dict[int, bytes]:
        """Return the encoded log position up to which each partition has been indexed."""
        return dict(self._base.execute("select partition, mark from marks").fetchall())

    def restore_verdicts(self, partition: int) -> None:
        """Derive again what an earlier release has stored differently or not at all, if it has written a partition."""
        if self._position_to_restore("links", partition):
            self._restore_links()
        if not (position := self._position_to_restore("verdicts", partition)):
            return
        base = self._base
        with base.writing():
            lost = base.execute("select job from verdicts where not exists (select 1 from jobs where id = job)")
            refresh_series(base, delete_verdicts(base, [job for (job,) in lost.fetchall()]))
        keys = [key for (key,) in base.execute(_NOT_PLAIN, (partition,))]
        for start in range(0, len(keys), _FORGOTTEN_AT_ONCE):
            with base.writing():
                batch = JobBatch(base, self._contract_of)
                batch.judge_again(keys[start : start + _FORGOTTEN_AT_ONCE])
                batch.flush()
        with base.writing():
            set_fact(base, f"verdicts {partition}", position)

    def forget(self, partition: int) -> None:
        """Delete a partition's data. Its position is deleted first, so that an interrupted call is repeated."""
        base = self._base
        sql = "select key from entries cross join jobs using (id) where partition = ? order by number"
        while True:
            with base.writing():
                base.execute("delete from marks where partition = ?", (partition,))
                set_fact(base, f"{_BACKFILL}{partition}", "")
                keys = [key for (key,) in base.execute(f"{sql} limit ?", (partition, _FORGOTTEN_AT_ONCE))]
                batch = JobBatch(base)
                batch.load(keys)
                self._uncount([key for key in keys if (job := batch.get(key)) and not job.run.counted_as])
                batch.delete(keys)
            if len(keys) < _FORGOTTEN_AT_ONCE:
                return

    def write(
        self,
        changes: Iterable[Change],
        marks: Mapping[int, Mark],
        ended: Mapping[Ended, Achieved] | None = None,
        backfills: Mapping[int, bytes] = {},
        earlier: Iterable[StoredRun] = (),
        past: Iterable[Change] = (),
        blocks: Blocks | None = None,
    ) -> None:
        """Write a batch in one transaction.

        - `changes` are in log order.
        - `ended` counts the met and missed contracts by second.
        - `backfills` has the position from which each partition is still to be read backwards, or b"" when it is done.
        - `earlier` are older entries of indexed jobs, which only supply the fields that those jobs still lack.
        - `past` are all entries that a backfill has read, newest first.
        - `blocks` says where the log names each job, also in entries that are no changes.
        """
        base = self._base
        changes = list(changes)
        if not (changes or marks or backfills or ended or earlier or past):
            return
        packer = self._dictionary.packer_for([change.entry for change in changes])
        entries = [(change, _entry_of(change, packer)) for change in changes]
        runs = [change.run for change in changes]
        for version in {run.contract[1] for run in runs if _needs_contract(run)}:
            self._split_of(version)  # The first call can wait for Kafka, which must not block other writers.
        with base.writing():
            jobs = _Classifier(base, self._contract_of)
            jobs.batch.load(run.job for run in runs)
            for change, entry in entries:
                if not change.request:
                    jobs.put(change, entry, self._split_of)
                elif change.is_from_operator:
                    jobs.note_request(change)
                else:
                    jobs.note_compensation(change.run)
            for run in earlier:
                jobs.complete(run)
            jobs.batch.note_blocks(blocks or {})
            if self._has_current_rules:
                jobs.links.join()
            jobs.batch.flush()
            if self._has_current_rules:
                failing = {(run.origin[0], run.contract[0]) for run in runs if run.miss}
                move_first_slots(base, failing, self._contract_of)
            kept = [change.run.job for change in past if _keep(base, change, packer)]
            if kept:
                older = JobBatch(base, self._contract_of)
                older.judge_again(kept)
                older.flush()
            base.executemany(_MARK, [(partition, *mark) for partition, mark in marks.items()])
            for name in _POSITIONS:
                base.executemany(_JUDGED, [(f"{name} {one}", f"{at} {last}") for one, (_, at, last) in marks.items()])
            for partition, position in backfills.items():
                set_fact(base, f"{_BACKFILL}{partition}", position.decode())
            if ended:
                self._count(ended)
            self._recount(jobs.links)
        self.rows += len(entries)

    def set_aliases(self, aliases: Aliases) -> None:
        """List all runs, stored and future ones, under the current names of their series."""
        apply_aliases(self._base, aliases, self._contract_of)

    def mark_overdue(self, partitions: Collection[int], now_ns: int) -> None:
        """Mark as a miss each open attempt in these partitions whose time limit has passed."""
        base = self._base
        due = {row.partition for row in due_timers(base, partitions, now_ns)}
        if not (partitions := [partition for partition in due if not self._is_held(partition, now_ns)]):
            return
        with base.writing():
            batch = JobBatch(base, self._contract_of)
            for row in due_timers(base, partitions, now_ns):
                if (job := batch.get(row.run.job)) is not None:
                    job.run.is_overdue = True
                    run = decode_run(unpack(base, job.entry.entry), encode_inherited(job.run))
                    batch.put(run, job.place, job.entry)
                    if is_expired(job.run.overdue_ns, now_ns):
                        drop_timer(base, job.id)
            batch.flush()

    def backfills(self) -> dict[int, bytes]:
        """The positions of the unfinished backfills; see `write`."""
        return backfills_in(self._base)

    def open_misses(self) -> list[str]:
        """The keys of the open jobs that are misses."""
        jobs = "kinds cross join jobs indexed by jobs_by_kind on kind = kinds.id"
        rows = self._base.execute(f"select key from {jobs} where outcome = '' and (flags & {MISS}) > 0")
        return [key for (key,) in rows]

    def is_proven(self, job: str) -> bool:
        """Whether the index has an entry of this job from the certified log."""
        sql = "select 1 from jobs join entries using (id) where key = ? and chain is not null"
        return self._base.execute(sql, (job,)).fetchone() is not None

    def prune(self, retention_ms: int, now_ms: int, limit: int) -> int:
        """Delete up to `limit` finished jobs that have not changed within the retention, and return their number.

        Ages count from the newest log record if that is earlier than `now_ms`, so one wrong clock deletes nothing.
        """
        base = self._base
        with base.writing():
            (newest,) = base.execute("select coalesce(max(at), 0) from marks").fetchone()
            until = min(newest, now_ms) - retention_ms
            rows = base.execute(
                "select key from jobs indexed by jobs_by_place where place < ? "
                "and (select outcome from kinds where kinds.id = kind) != '' order by place limit ?",
                (place_of(until, 0), limit),
            ).fetchall()
            if rows:
                JobBatch(base).delete([key for (key,) in rows])
                note_loss(base, until)
                if retention_ms < _KEPT_S * 1_000:
                    set_fact(base, _PRUNED, str(max(until // 1_000, self._pruned_until())))
                base.execute("delete from kinds where jobs = 0")
        return len(rows)

    def note_loss(self, until_ms: int) -> None:
        """Record that the log has lost the entries from before this time."""
        with self._base.writing():
            note_loss(self._base, until_ms)

    def close(self) -> None:
        """Close the connection."""
        self._base.close()

    def _position_to_restore(self, name: str, partition: int) -> str:
        """Return a partition's position if the fact with this name is not current for it, or else ""."""
        mark = self._base.execute("select at, number from marks where partition = ?", (partition,)).fetchone()
        position = " ".join(map(str, mark or ()))
        sql = "select 1 from facts where name = ? and text = ?"
        return "" if self._base.execute(sql, (f"{name} {partition}", position)).fetchone() else position

    def _restore_links(self) -> None:
        """Divide the linked jobs of all partitions into runs again, because a link can cross partitions."""
        base = self._base
        marks = base.execute("select partition, at, number from marks").fetchall()
        keys = jobs_with_links(base)
        for start in range(0, len(keys), _FORGOTTEN_AT_ONCE):
            with base.writing():
                batch = JobBatch(base, self._contract_of)
                links = SuccessorLinks(base, batch, self._contract_of)
                batch.load(some := keys[start : start + _FORGOTTEN_AT_ONCE])
                for job in filter(None, map(batch.get, some)):
                    links.note(job.run.job, job.run)
                links.join()
                batch.flush()
                self._recount(links)
        with base.writing():
            base.executemany(_JUDGED, [(f"links {partition}", f"{at} {number}") for partition, at, number in marks])

    def _recount(self, links: SuccessorLinks) -> None:
        """Update the table `seconds` for the jobs that have started or stopped standing for their runs."""
        if restored := self._ended_of(links.restored):
            self._count(restored)
        self._uncount(links.withdrawn)

    def _finish_migration(self) -> None:
        """Reclassify the unusual jobs and recount. A migrated file's entries are not packed, so SQL can search them."""
        base = self._base
        unusual = " or ".join(f"instr(entry, '\"{word}\"')" for word in ("SKIPPED", "NEVER_BEGAN", "marks", "reruns"))
        with base.writing():
            jobs = _Classifier(base, self._contract_of)
            for (key,) in base.execute(f"select key from jobs join entries using (id) where {unusual}").fetchall():
                jobs.classify_again(key)
            jobs.batch.judge_again([key for (key,) in base.execute("select key from jobs where missed is not null")])
            jobs.batch.flush()
            members = base.execute("select distinct series, member from jobs where series is not null").fetchall()
            refresh_series(base, members)
            recount(base)
            set_fact(base, UNCLASSIFIED, "")

    def _ended_of(self, keys: Sequence[str]) -> dict[Ended, Achieved]:
        ended: dict[Ended, Achieved] = {}
        for found in self._base.execute_each(_KEPT_ENTRIES, [(key, key) for key in keys]):
            for entry in dict(found.fetchall()).values():
                count_ended(ended, decode_run(unpack(self._base, entry)))
        return ended

    def _uncount(self, keys: Sequence[str]) -> None:
        """Take the outcomes of these jobs out of the table `seconds`."""
        if not keys:
            return
        ended = self._ended_of(keys)
        first = self._pruned_until()
        self._base.executemany(
            f"update seconds set met = met - ?, missed = missed - ? where {_SECOND}",
            [(*counts, *place) for place, counts in ended.items() if place.second >= first],
        )
        self._base.executemany(f"delete from seconds where {_SECOND} and met + missed <= 0", list(ended))

    def _pruned_until(self) -> int:
        """Return the second before which the counts are final. A rebuild could not subtract pruned jobs from them."""
        row = self._base.execute("select text from facts where name = ?", (_PRUNED,)).fetchone()
        return int(row[0]) if row else 0

    def _count(self, ended: Mapping[Ended, Achieved]) -> None:
        first = self._pruned_until()
        self._base.executemany(
            "insert into seconds values (?, ?, ?, ?, ?, ?) on conflict (second, tenant, source, contract) "
            "do update set met = seconds.met + excluded.met, missed = seconds.missed + excluded.missed",
            [(*place, *found) for place, found in ended.items() if place.second >= first],
        )
        newest = max(place.second for place in ended)
        if newest - self._pruned > _KEPT_S // 100:
            self._base.execute("delete from seconds where second < ?", (newest - _KEPT_S,))
            self._pruned = newest


class _Classifier:
    """Completes new entries from earlier ones, and decides which jobs count as reruns, within one transaction."""

    def __init__(self, base: Database, contract_of: ContractOf) -> None:
        self._base = base
        self._contract_of = contract_of
        self.batch = JobBatch(base, contract_of)
        self.links = SuccessorLinks(base, self.batch, contract_of)
        self._new_reruns: set[str] = set()

    def put(self, change: Change, entry: Entry, split_of: SplitOf) -> None:
        batch = self.batch
        run = change.run
        known = batch.get(run.job)
        self.links.note(run.job, known.run if known else None)
        if known is not None:
            before = known.run
            run.succession = None if run.reuses_key_of(before) else before.succession
            before.certified_ms = changed_ms(known.place)
            inherit(run, before)
            self._follow_attempts(known, run, change.changed * 10**6)
            if before.action:
                set_waiting(self._base, known.id, False)
            is_own_miss = bool(before.miss) and before.carried_miss is None
            if (before.outcome or is_own_miss) and known.entry.number < change.number:
                batch.keep_as_past(known)
            if before.miss and (not run.miss or (is_own_miss and run.carried_miss) or run.reuses_key_of(before)):
                batch.keep_as_undone(known)
        elif run.earlier is not None:  # The batch had its earlier entries.
            self._follow_attempts(batch.put(run, 0, entry), run, change.changed * 10**6)
        may_take_over = bool(run.counted_as and run.reported_series)  # This entry may make it stand for its run.
        run.split = split_of(run.contract[1]) if run.group or may_take_over else ()
        run.uncounted = self._is_uncounted(run)
        has_series = bool(run.group) or may_take_over
        if has_series and names_branch(run):
            run.split = member_labels(run, self._contract_of(run.contract[1]))
        if has_series and HOST in run.labels:
            run.compares_hosts = may_have_parallel_hosts(run, self._contract_of(run.contract[1]))
        job = self._store(run, place_of(change.changed, change.number), entry)
        if run.kind == "amendment":
            batch.keep_as_past(job)
        if run.reruns:
            self._count_reruns(job, run.reruns)

    def note_compensation(self, request: StoredRun) -> None:
        if (job := self.batch.get(request.job)) is not None and job.run.await_action(request):
            self.batch.put(job.run, job.place, job.entry)
            set_waiting(self._base, job.id, True)

    def note_request(self, change: Change) -> None:
        """Record an operator's rerun request, which identifies the rerun until it has ended and the job lists it.

        The rerun of a run that is not a miss stays a run of its own, so that it alerts if it exceeds a limit.
        """
        key = _request_key(change.run.tenant, change.request)
        original = self.batch.get(change.run.job)
        if original is None or not original.run.miss or original.run.is_overdue or self._is_attempt(key):
            return
        self._new_reruns.add(key)
        self.batch.add_rerun(key, original)
        self.batch.flush()
        marked = self._base.with_tags([tag_of(f"{ORDER_LABEL}={change.request}")])
        sql = f"select jobs.key from {marked.tables} where {marked.condition}"
        for (rerun,) in self._base.execute(sql, marked.values).fetchall():  # Partitions are read in any order.
            self.classify_again(rerun)

    def complete(self, earlier: StoredRun) -> None:
        if (job := self.batch.get(earlier.job)) is not None and inherit(job.run, earlier):
            self.links.note(earlier.job, job.run)
            self._follow_attempts(job, job.run, changed_ms(job.place) * 10**6)
            self._store(job.run, job.place, job.entry)

    def classify_again(self, key: str) -> None:
        if (job := self.batch.get(key)) is not None:
            job.run.uncounted = self._is_uncounted(job.run)
            self._count_reruns(self._store(job.run, job.place, job.entry), job.run.reruns)

    def _follow_attempts(self, job: Job, run: StoredRun, certified_ns: int) -> None:
        """Apply the result that `run` has inherited, and keep the job's timer up to date."""
        before = job.run
        had_timer = bool(before.overdue_ns)
        if run.earlier is not None and run.carried_miss is None:
            run.overdue_ns = overdue_time(run, self._contract_of(run.contract[1]), certified_ns)
            run.is_overdue = before.is_overdue and 0 < run.overdue_ns <= before.overdue_ns
            apply_earlier_result(run)
        if run.overdue_ns:
            set_timer(self._base, job.id, run.overdue_ns)
        elif had_timer:
            drop_timer(self._base, job.id)

    def _store(self, run: StoredRun, place: int, entry: Entry) -> Job:
        if run.reason == "NEVER_BEGAN" and not run.series and run.state == "missed":
            self.batch.flush()
            adopt_missed(self._base, run.origin[0], run)
        return self.batch.put(run, place, entry)

    def _is_uncounted(self, run: StoredRun) -> bool:
        """Whether a run is a rerun that no job lists among its attempts.

        The children of a rerun are never attempts themselves, and a saved state does not list attempts.
        """
        if "RERUN" not in run.marks or run.parent or run.kind == "remembered":
            return False
        request = _request_key(run.tenant, run.labels.get(ORDER_LABEL, ""))
        return not (self._is_attempt(run.job) or (run.phase not in ENDED and self._is_attempt(request)))

    def _is_attempt(self, key: str) -> bool:
        sql = "select 1 from reruns where key = ?"
        return key in self._new_reruns or self._base.execute(sql, (key,)).fetchone() is not None

    def _count_reruns(self, job: Job, keys: Sequence[str]) -> None:
        for key in keys:
            if not self._is_attempt(key):
                self._new_reruns.add(key)
                self.batch.add_rerun(key, job)
                self.classify_again(key)


def _keep(base: Database, change: Change, packer: Packer) -> bool:
    return keep_entry(base, change.run, change.entry, change.number, place_of(change.changed, change.number), packer)


def _request_key(tenant: str, request: str) -> str:
    """Return the key of a request in the table `reruns`. It has too few parts to collide with the key of a job."""
    return f"{tenant}/{request}"


def _needs_contract(run: StoredRun) -> bool:
    return bool(run.group or run.reruns or run.slot) or (run.attempts or 0) > 1 or run.kind == "amendment"


def _entry_of(change: Change, packer: Packer) -> Entry:
    packed = packer.pack(change.entry)
    proof = change.proof
    if proof is None:
        return Entry(change.partition, change.number, packed)
    links = (proof.position, proof.ordinal, proof.previous, proof.chain)
    return Entry._make(
        (change.partition, change.number, packed, *links, proof.epoch, proof.term, " ".join(proof.voters))
    )
