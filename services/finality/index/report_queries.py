"""The queries behind a compliance report. They all read one snapshot of the index.

A job is *plain* if its outcome alone determines how it counts. For whole days, the counts of plain jobs come from the
table `days`. Only the other jobs are decoded.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator
from functools import cached_property
from itertools import chain, pairwise
from typing import NamedTuple

import msgspec

from finality.core.contracts.document import BUILT_IN
from finality.core.log.accept_blocks import LogTip
from finality.core.results.checkpoint import Checkpoint
from finality.core.series_aliases import Aliases
from finality.index.counting_rules import counts_as_release
from finality.index.database import Database, sql_list
from finality.index.job_query import RERUNS
from finality.index.past_entries import complete_since
from finality.index.rows import LATEST, Row, kept_rows, read_rows
from finality.index.series_members import DAY
from finality.index.stored_aliases import aliases_in
from finality.index.tables import changed_ms, place_of
from finality.index.verdict_table import decode_verdict

Place = tuple[str, str]  # the tenant and the name of a contract
Span = tuple[int, int]  # start (inclusive) and end (exclusive), in ns
_NEWEST = 100
_LATEST_REPORT = 32 * DAY  # A run ends at most this long after its slot.
_IN_TRANSIT_NS = 30 * 10**9
_KINDS = "from kinds indexed by kinds_by_contract"  # SQLite would otherwise read all kinds of the tenant.
_OWN = f"{_KINDS} cross join jobs indexed by jobs_by_period on kind = kinds.id where tenant = ? and contract = ?"
_WITHIN = f"{_OWN} and counted >= ? and counted < ?"
_PLAIN_KIND = f"(outcome = 'SATISFIED' or contract = '{BUILT_IN}')"
_PLAIN = f"{_PLAIN_KIND} and irregular = 0"
_IRREGULAR = f"{_WITHIN.replace('jobs_by_period', 'irregular_jobs')} and {_PLAIN_KIND} and irregular = 1"
_DAYS = f"{_KINDS} cross join days on kind = kinds.id where tenant = ? and contract = ? and day >= ? and day < ?"


class JobEntries(NamedTuple):
    """The kept entries of a job, oldest first. Only the last one has a proof."""

    id: int
    rows: list[Row]


class PeriodJobs:
    """Queries the jobs that may count in a compliance report for the period `span`.

    `base` comes from `IndexReader.snapshot`, and `made` is the report's time.
    """

    def __init__(self, base: Database, span: Span, made: int = 0) -> None:
        self._base = base
        self._made = made
        self.span = span

    def contracts(self) -> set[Place]:
        """The contracts that have any job in the index."""
        sql = "select distinct tenant, contract from kinds where jobs > 0 and contract != ?"
        return set(self._base.execute(sql, (RERUNS,))).union(*self.former_contracts.values())

    def tips(self) -> dict[int, LogTip]:
        """How far each partition's log has been indexed."""
        rows = self._base.execute("select partition, mark from marks order by 1")
        return {partition: msgspec.json.decode(mark, type=Checkpoint).tip for partition, mark in rows if mark}

    def oldest(self) -> int | None:
        """When the oldest entry in the index was certified."""
        (place,) = self._base.execute("select min(place) from jobs where place >= ?", (place_of(1, 0),)).fetchone()
        return None if place is None else changed_ms(place) * 10**6

    @cached_property
    def aliases(self) -> Aliases:
        """The former names of the series."""
        return aliases_in(self._base)

    @cached_property
    def has_earlier_rules(self) -> bool:
        """Whether runs count as in an earlier release; see `counting_rules.py`."""
        return bool(counts_as_release(self._base))

    def complete_since(self) -> int:
        """The time before which retention has removed runs, or 0."""
        return complete_since(self._base) * 10**6

    def series(self, contract: Place) -> set[str]:
        """The series that had a run under the contract in the period. A missed slot is not a run."""
        days, edges = _split(self.span)
        sql = (
            f"select series {_DAYS} and outcome = 'SATISFIED' "
            f"union select series {_WITHIN} and outcome != 'SATISFIED' and state != 'missed'"
        ) + f" union select series {_WITHIN} and outcome = 'SATISFIED'" * len(edges)
        values = [value for span in (days, self.span, *edges) for value in (*contract, *span)]
        return {name for (name,) in self._base.execute(f"select name from series where id in ({sql})", values)}

    def has_run(self, contract: Place, span: Span) -> bool:
        """Whether a run of the contract began in a span."""
        sql = f"select 1 {_OWN.replace('jobs_by_period', 'jobs_by_kind_time')} and at >= ? and at < ? limit 1"
        return self._base.execute(sql, (*contract, *span)).fetchone() is not None

    def count_plain(self, contract: Place, span: Span, without: Collection[int]) -> list[tuple[int, str, int]]:
        """Count by day and outcome the jobs whose outcome alone determines how they count, except the IDs in `without`.

        Each result has a time on that day, the outcome and the count.
        """
        counts = self._count_plain(contract, span, without, "day", f"counted / {DAY}")
        return [(max(day * DAY, span[0]), outcome, count) for (day, outcome), count in sorted(counts.items()) if count]

    def plain_by_series(self, contract: Place, without: Collection[int]) -> Counter[str]:
        """Count the same jobs as `count_plain` by the name of their series, which is "" if they have none."""
        counts = self._count_plain(contract, self.span, without, "series", "coalesce(series, 0)")
        sql = f"select id, name from series where id in ({sql_list({series for series, _ in counts})})"
        names = dict(self._base.execute(sql).fetchall())
        found: Counter[str] = Counter()
        for (series, _), count in counts.items():
            found[names.get(series, "")] += count
        return found

    def plain_misses(self, contract: Place) -> Iterator[tuple[int, str, str]]:
        """Yield the ID, the series and the state of each unsuccessful job that `plain_by_series` may count."""
        sql = (
            "select jobs.id, coalesce((select name from series where id = jobs.series), ''), state "
            f"{_WITHIN} and outcome in ('VIOLATED', 'EXPIRED', 'UNPROVEN') and {_PLAIN} "
            "and state in ('failed', 'expired', 'unproven')"
        )
        return iter(self._base.execute(sql, (*contract, *self.span)).fetchall())

    def plain(self, contract: Place) -> Iterator[JobEntries]:
        """Yield the contract's jobs in the period whose outcome alone determines how they count, newest first."""
        return self._select(f"{_WITHIN} and {_PLAIN} order by counted desc, jobs.id desc", *contract, *self.span)

    def others(self, contract: Place, further: Collection[int] = ()) -> Iterator[JobEntries]:
        """Yield the contract's jobs in the period whose entries must be decoded, such as misses, and `further` jobs."""
        sql = f"{_unusual('counted')} order by 2 desc, 1"
        current = [job for job, _ in self._base.execute(sql, (*contract, *self.span) * 2)]
        reused = [job for job, places in self.former_contracts.items() if contract in places]
        jobs = [*current, *self._moved[contract], *reused]
        return map(self._entries, chain(jobs, sorted(set(further).difference(jobs))))

    def joined(self, contract: Place) -> Iterator[tuple[JobEntries, int, str]]:
        """Yield the runs that are a part of another, each with its last entry's number and the key of its missed slot.

        That key is "" for a rerun and for a void slot.
        """
        sql = (
            "select job, number, lead, verdict from verdicts indexed by verdicts_by_contract "
            "where tenant = ? and contract = ? and counted >= ? and counted < ? "
            "and (lead is not null or (until is not null and missed is null)) order by 1, 2"
        )
        span = (self.span[0] - _LATEST_REPORT, self.span[1] + _LATEST_REPORT)
        for job, number, lead, text in self._base.execute(sql, (*contract, *span)).fetchall():
            verdict = decode_verdict(text)
            if verdict.is_void:
                yield self._entries(job), number, ""
            elif lead is not None and (verdict.partner or not verdict.is_counted):
                yield self._entries(job), number, verdict.partner

    def moved_slots(self, contract: Place) -> dict[int, int]:
        """Return the slots to which late reports have moved intervals near the period, by their placeholders' IDs."""
        sql = (
            "select job, verdict from verdicts indexed by verdicts_by_slot where tenant = ? and contract = ? "
            "and until >= ? and since < ?"
        )
        found = self._base.execute(sql, (*contract, *self.span)).fetchall()
        return {job: slot for job, text in found if (slot := decode_verdict(text).moved_slot)}

    def belated(self, contract: Place) -> list[int]:
        """Return the IDs of the jobs that may count in the period despite later entries; see `report_time`."""
        sql = (
            "select job from verdicts indexed by verdicts_by_contract cross join jobs on jobs.id = job "
            "where tenant = ? and contract = ? and verdicts.counted >= ? and verdicts.at < ? "
            "and (irregular = 1 or (outcome = 'EXPIRED' and jobs.counted >= ?))"
        )
        if self.has_earlier_rules or contract[1] == BUILT_IN:
            return []
        return [job for (job,) in self._base.execute(sql, (*contract, *self.span, self.span[1]))]

    def placeholders(self, contract: Place, span: Span) -> Iterator[JobEntries]:
        """Yield the placeholder jobs of the missed slots in a span."""
        is_placeholder = "(key glob '*/*/expected/*/*' or key glob '*/*/*/*/expected:*')"
        sql = f"select id from ({_unusual('key')}) as unusual where {is_placeholder} order by key"
        return (self._entries(job) for (job,) in self._base.execute(sql, (*contract, *span) * 2))

    def between(self, contract: Place, span: Span) -> Iterator[JobEntries]:
        """The jobs whose latest entry counts in a span, in the order of their keys."""
        return self._select(f"{_WITHIN} order by key", *contract, *span)

    def open_since(self, contract: Place, since: int) -> Iterator[JobEntries]:
        """The jobs without an outcome that count at this time or later, in the order of their keys."""
        return self._select(f"{_OWN} and counted >= ? and outcome = '' order by key", *contract, since)

    @cached_property
    def former_contracts(self) -> dict[int, set[Place]]:
        """For each job whose key an earlier run of the period had, the other contracts under which such runs ended.

        The state machine remembers a key for at least a day, so closer entries need no decoding.
        """
        sql = (
            "select distinct tenant, contract, jobs.id from past cross join jobs using (id) "
            "cross join kinds on kinds.id = kind where past.counted >= ? and past.counted < ? "
            "and (jobs.counted - past.counted >= ? or jobs.place - past.place >= ?) order by jobs.id"
        )
        found = {}
        for tenant, contract, job in self._base.execute(sql, (*self.span, DAY, place_of(DAY // 10**6, 0))).fetchall():
            runs = [row.run for row in self._entries(job).rows]
            names = {run.contract[0] for run, later in pairwise(runs) if later.reuses_key_of(run) and not run.is_rerun}
            if others := names - {contract}:
                found[job] = {(tenant, name) for name in others}
        return found

    @cached_property
    def _moved(self) -> dict[Place, list[int]]:
        """The jobs that only an earlier entry assigns to the period."""
        found = defaultdict(list)
        for tenant, contract, job in self._base.execute(
            "select distinct tenant, contract, jobs.id from past cross join jobs using (id) "
            "cross join kinds on kinds.id = kind where past.counted >= ? and past.counted < ? "
            "and not (jobs.counted >= ? and jobs.counted < ?) order by jobs.id",
            self.span * 2,
        ):
            found[tenant, contract].append(job)
        return found

    def _count_plain(
        self, contract: Place, span: Span, without: Collection[int], of_days: str, of_jobs: str
    ) -> Counter[tuple[int, str]]:
        """Count plain jobs by outcome and by a number, whose SQL is given for the tables `days` and `jobs`."""
        days, edges = _split(span)
        select = f"select {of_jobs}, outcome,"
        queries = [(f"select {of_days}, outcome, sum(days.jobs) {_DAYS} and {_PLAIN_KIND}", days)]
        queries += [(f"{select} count(*) {_WITHIN} and {_PLAIN_KIND}", edge) for edge in edges]
        queries.append((f"{select} -count(*) {_IRREGULAR}", span))
        if without:
            listed = "from jobs cross join kinds on kinds.id = kind where tenant = ? and contract = ?"
            listed += f" and counted >= ? and counted < ? and {_PLAIN} and jobs.id in ({sql_list(without)})"
            queries.append((f"{select} -count(*) {listed}", span))
        counts: Counter[tuple[int, str]] = Counter()
        for sql, bounds in queries:
            for number, outcome, count in self._base.execute(f"{sql} group by 1, 2", (*contract, *bounds)):
                counts[number, outcome] += count
        return counts

    def _select(self, condition: str, *values: object) -> Iterator[JobEntries]:
        return (self._entries(job) for (job,) in self._base.execute(f"select jobs.id {condition}", values))

    def _entries(self, job: int) -> JobEntries:
        *earlier, last = kept_rows(self._base, job)
        return JobEntries(job, [*(row.with_timer(False) for row in earlier), self._by_log_time(last)])

    def _by_log_time(self, row: Row) -> Row:
        """Decide from the log whether a row's open attempt is overdue.

        A report must depend only on the log and its own time, so it ignores the timers that the index has fired. The
        attempt counts as missed once the log shows it overdue or, at an idle site, shortly after its limit.
        """
        if not row.has_timer:
            return row
        due = row.run.overdue_ns
        return row.with_timer(due < self._made - _IN_TRANSIT_NS or due < self._log_time)

    @cached_property
    def _log_time(self) -> int:
        """The latest time in the newest entries. Amendments have no time of their own, so one entry is not enough."""
        sql = f"{LATEST} where partition = ? order by number desc limit {_NEWEST}"
        partitions = self._base.execute("select distinct partition from entries").fetchall()
        rows = (row for found in self._base.execute_each(sql, partitions) for row in read_rows(self._base, found))
        return max((row.run.time_ns for row in rows), default=0)


def _unusual(column: str) -> str:
    """Return SQL for the ID and `column` of the jobs whose entries a report must decode.

    Its parameters are a contract and a span, twice.
    """
    select = f"select jobs.id as id, {column}"
    return f"{select} {_WITHIN} and not {_PLAIN_KIND} union all {select} {_IRREGULAR}"


def _split(span: Span) -> tuple[tuple[int, int], list[Span]]:
    """The whole days within a span, and the rest of it."""
    first = -(-span[0] // DAY)
    last = span[1] // DAY
    if first >= last:
        return (0, 0), [span]
    return (first, last), [edge for edge in ((span[0], first * DAY), (last * DAY, span[1])) if edge[0] < edge[1]]
