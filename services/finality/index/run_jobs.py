"""Answers which jobs form a run. The answer depends only on the indexed entries, and not on their order of arrival.

| The run has | Its jobs are |
| --- | --- |
| further attempts | one job |
| reruns | the original job, and the jobs that its actions have started, whether or not it lists them |
| a missed slot | the slot's placeholder, and the job that reported for that slot afterwards |
| successors | the linked jobs that `successions_of` has kept together |

The writer stores these relations, so reports count by them without a query for each run.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from finality.index.database import Database
from finality.index.linked_jobs import linked_jobs
from finality.index.rows import Row, rows_by_key
from finality.index.runs import StoredRun
from finality.index.verdict_table import decode_verdict, verdicts_of

_ORIGINAL = "select jobs.key from reruns cross join jobs on id = original where reruns.key = ?"
_LEAD = "select key from verdicts cross join jobs on id = lead where job = ? and number = ?"


class RunJobs(NamedTuple):
    """The sorted keys of a run's jobs. Unless it `is_complete`, the run has further successors or predecessors."""

    keys: list[str]
    is_complete: bool


def jobs_of_run(base: Database, key: str, reach: int = 100) -> RunJobs:
    """Return the jobs that form one run with this one, with about `reach` linked jobs on each side at most."""
    keys = [key]
    found = {key}
    linked: set[str] = set()
    is_complete = True
    for job in keys:
        if (row := rows_by_key(base, [job])[0]) is None:
            continue
        related = set(_reruns_and_slot(base, row))
        if job not in linked:
            successors = _successors(base, row.run, reach)
            linked.update(successors.keys)
            related.update(successors.keys)
            is_complete = is_complete and successors.is_complete
        keys += related - found
        found |= related
    return RunJobs(sorted(keys), is_complete)


def _reruns_and_slot(base: Database, row: Row) -> Iterator[str]:
    """Yield a job's reruns, the job that it repeats, and its missed slot or late run."""
    run = row.run
    yield from run.reruns
    if "RERUN" in run.marks:
        yield from (key for (key,) in base.execute(_ORIGINAL, (run.job,)).fetchall())
    (verdict,) = verdicts_of(base, [row])
    if verdict.partner and not verdict.is_void:
        yield verdict.partner
    if verdict.execution.request:
        yield from (key for (key,) in base.execute(_LEAD, (row.id, row.number)).fetchall())
    for (text,) in base.execute("select verdict from verdicts where lead = ?", (row.id,)).fetchall():
        if (follower := decode_verdict(text).execution).request:
            yield follower.job


def _successors(base: Database, run: StoredRun, reach: int) -> RunJobs:
    if run.succession is None:
        return RunJobs([], True)
    first_job = run.succession.first_job
    near = linked_jobs(base, run, reach, partial(_find, base))
    own = (first_job, run.succession.first_ns)  # The key alone may have been used again.
    parts = {one.job: part for one in near.runs if (part := one.succession) and (part.first_job, part.first_ns) == own}
    has_first = near.since_ns is None or first_job in parts
    has_last = near.until_ns is None or not all(part.has_successor for part in parts.values())
    return RunJobs(list(parts), has_first and has_last)


def _find(base: Database, key: str) -> StoredRun | None:
    return row.run if (row := rows_by_key(base, [key])[0]) else None
