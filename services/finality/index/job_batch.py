"""The jobs that one transaction changes. They are read together, changed in memory and written together."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any, NamedTuple

import msgspec

from finality.index.attempt_timers import drop_timer
from finality.index.database import Database, Texts
from finality.index.entry_blocks import Blocks, decode_blocks, encode_blocks, with_offsets
from finality.index.filter_groups import KIND, Kind
from finality.index.job_counts import Tallied, Tallies
from finality.index.judge_jobs import delete_verdicts, judge_jobs
from finality.index.packed_entries import intact, unpack
from finality.index.past_entries import write_past
from finality.index.period_time import period_time
from finality.index.places import bounded_time, changed_ms
from finality.index.recoveries import ChangedJob
from finality.index.run_merging import decode_run, encode_inherited
from finality.index.runs import StoredRun
from finality.index.search_text import searchable, shares_texts
from finality.index.series_table import refresh_series
from finality.index.stored_aliases import aliases_in
from finality.index.timeline.adapter.executions import ContractOf

_JOB = ("kind", "place", "ended", "at", "state", "took", "series", "tags", "text", "member", "counted")
_INSERT = f"insert into jobs ({', '.join(_JOB)}, id, key) values (?, ?{', ?' * len(_JOB)})"
_UPDATE = f"update jobs set {', '.join(f'{name} = ?' for name in _JOB)} where id = ?"


class Entry(NamedTuple):
    """A row of the table `entries`, without the job's ID and inherited fields. `entry` is packed."""

    partition: int
    number: int
    entry: bytes
    position: int | None = None
    ordinal: int | None = None
    previous: bytes | None = None
    chain: bytes | None = None
    epoch: int | None = None
    term: int | None = None
    voters: str | None = None


_ENTRY = (*Entry._fields, "inherited")
_INSERT_ENTRY = f"insert into entries ({', '.join(_ENTRY)}, blocks, id) values (?, ?{', ?' * len(_ENTRY)})"
_UPDATE_ENTRY = f"update entries set {', '.join(f'{name} = ?' for name in _ENTRY)}, blocks = ? where id = ?"
_LOAD = (
    f"select jobs.id, place, key, text, tags, member, kind, ended, counted, series, {KIND}, irregular, "
    f"{', '.join(_ENTRY)}, blocks from jobs cross join entries on entries.id = jobs.id "
    "cross join kinds on kinds.id = kind where key = ?"
)


class _Stored(msgspec.Struct, gc=False):
    """The stored values of a job, which must be removed from the counts and the search when it changes."""

    texts: Texts
    member: str
    tallied: Tallied


class Job(msgspec.Struct, gc=False):
    """A job with its latest entry. `stored` is None until it is in the tables.

    `offsets` are those of the blocks that name it, as `decode_blocks` returns them.
    """

    id: int
    place: int
    run: StoredRun
    entry: Entry
    stored: _Stored | None = None
    is_irregular: bool = False
    offsets: str | None = ""


class JobBatch:
    """A batch of changes to jobs. Use it within `Database.writing`, and finish with `flush`."""

    def __init__(self, base: Database, contract_of: ContractOf = lambda version: None) -> None:
        self._base = base
        self._contract_of = contract_of
        self._jobs: dict[str, Job | None] = {}
        self._changed: dict[int, Job] = {}
        self._past: list[tuple[object, ...]] = []
        self._undone: list[tuple[object, ...]] = []
        self._reruns: list[tuple[str, int]] = []
        self._irregular: set[int] = set()
        self._last_id = _last_id(base, "jobs")
        self._aliases = aliases_in(base)

    def load(self, keys: Iterable[str]) -> None:
        """Read these jobs in one round trip."""
        wanted = [(key,) for key in dict.fromkeys(keys) if key not in self._jobs]
        for (key,), found in zip(wanted, self._base.execute_each(_LOAD, wanted), strict=True):
            row = found.fetchone()
            self._jobs[key] = row and _job_of(self._base, row)

    def get(self, key: str) -> Job | None:
        """A job, or None if the index does not have it."""
        if key not in self._jobs:
            self.load([key])
        return self._jobs[key]

    def put(self, run: StoredRun, place: int, entry: Entry) -> Job:
        """Insert a job, or replace its latest entry."""
        if (job := self.get(run.job)) is None:
            self._last_id += 1
            job = self._jobs[run.job] = Job(self._last_id, place, run, entry)
        run.alias = run.alias_under(self._aliases)
        job.run = run
        job.place = place
        job.entry = entry
        self._changed[job.id] = job
        if run.uncounted:
            job.is_irregular = True
            self._irregular.add(job.id)
        return job

    def keep_as_past(self, job: Job) -> None:
        """Save the job's current entry in the table `past` before it is replaced, because reports need it."""
        run = job.run
        entry = job.entry
        job.is_irregular = True
        self._past.append((job.id, entry.number, period_time(run), job.place, entry.entry, encode_inherited(run)))

    def keep_as_undone(self, job: Job) -> None:
        """Save the job's current entry in the table `undone`, so that alerting still sees a miss that is
        later cleared.
        """
        self._undone.append((job.id, *job.entry, encode_inherited(job.run), job.place))

    def add_rerun(self, key: str, original: Job) -> None:
        """Record that a job counts as an attempt of another."""
        self._reruns.append((key, original.id))
        self._irregular.add(original.id)
        original.is_irregular = True

    def note_blocks(self, blocks: Blocks) -> None:
        """Add to the offsets of the jobs that the index has."""
        self.load(key for _, key in blocks)
        for (partition, key), offsets in blocks.items():
            job = self._jobs[key]
            if job is not None and job.offsets is not None and job.entry.partition == partition:
                job.offsets = with_offsets(job.offsets, offsets)
                self._changed[job.id] = job

    def judge_again(self, keys: Sequence[str]) -> None:
        """Have `flush` store the verdicts of these existing jobs again."""
        self.load(keys)
        self._changed |= {job.id: job for key in keys if (job := self._jobs[key])}

    def flush(self) -> None:
        """Write all changes so far."""
        base = self._base
        jobs = list(self._changed.values())
        kinds = [Kind.of(job.run) for job in jobs]
        names = [(kind.tenant, job.run.group) for job, kind in zip(jobs, kinds, strict=True)]
        kind_ids = _ids(base, "kinds", KIND, set(kinds), "jobs", lambda kind: 0)
        named = {name for name in names if name[1]}
        series_ids = _ids(base, "series", "tenant, name", named, "text", lambda name: searchable(name[1]))
        rows: dict[str, list[tuple[object, ...]]] = {_INSERT: [], _INSERT_ENTRY: [], _UPDATE: [], _UPDATE_ENTRY: []}
        changes = []
        changed = []
        is_shared = bool(jobs) and shares_texts(base)
        for job, kind, name in zip(jobs, kinds, names, strict=True):
            before = job.stored
            job.run.certified_ms = changed_ms(job.place)
            at = bounded_time(job.run, job.run.began, job.place)
            values, job.stored = _columns(job, at, kind, kind_ids[kind], series_ids.get(name), is_shared)
            entry = (*job.entry, encode_inherited(job.run), encode_blocks(job.offsets, job.entry.number), job.id)
            if before is None:
                rows[_INSERT].append((*values, job.run.job))
                rows[_INSERT_ENTRY].append(entry)
            else:
                rows[_UPDATE].append(values)
                rows[_UPDATE_ENTRY].append(entry)
            changes.append((job.id, before, job.stored))
            columns = (job.stored.tallied.series, job.stored.member, at, job.stored.tallied.counted)
            about = (job.id, job.run, (kind.tenant, kind.contract), job.entry.number)
            changed.append(ChangedJob(*about, *columns, before is None, job.is_irregular))
        for sql, values_of_each in rows.items():
            base.executemany(sql, values_of_each)
        write_past(base, self._past)
        base.executemany(f"insert into undone values (?, ?{', ?' * len(_ENTRY)}) on conflict do nothing", self._undone)
        base.executemany("insert into reruns values (?, ?)", self._reruns)
        base.executemany("update jobs set irregular = 1 where id = ?", [(job,) for job in sorted(self._irregular)])
        for written in (self._changed, self._past, self._undone, self._reruns, self._irregular):
            written.clear()
        self._derive(changes, judge_jobs(base, changed, self._contract_of) if changed else set())

    def delete(self, keys: Sequence[str]) -> None:
        """Delete existing jobs at once."""
        self.load(keys)
        jobs = [job for key in keys if (job := self._jobs.pop(key))]
        ids = [(job.id,) for job in jobs]
        for job in jobs:
            if job.run.overdue_ns:
                drop_timer(self._base, job.id)
        members = delete_verdicts(self._base, [job.id for job in jobs])
        self._base.executemany("delete from reruns where original = ?", ids)
        for table in ("jobs", "entries", "undone", "past"):
            self._base.executemany(f"delete from {table} where id = ?", ids)
        self._derive([(job.id, job.stored, None) for job in jobs], members)

    def _derive(
        self, changes: Sequence[tuple[int, _Stored | None, _Stored | None]], judged: set[tuple[int, str]]
    ) -> None:
        """Update the counts, the series and the search. `judged` has the members whose misses have changed."""
        tallies = Tallies()
        members: set[tuple[int | None, str]] = set(judged)
        for _, before, after in changes:
            if before is not None:
                tallies.add(before.tallied, -1)
                members.add((before.tallied.series, before.member))
            if after is not None:
                tallies.add(after.tallied, 1)
                members.add((after.tallied.series, after.member))
        tallies.write(self._base)
        refresh_series(self._base, [(series, member) for series, member in members if series])
        texts = [(job, old.texts if old else None, new.texts if new else None) for job, old, new in changes]
        self._base.index_texts(texts)


def _job_of(base: Database, row: Sequence[Any]) -> Job:
    entry = Entry._make(row[17:-2])
    stored = _Stored(Texts(*row[2:5]), row[5], Tallied(Kind._make(row[10:16]), *row[6:10]))
    run = decode_run(unpack(base, entry.entry), intact(row[-2]))
    return Job(row[0], row[1], run, entry, stored, bool(row[16]), decode_blocks(row[-1], entry.number))


def _columns(
    job: Job, at: int, kind: Kind, kind_id: int, series: int | None, is_shared: bool
) -> tuple[tuple[object, ...], _Stored]:
    """The values for `_JOB` and the ID. `is_shared` is the result of `shares_texts`."""
    run = job.run
    place = job.place
    texts = Texts(run.job, run.own_search_text if is_shared else run.search_text, run.tags)
    ended = run.ended
    counted = period_time(run)
    member = run.member_key if series else ""
    values = (kind_id, place, ended, at, run.state, run.took, series, texts.tags, texts.text, member, counted)
    return (*values, job.id), _Stored(texts, member, Tallied(kind, kind_id, ended, counted, series))


def _ids[Key: tuple[Any, ...]](
    base: Database, table: str, columns: str, keys: Collection[Key], extra: str, extra_of: Callable[[Key], object]
) -> dict[Key, int]:
    """Return the IDs of the rows with these values in `columns`. Missing rows are created, with a value for `extra`."""
    names = columns.split(", ")
    ordered = sorted(keys)
    sql = f"select id from {table} where {' and '.join(f'{name} = ?' for name in names)}"
    results = zip(ordered, base.execute_each(sql, ordered), strict=True)
    ids = {key: row[0] for key, found in results if (row := found.fetchone())}
    if missing := [key for key in ordered if key not in ids]:
        ids |= {key: number for number, key in enumerate(missing, _last_id(base, table) + 1)}
        sql = f"insert into {table} (id, {extra}, {columns}) values (?, ?{', ?' * len(names)})"
        base.executemany(sql, [(ids[key], extra_of(key), *key) for key in missing])
    return ids


def _last_id(base: Database, table: str) -> int:
    return int(base.execute(f"select coalesce(max(id), 0) from {table}").fetchone()[0])
