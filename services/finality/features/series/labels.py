"""Finds the labels of a series. A missed run has no events, so it takes its labels from earlier runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from finality.core.event import CONTINUES, DELAYED, ORDER_LABEL, PING, TRIGGER
from finality.core.job_key import parse_job_key
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key
from finality.index.series_queries import latest_real_run_of_contract, latest_real_runs


def recent_labels(
    jobs: IndexReader,
    tenant: str,
    contract: str,
    series: str,
    until: int,
    split_by: Sequence[str],
    own: Mapping[str, str],
) -> list[dict[str, str]]:
    """Return the labels of the last two runs before a missed run, newest first.

    Only runs whose `splitBy` labels have the values in `own` count. Those labels are left out of the result, so that
    the missed run keeps its member. If the series has never run, as when its name was derived from a pattern, the last
    run of its contract is used.
    """
    member = {name: own[name] for name in split_by if name in own}
    keys = jobs.ask(latest_real_runs, tenant, series, until, member, 2)
    if not keys and not member:
        keys = [jobs.ask(latest_real_run_of_contract, tenant, contract, until)]
    rows = filter(None, map(jobs.job, keys))
    omitted = {CONTINUES, DELAYED, ORDER_LABEL, PING, TRIGGER, *split_by}
    return [{name: value for name, value in row.run.labels.items() if name not in omitted} for row in rows]


def labels_of_run(jobs: IndexReader, run: StoredRun) -> dict[str, str]:
    """The labels by which a run is routed. A missed run also has those of the last run before it."""
    if not is_placeholder_key(run.job):
        return run.labels
    recent = recent_labels(
        jobs, parse_job_key(run.job).tenant, run.contract[0], run.group, run.began, run.split, run.labels
    )
    return (recent[0] if recent else {}) | run.labels
