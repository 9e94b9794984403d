"""What a fold's state says of its jobs, in the words of the table of jobs. Pure.

Whoever has lost the beginning of a log can still say how each job stands that the fold remembers: all open ones, and
the finished ones of its memory. The last word on a job is a function of its evidence, which is what the state keeps;
only where in the log it was said is not known any more.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from finality.core.error_excerpt import start_with_error
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.jobs.describing.in_entries import names_of
from finality.core.jobs.job_item import text
from finality.core.jobs.outcome import judge, marks_of, outcome_of
from finality.core.jobs.state import State
from finality.core.jobs.unmet_terms import missed_deadline
from finality.core.results.read_model import MAX_ROW_MESSAGE, LatestEntry

__all__ = ["entries_of_state"]


def entries_of_state(state: State, index: int) -> Iterator[tuple[str, LatestEntry]]:
    """(job, latest word) of every job in a state. index: of the digest that certified it, which stands for that of the
    word where no outcome was said."""
    for key in chain(state.tombstones, state.jobs):
        if key.startswith(PROBE_PREFIX):
            continue
        job = state.jobs.get(key) or state.revive(key)
        assert job is not None
        if not job.final and not job.signature:
            continue  # nothing was said yet
        contract = job.contract
        delta = judge(job, contract)[1]
        outcome = outcome_of(job, contract, delta, job.flags) if job.final else ""
        is_overdue = not job.final and "deadline=UNMET" in job.signature.split()
        if is_overdue or (outcome == "EXPIRED" and missed_deadline(job, contract, job.deadline)):
            delta = {"deadline": "UNMET", **delta}
        ended = text(job.end) if job.final else ""
        word = LatestEntry(job.final or index, job.phase, outcome, contract.name, delta, marks_of(job), ended)
        word.name, word.series, message, url = names_of(job).values()
        word.message = start_with_error(message, MAX_ROW_MESSAGE)
        word.url = url if job.final else ""
        yield key, word
