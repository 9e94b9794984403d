"""Finds the successes that recover misses, and keeps the columns `stands` and `recovered_by` up to date."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import chain
from typing import Any, NamedTuple

from msgspec.structs import replace

from finality.core.event import TRIGGER
from finality.index.database import Database, sql_list
from finality.index.member_table import member_keys
from finality.index.parallel_hosts import ParallelHosts
from finality.index.places import place_of
from finality.index.rows import Row, rows_by_id, rows_by_key
from finality.index.runs import StoredRun
from finality.index.search_text import tag_of
from finality.index.series_members import Member
from finality.index.series_queries import has_real_run
from finality.index.series_table import find_series_id
from finality.index.timeline.adapter.executions import execution_of
from finality.index.timeline.records import MissFacts, Success
from finality.index.timeline.standing import recovers
from finality.index.timeline.verdicts import Verdict, judge
from finality.index.verdict_table import BY_CONTRACT, IS_PLAIN, STANDS, decode_verdict, verdicts_of

_MAX_SUCCESSES = 100  # A search passes over this many successes that do not recover the miss.
_MAX_WITHDRAWN = 10  # A late report can withdraw the recoveries of this many of a series' latest misses.
_SKEW = 3_600 * 10**9
_SCHEDULED = tag_of(f"{TRIGGER}=scheduled")
_MISSES = "select job, number, tenant, series, member, verdict from verdicts"
_Found = tuple[int, Success]  # with the ID of its job


class ChangedJob(NamedTuple):
    """A job as a transaction has stored it. `at` and `counted` are its columns, and `is_new` says it had no row."""

    id: int
    run: StoredRun
    place: tuple[str, str]  # the tenant and the name of its contract
    number: int
    series: int | None
    member: str
    at: int
    counted: int
    is_new: bool
    is_irregular: bool


class RunStanding(NamedTuple):
    """A job's latest entry with its verdict. `stands` says that it has a miss in a series that has not recovered."""

    row: Row
    verdict: Verdict
    stands: bool


def standing_of_job(base: Database, key: str) -> RunStanding | None:
    """Return what the index knows about a job's latest run, or None if it does not have the job."""
    if (row := rows_by_key(base, [key])[0]) is None:
        return None
    sql = "select stands from verdicts where job = ? and number = ?"
    (stands,) = base.execute(sql, (row.id, row.number)).fetchone() or (0,)
    return RunStanding(row, verdicts_of(base, [row])[0], bool(stands))


def standing_jobs(base: Database, tenant: str, series: str) -> list[str]:
    """Return the keys of the latest jobs of a series whose misses stand."""
    sql = (
        "select key from verdicts indexed by standing_misses cross join jobs on id = job "
        f"where verdicts.series = ? and stands > 0 order by verdicts.missed desc limit {_MAX_WITHDRAWN}"
    )
    return [key for (key,) in base.execute(sql, (find_series_id(base, tenant, series),))]


def find_recovery(base: Database, tenant: str, series: str, contract: str, miss: MissFacts) -> Success | None:
    """Return the first success that recovers a miss, or None. The index need not have the miss itself."""
    series_id = find_series_id(base, tenant, series) if series else 0
    found = Recoveries(base).first(tenant, series_id, contract, miss)
    return found[1] if found else None


def find_reported_success(base: Database, tenant: str, series: str, miss: MissFacts) -> StoredRun | None:
    """Return a run without an outcome that has reported success, lacks nothing, and will then recover the miss."""
    series_id = find_series_id(base, tenant, series)
    sql = (
        "select id from jobs indexed by jobs_by_series where series = ? and at >= ? and state = 'running' "
        f"order by at limit {_MAX_SUCCESSES}"
    )
    for row in rows_by_id(base, [job for (job,) in base.execute(sql, (series_id, miss.at)).fetchall()]):
        run = row.dated_run
        if run.phase != "SUCCEEDED" or run.outcome or run.delta:
            continue
        success = judge(execution_of([replace(run, outcome="SATISFIED")])).success
        if success and recovers(success, miss) and not ParallelHosts(base).separate(series_id, success, miss):
            return run
    return None


class Recoveries:
    """Searches for recoveries in one state of the index. The table `members` does not reflect `changed` yet."""

    def __init__(self, base: Database, changed: Sequence[ChangedJob] = ()) -> None:
        self._base = base
        self._changed = changed
        self._successes = defaultdict[int, list[ChangedJob]](list)
        for job in changed:
            if job.series and (job.run.outcome == "SATISFIED" or job.run.standing_success):
                self._successes[job.series].append(job)
        self._has_real_run = cache(partial(has_real_run, base))
        self._keys: dict[int, set[str]] = {}
        self._hosts = ParallelHosts(base)

    def first(self, tenant: str, series: int, contract: str, miss: MissFacts) -> _Found | None:
        """Return the first success that recovers a miss, or None."""
        if miss.member is None or self._is_invented(series, miss):
            miss = miss._replace(member=None)
            others = self._of_contract(tenant, contract, miss.at)
        else:
            others = self._of_member(series, miss.member, miss.at)
            if miss.needs_scheduler:
                others = chain(others, self._of_member(series, miss.member, miss.at, tag=_SCHEDULED))
            if miss.host is not None:  # The other hosts' successes can exhaust the first search.
                own = self._of_member(series, miss.member, miss.at, tag=miss.host.host)
                others = chain(others, own, self._of_member(series, miss.member, miss.host.aged_at))
        for job, success in chain(self._of_partner(miss), others):
            if self._ends(series, success, miss):
                return job, success._replace(only_ages=self._hosts.separate(series, success, miss))
        return None

    def update(self, judged: Collection[int]) -> set[tuple[int, str]]:
        """Decide again which misses stand, and return their members. The jobs `judged` have new verdicts."""
        base = self._base
        replaced = sql_list(job.id for job in self._changed if not job.is_new)
        sql = f"{_MISSES} where job in ({sql_list(judged)}) and (missed is not null or stands > 0)"
        rows = base.execute(sql).fetchall()
        rows += base.execute(f"{_MISSES} where recovered_by in ({replaced})").fetchall()
        places = {job.place for jobs in self._successes.values() for job in jobs}
        sql = f"{_MISSES} where stands = {BY_CONTRACT} and tenant = ? and contract = ?"
        for found in base.execute_each(sql, places):
            rows += found.fetchall()
        rows += self._possibly_withdrawn()
        by_member = defaultdict[tuple[str, int, str], dict[tuple[int, int], Verdict]](dict)
        for job, number, tenant, series, member, text in rows:
            if series is not None:
                by_member[tenant, series, member][job, number] = decode_verdict(text)
        changes: dict[tuple[int, int], tuple[int, int | None]] = {}
        members = {(series, member) for _, series, member in by_member}
        for series, member, row, job in self._newly_recovered():
            changes[row] = (0, job)
            members.add((series, member))
        for (tenant, series, _), verdicts in by_member.items():
            changes |= self._decide(tenant, series, verdicts)
        sql = "update verdicts set stands = ?, recovered_by = ? where job = ? and number = ?"
        base.executemany(sql, [(*values, *row) for row, values in changes.items()])
        return members

    def _decide(
        self, tenant: str, series: int, verdicts: Mapping[tuple[int, int], Verdict]
    ) -> dict[tuple[int, int], tuple[int, int | None]]:
        """Decide the misses of one member. Its latest success usually decides all of them."""
        misses = {row: miss for row, verdict in verdicts.items() if (miss := verdict.miss)}
        member = next(iter(verdicts.values())).execution.member
        since = min((miss.at for miss in misses.values()), default=0)
        latest = next(self._of_member(series, member, since, is_latest=True), None)
        changes: dict[tuple[int, int], tuple[int, int | None]] = dict.fromkeys(verdicts, (0, None))
        for row, miss in misses.items():
            found = latest if latest and self._ends(series, latest[1], miss) else None
            if found is None and (miss.partner or miss.is_slot or (latest and latest[1].started >= miss.at)):
                found = self.first(tenant, series, verdicts[row].execution.contract[0], miss)
            if found is not None:
                changes[row] = (0, found[0])
            else:
                changes[row] = (BY_CONTRACT if self._is_invented(series, miss) else STANDS, None)
        return changes

    def _newly_recovered(self) -> Iterator[tuple[int, str, tuple[int, int], int]]:
        """Yield the series, member and row of each standing miss that a new success recovers, and the success' job."""
        successes = self._successes
        sql = "select series, member from members where series = ? and missed is not null"
        failing = [row for found in self._base.execute_each(sql, [(one,) for one in successes]) for row in found]
        for series, key in failing:
            member = Member.parse(key)
            own = [one for one in successes[series] if one.member == key or member.overlaps(Member.parse(one.member))]
            if not own:
                continue
            own.sort(key=lambda one: -one.run.began)
            sql = f"{_MISSES} where stands > 0 and series = ? and member = ? and missed <= ?"
            until = max(max(one.run.began, one.run.ended or 0) for one in own)
            for job, number, _, _, _, text in self._base.execute(sql, (series, key, until)).fetchall():
                miss = decode_verdict(text).miss
                for one in own:
                    success = judge(execution_of([one.run])).success
                    if miss is not None and success is not None and self._ends(series, success, miss):
                        yield series, key, (job, number), one.id
                        break

    def _ends(self, series: int, success: Success, miss: MissFacts) -> bool:
        """Whether a success recovers a miss, or comes so much later that the miss' host no longer counts."""
        if not recovers(success, miss):
            return False
        has_aged = miss.host is not None and success.started >= miss.host.aged_at
        return has_aged or not self._hosts.separate(series, success, miss)

    def _possibly_withdrawn(self) -> Iterator[Any]:
        """Yield the rows of recovered misses in whose slots a new run lies, which can show that hosts are separate."""
        starts = defaultdict[int, list[int]](list)
        for job in self._changed:
            if job.is_new and job.series and job.run.compares_hosts:
                starts[job.series].append(job.at)
        recovered = "series = ? and missed is not null and stands = 0"
        sql = f"{_MISSES} where {recovered} order by at desc limit {_MAX_WITHDRAWN}"
        for times, found in zip(starts.values(), self._base.execute_each(sql, [(one,) for one in starts]), strict=True):
            for row in found.fetchall():
                slots = decode_verdict(row[-1]).execution.host_slots
                if slots is not None and any(slots.bounds[0] <= at < slots.bounds[-1] for at in times):
                    yield row

    def _is_invented(self, series: int, miss: MissFacts) -> bool:
        """Whether a slot was missed before any run of its contract was known, so that no run has its series' name."""
        return miss.is_slot and "Z~" not in miss.job and not self._has_real_run(series)

    def _of_partner(self, miss: MissFacts) -> Iterator[_Found]:
        sql = "select job, verdict from jobs join verdicts on job = id where key = ?"
        for job, text in self._base.execute(sql, (miss.partner,)).fetchall() if miss.partner else ():
            verdict = decode_verdict(text)
            if verdict.partner == miss.job and (success := verdict.success):
                yield job, success

    def _of_contract(self, tenant: str, contract: str, since: int) -> Iterator[_Found]:
        sql = (
            "select jobs.id from kinds indexed by kinds_by_contract cross join jobs indexed by jobs_by_kind "
            "on kind = kinds.id where tenant = ? "
            f"and contract = ? and outcome = 'SATISFIED' and place >= ? and ended > ? limit {_MAX_SUCCESSES}"
        )
        values = (tenant, contract, place_of((since - _SKEW) // 10**6, 0), since)
        for (job,) in self._base.execute(sql, values).fetchall():
            yield from self._decoded(job, "")

    def _of_member(
        self, series: int, member: Member, since: int, is_latest: bool = False, tag: str = ""
    ) -> Iterator[_Found]:
        """Yield the successes of the members that overlap this one, from `since` on or only the latest."""
        order = "order by at desc limit 1" if is_latest else f"order by at limit {_MAX_SUCCESSES}"
        where = "series = ? and at >= ? and state = 'succeeded'"
        plain = f"where {where} and {IS_PLAIN} and instr(tags, ?) > 0"
        judged = f"select at, job, verdict from verdicts indexed by verdicts_by_success where {where}"
        if member == Member():
            rows = self._rows(
                f"select at, id, '' from jobs indexed by jobs_by_series {plain} {order}", series, since, tag
            )
            rows += self._rows(f"{judged} {order}", series, since)
        else:
            rows = []
            sql = f"select at, id, '' from jobs indexed by jobs_by_member {plain} and member = ? {order}"
            for key in self._overlapping(series, member):
                rows += self._rows(sql, series, since, tag, key)
                rows += self._rows(f"{judged} and member = ? {order}", series, since, key)
        for _, job, text in sorted(rows, reverse=is_latest):
            yield from self._decoded(job, text)

    def _overlapping(self, series: int, member: Member) -> list[str]:
        if series not in self._keys:
            self._keys[series] = {job.member for job in self._successes.get(series, ())}.union(
                member_keys(self._base, series)
            )
        return [key for key in self._keys[series] if member.overlaps(Member.parse(key))]

    def _rows(self, sql: str, *values: object) -> list[tuple[int, int, str]]:
        return self._base.execute(sql, values).fetchall()

    def _decoded(self, job: int, text: str) -> Iterator[_Found]:
        verdict = decode_verdict(text) if text else judge(execution_of([rows_by_id(self._base, [job])[0].dated_run]))
        if success := verdict.success:
            yield job, success
