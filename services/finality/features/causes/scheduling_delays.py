"""Finds and classifies the scheduling drift of one run."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from finality.features.causes.documents import DriftClass, SchedulingGap
from finality.features.causes.run_timestamps import times_of, verdict_on
from finality.features.causes.timeline import Moment, stretch_name
from finality.index.job_query import OPEN, Cursor, JobQuery
from finality.index.read_index import IndexReader
from finality.index.runs import Run

__all__ = ["gaps_of"]

_QUEUES = ("queue", "task_queue", "partition", "class")  # labels; the first that a run has names its queue
_MANY = 5  # other runs that wait at the same time
_LOOKED_AT = 1_000
_NO_CREATION = "the source reports no creation time before the start"


def gaps_of(
    jobs: IndexReader,
    run: Run,
    life: Sequence[Moment],
    moves: Sequence[tuple[int, str]],
    upstream: Sequence[int],
    threshold: int,
) -> list[SchedulingGap]:
    """Measure a run's waits after each scheduling decision, and classify those that are scheduling drift.

    `moves` comes from `moves_of`, and `upstream` holds the end times of the upstream runs. Waiting for the scheduled
    time, for an upstream run or for eligibility is intended, and is not drift.
    """
    found = []
    for before, after in pairwise(life):
        if before.kind == "started" and after.kind != "ended":
            texts = [
                "the end of the previous attempt is not recorded",
                *(text for time, text in moves if before.time < time <= after.time),
            ]
            found.append(_unknown("waiting for the retry", "; ".join(texts)))
        if before.kind == "started" or after.kind not in ("created", "bound", "started"):
            continue
        since = max([before.time, *(end for end in upstream if end <= after.time)])
        gap = SchedulingGap(
            text=stretch_name(before, after),
            seconds=(after.time - since) / 1e9,
            verdict=verdict_on(since, after.time, threshold, before.kind == "scheduled" and since == before.time),
        )
        if gap.verdict == "drift":
            gap.kind, gap.evidence = _classified(jobs, run, since, after.time, moves)
        elif before.kind == "created" and before.time == after.time:
            gap.verdict, gap.evidence = "unknown", _NO_CREATION
        elif gap.verdict == "unknown":
            gap.evidence = "the source reports whole seconds, which is too coarse for this gap"
        found.append(gap)
    if not any(moment.kind in ("bound", "started") for moment in life):
        return [*found, _unknown("waiting to start", "no start is reported")]
    return found or [_unknown("waiting to start", _NO_CREATION)]


def _unknown(text: str, evidence: str) -> SchedulingGap:
    return SchedulingGap(text=text, seconds=None, verdict="unknown", evidence=evidence)


def _classified(
    jobs: IndexReader, run: Run, since: int, until: int, moves: Sequence[tuple[int, str]]
) -> tuple[DriftClass, str]:
    if earlier := [text for time, text in moves if time <= until]:
        return "rebalancing", "; ".join(earlier[-2:])
    name = next((name for name in _QUEUES if name in run.labels), "")
    if not name:
        return "unclassified", "no eviction or node change came first, and the run has no queue label"
    queue = f"{name}={run.labels[name]}"
    waiting = _waiting(jobs, run, queue, since, until)
    if waiting >= _MANY:
        return "queue blocking", f"at least {waiting:,} other runs were waiting in {queue} at the same time"
    return "unclassified", f"no eviction or node change came first, and few other runs were waiting in {queue}"


def _waiting(jobs: IndexReader, run: Run, queue: str, since: int, until: int) -> int:
    """Count the tenant's other runs that were waiting in the same queue halfway between `since` and `until`.

    The index orders runs by their start, so this checks those that started soon after, and the open ones.
    """
    middle = (since + until) // 2
    query = JobQuery(tenant=run.job.partition("/")[0], labels=(queue,), order="time")
    pages = [
        *(jobs.page(query, _LOOKED_AT, Cursor(min(end, 2**63 - 1), 0)) for end in (until + 1, 2 * until - since)),
        jobs.page(query._replace(outcome=OPEN), _LOOKED_AT),
    ]
    others = {row.id: row.run for rows, _ in pages for row in rows}
    return sum(one.job != run.job and _is_waiting(one, middle) for one in others.values())


def _is_waiting(run: Run, moment: int) -> bool:
    times = times_of(run)
    left = times.get("started", times.get("ended"))
    if (run.attempts or 0) > 1 or (left is None and (run.outcome or run.phase != "PENDING")):
        return False
    return times.get("eligible", times.get("created", moment + 1)) <= moment and (left is None or left > moment)
