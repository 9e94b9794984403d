"""Counts the runs that went wrong in a period, for all series at once. Times are ns UTC."""

from __future__ import annotations

from collections import Counter

from finality.features.run_timeline.rows import Span, end_of
from finality.index.find_series import SeriesQuery
from finality.index.period_runs import problems_before, problems_in
from finality.index.read_index import IndexReader
from finality.index.runs import RunState


def problems_by_series(jobs: IndexReader, query: SeriesQuery, span: Span) -> dict[tuple[str, str], Counter[RunState]]:
    """Return the number of such runs in each state, by tenant and series. They may have begun before the period."""
    found = jobs.ask(problems_in, query, *span)
    for series, run in jobs.ask(problems_before, query, span[0]):
        end = end_of(run)
        if end is None or end >= span[0]:
            found.setdefault(series, Counter())[run.state] += 1
    return found
