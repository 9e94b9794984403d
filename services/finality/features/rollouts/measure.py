"""Evaluates both versions of a contract on the runs that have changed since its rollout started.

Both versions are replayed from the job index, so whatever a replay cannot reproduce affects them alike.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from math import ceil
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.plurals import counted
from finality.features.contracts.dry_run import OPEN, Rehearsal
from finality.features.contracts.dry_run_notes import left_out_of_history
from finality.features.contracts.replay import replay
from finality.features.contracts.stored_runs import Effort, Period, StoredRuns, is_placeholder
from finality.features.rollouts.documents import MAX_RUNS, Measurement, NewMiss
from finality.features.rollouts.rollout_state import Place, Running
from finality.index.job_query import JobQuery
from finality.index.miss_definition import miss_of_entry
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun

__all__ = ["MAX_RUNS", "measure"]

_MAX_S = 120.0
_EXAMPLES = 5
_MISS = "miss"


def measure(jobs: IndexReader, applied: Mapping[Place, Contract], running: Running, until: int) -> Measurement:
    """Compare the misses of a rollout's stable and new contract versions on the same runs.

    All events from before `until` (ns) must be in the index. Raises `UsageError` if the replay exceeds its limits.
    """
    rollout, new = running
    place = (new.tenant, new.name)
    effort = Effort(MAX_RUNS, _MAX_S)
    before = {key: one for key, one in applied.items() if key[0] == new.tenant}
    stable = before[place]
    since = rollout.plan.started_ms * 10**6
    stored = StoredRuns(jobs, list((before | {place: new}).values()), Period(since, max(since, until)), effort)
    query = JobQuery(tenant=new.tenant, contract=new.name if _selector(stable) == _selector(new) else "")
    stored.read_changed(query, lambda run: run.contract[0] == new.name or stored.contract_of(run) is new)
    runs = [run for run in stored.runs.values() if not is_placeholder(run)]
    stored.add_context([stable, new])
    names = {run.contract[0] for run in stored.runs.values()}
    names |= {one.name for run in stored.runs.values() if (one := stored.contract_of(run)) is not None}
    others = [one for key, one in before.items() if key != place and one.name in names]
    old, tried = (replay([*others, one], stored.runs.values(), before, stored.period, effort) for one in (stable, new))
    times = {run.job: max(run.ended or 0, run.time_ns) for run in runs}
    for rehearsal in (old, tried):
        times |= _missed_slots(rehearsal, new.name, stored.runs, stored.period)
    pairs = {job: (_result(old, job), _result(tried, job)) for job in sorted(times, key=times.__getitem__)}
    judged = {job: pair for job, pair in pairs.items() if pair[1] == _MISS or OPEN not in pair}
    only_new = [job for job, (was, now) in judged.items() if now == _MISS and was != _MISS]
    lost = {run.job for run in runs if _selects(old, run.job, new.name) and not _selects(tried, run.job, new.name)}
    excused = [job for job, (was, now) in pairs.items() if was == _MISS and now != _MISS and job not in lost]
    canaries = [run for run in runs if "CANARY" in run.marks]
    return Measurement(
        at_ms=until // 10**6,
        step_started_ms=rollout.plan.step_started_ms,
        runs=len(judged),
        step_runs=sum(times[job] >= rollout.plan.step_started_ms * 10**6 for job in judged),
        stable_missed=sum(was == _MISS for was, _ in judged.values()),
        new_missed=sum(now == _MISS for _, now in judged.values()),
        canary_runs=sum(run.job in judged for run in canaries),
        canary_p95_seconds=_p95(canaries),
        other_p95_seconds=_p95(run for run in runs if "CANARY" not in run.marks),
        new_misses=tuple(_new_miss(tried.result_of(job)) for job in reversed(only_new[-_EXAMPLES:])),
        notes=(*stored.notes, *left_out_of_history([new])),
        hold=_hold([job for job in pairs if job in lost], excused),
    )


def _selector(contract: Contract) -> tuple[object, ...]:
    patterns = [None if glob is None else glob.pattern for glob in (contract.names, contract.series)]
    return contract.source, contract.instance, contract.kind, contract.labels, patterns


def _missed_slots(rehearsal: Rehearsal, name: str, runs: Mapping[str, StoredRun], period: Period) -> dict[str, int]:
    """The placeholders that the replay created for the slots of the period, each with its time."""
    return {
        job: int(run.get("end") or run["created"])
        for job, run in rehearsal.said.items()
        if run["contract"][0] == name and (job not in runs or is_placeholder(runs[job]))
        if period.since <= int(run.get("created") or 0) and int(run.get("end") or 0) <= period.until
    }


def _result(rehearsal: Rehearsal, job: str) -> str:
    """Return a job's result in a replay: "miss", its outcome, or "" for a slot that this version lacks or has
    filled.
    """
    if job not in rehearsal.said:
        return ""
    outcome = str(rehearsal.result_of(job)["outcome"])
    return _MISS if miss_of_entry(rehearsal.said[job] | {"outcome": outcome}) else outcome


def _selects(rehearsal: Rehearsal, job: str, contract: str) -> bool:
    return job in rehearsal.said and rehearsal.said[job]["contract"][0] == contract


def _hold(lost: Sequence[str], excused: Sequence[str]) -> str:
    """Return why the rollout must wait for a person, or "". Fewer misses can mean a mistake in the new version."""
    reasons = [f"no longer selects {counted(len(lost), 'run')}, such as {lost[-1]}"] if lost else []
    if excused:
        reasons.append(f"excuses {counted(len(excused), 'run')} that missed the stable version, such as {excused[-1]}")
    return f"the new version {', and '.join(reasons)}" if reasons else ""


def _new_miss(result: Mapping[str, Any]) -> NewMiss:
    expected = result["expected"]
    actual = result["actual"]
    unmet: Collection[str] = result["delta"]
    reason = "; ".join(f"{item} {expected[item]}, got {actual.get(item, 'MISSING')}" for item in unmet)
    reason = result["message"] if result["reason"] == "NEVER_BEGAN" else reason
    return NewMiss(result["job"], result["outcome"], reason[:300])


def _p95(runs: Iterable[StoredRun]) -> float | None:
    durations: Sequence[int] = sorted(run.took for run in runs if run.took is not None)
    return round(durations[ceil(0.95 * len(durations)) - 1] / 1e9, 3) if durations else None
