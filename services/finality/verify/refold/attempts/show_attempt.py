"""Puts the evidence of one attempt in the place of the job's (section 31 of the specification)."""

from __future__ import annotations

from finality.verify.refold.attempts.run import Attempt
from finality.verify.refold.job_state import Job
from finality.verify.refold.latest_metric_values import Table
from finality.verify.refold.merge_events import CONDITIONS

__all__ = ["show"]


def show(job: Job, listed: list[Attempt], attempt: Attempt | None) -> None:
    """Make the job show one of its listed attempts. `attempt` is None if it lists none."""
    assert job.tables is not None
    seen = job.evidence
    own_metrics, labels = job.tables
    seen.metrics = own_metrics.newest()
    if attempt is None:
        job.show_labels(labels.newest())
        return
    so_far = [one.values for one in listed[: listed.index(attempt) + 1] if one.values is not None]
    labels = Table()
    for report in so_far:
        labels.override(report.labels)
    job.tables = (own_metrics, labels)
    job.show_labels(labels.newest())
    seen.conditions = sorted({name for report in so_far for name in report.conditions})[:CONDITIONS]
    seen.replace_claims(attempt.claimed.order, attempt.claimed.claims, attempt.end)
    seen.start = attempt.start
    seen.overtaken_number = None if attempt is listed[-1] else attempt.number
    job.restart = attempt.restart
    job.description.shown_message = attempt.message
    if attempt.values is not None:
        seen.metrics |= attempt.values.metrics.newest(has_succeeded=attempt.phase == "SUCCEEDED")
