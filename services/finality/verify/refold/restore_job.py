"""Loads a job from its state item, following section 10 of the specification."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from finality.verify.refold.attempts.judge_attempts import judge_attempts
from finality.verify.refold.attempts.run import run_from_row
from finality.verify.refold.job_state import DELETED, JUDGES_ATTEMPTS, MANY, SEEN_UNDER_7, Job
from finality.verify.refold.latest_metric_values import Table
from finality.verify.refold.parse_events import time_of
from finality.verify.refold.requirements.contracts import Contract

_NO_TIMING: list[Any] = ["0", "0", None, []]


def job_of_item(contract_of: Callable[[str, str, str], Contract], item: bytes) -> Job:
    """Load a job from its state item. `contract_of` returns the contract with a tenant, a name and a version."""
    key, _, body = item.decode().partition("\0")
    row = json.loads(body)
    job = Job(key[2:], contract_of(key.split("/")[1], row[1], row[2]))
    job.final, job.latest = row[0], time_of(row[11])
    numbered = row[16][0] if row[16] else []
    start = numbered[-1][1] if numbered else row[8][-1] if row[8] else ""
    job.date = time_of(row[11] or row[9] or start or row[10])
    job.signature = row[14]
    job.silent_since = int(row[17]) if len(row) > 17 else 0
    job.flags = {1 << bit for bit in range(row[15].bit_length()) if row[15] >> bit & 1} - {
        DELETED,
        MANY,
        JUDGES_ATTEMPTS,
        SEEN_UNDER_7,
    }
    job.is_v5 = bool(row[15] & JUDGES_ATTEMPTS)
    job.is_v7 = bool(row[15] & SEEN_UNDER_7)
    job.timers |= {"deadline": int(row[12]), "settle": int(row[13])}
    if (rare := row[16]) is not None:
        job.rare = True
        job.labels = dict(rare[4])
        job.name, job.parent, job.root = rare[5:8]
        job.held = [(int(revision), event) for revision, event in rare[8]]
        job.revisions, job.holder = (rare[10][0], int(rare[10][1])), rare[11]
        job.budgets, job.command, job.breaker = dict(rare[13]), rare[14], rare[16]
        job.timers |= {"hold": int(rare[9]), "lease": int(rare[12]), "command": int(rare[15])}
        if len(rare) > 18:
            job.evidence_number, job.basis, found = rare[18]
            job.findings = {one[0]: dict(zip(("verdict", "actual", "job"), one[1:], strict=True)) for one in found}
            job.has_findings = True
    if len(row) > 19:
        due, running, job.restart, labels = row[20:24] + _NO_TIMING[len(row) - 20 :]
        job.is_v4, job.stored, job.due, job.running = True, int(row[19]), int(due), int(running)
        if rare is not None:
            job.tables, job.slot = (Table(rare[1]), Table(labels)), time_of(rare[17]) if len(rare) > 17 else None
    job.continue_from(item)
    if len(row) > 24:
        job.run = run_from_row(row[24])
        judge_attempts(job, job.run, is_open=not job.final)
        if job.final:
            job.pack()
    return job
