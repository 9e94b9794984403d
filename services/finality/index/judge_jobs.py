"""Stores the verdicts of the jobs that a transaction has changed, and of the jobs that belong to the same runs.

The result depends only on the stored entries, and not on the order in which they were written.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import compress
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from finality.index.counting_rules import counts_as_release
from finality.index.database import Database, sql_list
from finality.index.deciding_entries import deciding_entries
from finality.index.missed_slots import MissedSlots, jobs_in_silence, jobs_near, rolling_schedule, span_of
from finality.index.period_time import belated_expiry, inherited_period_time, period_time
from finality.index.places import bounded_time
from finality.index.recoveries import ChangedJob, Recoveries
from finality.index.runs import StoredRun
from finality.index.series_table import find_series_id
from finality.index.timeline.adapter.executions import ContractOf, execution_of, is_plain
from finality.index.timeline.intervals import DerivedSlot, derive_slot
from finality.index.timeline.records import Execution
from finality.index.timeline.slots import late_run_of
from finality.index.timeline.verdicts import Verdict, is_disproved_by, judge, judge_rerun, judge_slot, judge_void_slot
from finality.index.verdict_table import COLUMNS, decode_verdict

_WRITTEN = list(COLUMNS)[:-2]
_INSERT = f"insert into verdicts ({', '.join(_WRITTEN)}) values ({', '.join('?' * len(_WRITTEN))})"
_Place = tuple[str, str]  # the tenant and the name of a contract


class _StoredRun(NamedTuple):
    """One run of a job, with its last entry."""

    job: int
    number: int
    run: StoredRun
    series: int | None
    at: int
    execution: Execution
    first_miss: StoredRun | None = None  # its first entry that was a miss


def judge_jobs(base: Database, changed: Sequence[ChangedJob], contract_of: ContractOf) -> set[tuple[int, str]]:
    """Store the verdicts and the standing misses, and return the members whose standing misses may have changed."""
    judging = _Judging(base, contract_of)
    judging.judge(changed)
    return Recoveries(base, changed).update(judging.written)


def delete_verdicts(base: Database, jobs: Sequence[int]) -> set[tuple[int, str]]:
    """Delete the verdicts of jobs that leave the index, and return the members that had them.

    The job that remains of a run counts alone. A miss that one of these jobs has recovered stays recovered.
    """
    listed = sql_list(jobs)
    members = set(base.execute(f"select series, member from verdicts where job in ({listed}) and series is not null"))
    judging = _Judging(base, lambda version: None)
    judging.delete(jobs)
    judging.join(job for (job,) in base.execute(f"select lead from verdicts where lead in ({listed})").fetchall())
    base.execute(f"update verdicts set lead = null where lead in ({listed})")
    base.execute(f"update verdicts set recovered_by = 0 where recovered_by in ({listed})")
    return members


class _Judging:
    """One transaction's changes to the table `verdicts`. `written` has the jobs that got new rows."""

    def __init__(self, base: Database, contract_of: ContractOf) -> None:
        self._base = base
        self._contract_of = contract_of
        self._filled: set[int] = set()  # the missed slots that got new rows, or whose runs may have changed
        self._executions: dict[int, list[Execution]] = {}
        self.written: set[int] = set()

    def judge(self, changed: Sequence[ChangedJob]) -> None:
        """Judge each job alone, and then join those that are one run."""
        self.delete([job.id for job in changed if not job.is_new])
        times = defaultdict[_Place, list[tuple[int, int | None, int, int]]](list)
        unusual: list[_StoredRun] = []
        for job in changed:
            run = job.run
            if job.is_irregular:
                unusual += self._runs_of(job.id)
            elif not (is_plain(run) or run.is_rerun):
                execution = execution_of([run], self._contract_of)
                unusual.append(_StoredRun(job.id, job.number, run, job.series, job.at, execution))
            elif run.contract[1]:
                times[job.place].append((job.id, job.series, job.at, job.counted))
        self._insert((one, None) for one in unusual)
        slots = defaultdict[_Place, list[tuple[int | None, Execution]]](list)
        for one in unusual:
            place = (one.run.origin[0], one.run.contract[0])
            times[place].append((one.job, one.series, one.at, period_time(one.run)))
            slots[place].append((one.series, one.execution))
        followers = dict(self._base.execute(f"select job, lead from verdicts where lead in ({sql_list(self.written)})"))
        sql = "select 1 from verdicts where tenant = ? and contract = ? and until is not null limit 1"
        has_slots = [found.fetchone() for found in self._base.execute_each(sql, list(times))]
        for place, jobs in compress(times.items(), has_slots):
            jobs += jobs_near(self._base, place, slots[place])
            missed = MissedSlots(self._base, place, jobs, self._contract_of)
            self._choose_leads(missed.candidates(followers), missed)
            self._filled.update(missed.intervals)
        self.join(followers.values())

    def join(self, leads: Iterable[int]) -> None:
        """Judge these missed slots again with their late runs, and all whose jobs have changed."""
        for lead in sorted(self._filled.union(leads)):
            self._join(lead)

    def _choose_leads(self, jobs: Sequence[int], missed: MissedSlots) -> None:
        """Store which missed slot each run of these jobs belongs to, or for which miss it was started."""
        sql = f"select job, number, lead from verdicts where job in ({sql_list(jobs)})"
        before = {(job, number): lead for job, number, lead in self._base.execute(sql)} if jobs else {}
        for job in jobs:
            runs = self._runs_of(job)
            former = [before.get((job, one.number)) for one in runs]
            leads = [
                missed.lead_of(one.execution, one.series, (one.at, period_time(one.run)))
                if one.run.contract[0] == missed.place[1] and (one.execution.request or missed.may_replace(lead))
                else lead
                for one, lead in zip(runs, former, strict=True)
            ]
            if leads != former:
                self.delete([job])
                self._insert(zip(runs, leads, strict=True))

    def _join(self, lead: int) -> None:
        """Judge a job together with its late run and its unlisted reruns."""
        sql = "select job, number, lead, verdict from verdicts where job = ? or lead = ? order by number"
        rows = self._base.execute(sql, (lead, lead)).fetchall()
        stored = {(job, number): decode_verdict(text) for job, number, _, text in rows}
        runs = {row: verdict.execution for row, verdict in stored.items() if row[0] != lead}
        verdicts = {row: judge(run) for row, run in runs.items()}
        for job, number, own_lead, _ in [row for row in rows if row[0] == lead][-1:]:
            own = stored[job, number].execution
            verdicts |= {row: judge_rerun(run, own) for row, run in runs.items() if run.request}
            if own.empty_slot is not None and own_lead is None:
                slot, cause = self._derived(lead, own) if own.empty_slot.is_interval else (own.slot, None)
                moved_slot = slot if slot > own.slot else 0
                verdicts[job, number] = replace(judge(own), moved_slot=moved_slot)
                late = None if moved_slot else late_run_of(run for run in runs.values() if not run.request)
                for row in [row for row, run in runs.items() if run is late]:
                    if is_disproved_by(own, runs[row]) and not counts_as_release(self._base):
                        verdicts[job, number] = judge_void_slot(own, runs[row])
                    else:
                        verdicts[job, number], verdicts[row] = judge_slot(own, runs[row])
                if late is None and cause is not None:
                    verdicts[job, number] = judge_void_slot(own, cause)
                if shift := (moved_slot or own.slot) - (stored[job, number].moved_slot or own.slot):
                    sql = "update verdicts set counted = counted + ? where job = ? and number = ?"
                    self._base.execute(sql, (shift, job, number))
        sql = "update verdicts set category = ?, missed = ?, verdict = ? where job = ? and number = ?"
        self._base.executemany(
            sql, [(*_verdict_columns(new), *row) for row, new in verdicts.items() if new != stored[row]]
        )
        self.written.update(job for job, _ in verdicts)

    def _derived(self, job: int, own: Execution) -> DerivedSlot:
        """Derive the missed interval that a placeholder stands for."""
        sql = "select tenant, contract, series from verdicts where job = ? order by number desc limit 1"
        tenant, contract, series = self._base.execute(sql, (job,)).fetchone()
        near = jobs_in_silence(self._base, (tenant, contract), series, own) - {job}
        near.update(other for (other,) in self._base.execute("select job from verdicts where lead = ?", (job,)))
        for other in near - self._executions.keys():
            self._executions[other] = [one.execution for one in self._runs_of(other)]
        others = [execution for other in near for execution in self._executions[other]]
        return derive_slot(own, others, rolling_schedule(own, self._contract_of))

    def _runs_of(self, job: int) -> list[_StoredRun]:
        runs = []
        for own in deciding_entries(self._base, job):
            row, run = own[-1]
            if not run.is_rerun:
                series = find_series_id(self._base, run.origin[0], run.group) if run.group else 0
                execution = execution_of([entry for _, entry in own], self._contract_of)
                first_miss = next((entry for _, entry in own if entry.miss), None)
                at = bounded_time(run, run.began, row.place)
                runs.append(_StoredRun(job, row.number, run, series or None, at, execution, first_miss))
        return runs

    def delete(self, jobs: Sequence[int]) -> None:
        """Delete the rows of these jobs. `join` must follow."""
        found = self._base.execute(f"select job, lead from verdicts where job in ({sql_list(jobs)})").fetchall()
        self._filled.update(lead for _, lead in found if lead is not None)
        self._base.executemany("delete from verdicts where job = ?", {(job,) for job, _ in found})

    def _insert(self, runs: Iterable[tuple[_StoredRun, int | None]]) -> None:
        rows = []
        for one, lead in runs:
            rows.append(_columns(one, lead))
            self.written.add(one.job)
            if lead is not None:
                self._filled.add(lead)
            if one.execution.empty_slot is not None:
                self._filled.add(one.job)
        self._base.executemany(_INSERT, rows)


def _columns(one: _StoredRun, lead: int | None) -> tuple[Any, ...]:
    run = one.run
    verdict = judge(one.execution)
    category, missed, text = _verdict_columns(verdict)
    at = max(one.at, success.started) if (success := verdict.success) else one.at
    outcome = "SATISFIED" if success else run.outcome
    dated = run if success else one.first_miss or run
    owner = (run.origin[0], run.contract[0], one.series, run.member_key if one.series else "")
    retried_ns = 0 if success else inherited_period_time(run)
    counted_ns = retried_ns or belated_expiry(dated) or dated.ended or dated.late_since or missed or at
    result = (category, run.state, at, run.took, outcome, counted_ns, missed)
    return one.job, one.number, *owner, *result, *span_of(one.execution), text, lead


def _verdict_columns(verdict: Verdict) -> tuple[str, int | None, str]:
    miss = verdict.miss
    category = verdict.category if verdict.is_counted else ""
    return category, miss.at if miss else None, msgspec.json.encode(verdict).decode()
