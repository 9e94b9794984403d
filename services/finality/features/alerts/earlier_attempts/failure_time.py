"""Moves a recorded miss from the time of its report to the time of its failure.

The outbox is told directly, because a run whose rerun still hangs gets no entry that could carry that time.
"""

from __future__ import annotations

from finality.features.alerts.rules.series_run_queries import SeriesFacts
from finality.features.alerts.service import Alerting
from finality.index.read_index import IndexReader, Row

__all__ = ["correct_failure_time"]


def correct_failure_time(jobs: IndexReader, alerting: Alerting, row: Row, failed_ns: int) -> None:
    """Date a run's miss, and end it if a run that started after the failure has succeeded."""
    failed = failed_ns // 10**6
    with alerting.lock:
        outbox = alerting.outbox
        miss = outbox.misses.latest("subject", row.run.job)
        if miss is None or miss.why or miss.is_settling or miss.missed <= failed:
            return
        recovered_at = SeriesFacts(jobs).recovered_at(miss.tenant, row.run, failed)
        with outbox.misses.editing(miss):
            miss.backdate(failed)
        if recovered_at:
            outbox.end([miss], "recovered", alerting.now(), recovered_at)
