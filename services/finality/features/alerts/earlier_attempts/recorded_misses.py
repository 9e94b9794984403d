"""Applies the check of a run's reports to its miss in the outbox, in the cases in which no entry follows.

A run whose rerun still hangs gets no entry for the time of its failure, and a check that finds nothing writes nothing.
"""

from __future__ import annotations

from finality.features.alerts.checkpoints import position_of
from finality.features.alerts.rules.series_run_queries import SeriesFacts
from finality.features.alerts.service import Alerting
from finality.index.read_index import IndexReader, Row

__all__ = ["correct_failure_time", "withdraw_miss"]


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


def withdraw_miss(alerting: Alerting, row: Row) -> None:
    """End the miss of a cancelled retry, if it has one, because no earlier attempt has failed either."""
    entry = position_of(row.epoch or 0, row.number)
    with alerting.lock:
        alerting.outbox.repaired(row.run.job, entry, alerting.now(), row.run.attempts)
