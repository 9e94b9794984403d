"""Merges the events of many jobs with the fold's own code."""

from __future__ import annotations

from collections.abc import Iterable

from finality.core.contracts.contract import default_contract
from finality.core.event import Event
from finality.core.jobs.attempts.judging import _load_evidence, judge_attempts
from finality.core.jobs.job import NO_TIME, Job


def folded(events: Iterable[Event]) -> dict[str, Job]:
    """The merged evidence of each job's latest attempt, even if an earlier one decides its outcome."""
    contract = default_contract("default", 0)
    jobs: dict[str, Job] = {}
    for event in events:
        job = jobs.setdefault(event.job, Job(event.job, contract))
        job.merge(event, int(event.at) if event.at else NO_TIME)
        if (attempts := job.attempt_records) is not None:
            judge_attempts(job, attempts, is_final=False)
            if attempts.listed:
                _load_evidence(job, attempts, attempts.listed[-1])
    return jobs
