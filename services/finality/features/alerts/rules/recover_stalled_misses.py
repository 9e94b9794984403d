"""Lets a later success recover an overdue run whose outcome never arrives.

The outbox holds back the recovery of an overdue run that has reported again, because its outcome can move the time of
the miss. The outcome never comes if the run only changed its open phase, or if a failover lost its ending.
"""

from __future__ import annotations

from finality.core.event import ENDED
from finality.features.alerts.rules.series_run_queries import SeriesFacts
from finality.features.alerts.service import Alerting
from finality.index.read_index import IndexReader, Row
from finality.index.tables import changed_ms
from finality.index.time_limits import missed_limit

__all__ = ["release_stalled"]

_PATIENCE_MS = 900_000  # How long to wait for the outcome of a run that has ended or is being rerun.


def release_stalled(jobs: IndexReader, alerting: Alerting) -> None:
    """Stop waiting for the outcomes of overdue runs that will not get one, and recover those with a later success."""
    outbox = alerting.outbox
    now = alerting.now()
    facts = SeriesFacts(jobs)
    for miss in list(outbox.misses.find("settling", True)):
        row = jobs.job(miss.run.job)
        if row is not None and _awaits_outcome(row, now):
            continue
        reported_ns = (missed_limit(row.run) or row.run.reported_end_ns or 0) if row else 0
        missed = max(miss.missed, reported_ns // 10**6)
        has_recovered = row is not None and facts.has_recovered(miss.tenant, row.run, missed)
        with outbox.misses.editing(miss):
            miss.is_settling = False
            miss.missed = min(missed, max(now, miss.missed))
        if row is not None and has_recovered:
            outbox.end([miss], "recovered", now, facts.recovered_at(miss.tenant, row.run, missed))


def _awaits_outcome(row: Row, now: int) -> bool:
    run = row.run
    is_expected = run.outcome or run.phase in ENDED or (run.reruns and not run.miss)
    return bool(is_expected) and now - changed_ms(row.place) < _PATIENCE_MS
