"""Hides the free text of a job, and shows it again."""

from __future__ import annotations

import time

from finality.api.operations.definition import operation
from finality.api.operations.jobs import show_job
from finality.api.operations.scope import Scope
from finality.core.errors import NotFound, UsageError
from finality.core.job_key import parse_job_key
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.settings.scrubbing import scrub

__all__ = ["redact_job", "undo_redaction"]

_LONGEST = 200


@operation("/operations/jobs/redact", "operator")
def redact_job(scope: Scope, key: str, reason: str = "") -> None:
    """Hides a job's message, URL, labels and action output. The certified log does not change."""
    scope.require_job(key)
    if len(reason) > _LONGEST:
        raise UsageError(f"the reason can have {_LONGEST} characters; shorten it")
    if scope.jobs.job(key) is None:
        show_job(scope, key)  # The log may outlast the index. This raises `NotFound` if both lack the job.
    redaction = Redaction(parse_job_key(key).tenant, scrub(reason))
    REDACTIONS.put(scope.notes, key, redaction, time.time_ns(), via=scope.write)


@operation("/operations/jobs/unredact", "admin")
def undo_redaction(scope: Scope, key: str) -> None:
    """Shows the text of a redacted job again."""
    scope.require_job(key)
    if REDACTIONS.get(scope.notes, key, time.time_ns()) is None:
        raise NotFound(f"job {key} is not redacted; 'finality audit --kind redaction' lists the redactions")
    REDACTIONS.delete(scope.notes, key, time.time_ns(), via=scope.write)
