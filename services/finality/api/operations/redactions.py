"""Hides the free text of a job, and shows it again."""

from __future__ import annotations

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import redactions as declared
from finality.api.declarations.jobs import unknown_job_text
from finality.api.operations.caller import Caller, implements
from finality.api.operations.jobs import find_run
from finality.core.errors import NotFound, UsageError
from finality.core.job_key import parse_job_key
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.settings.scrubbing import scrub

__all__ = ["redact_job", "undo_redaction"]

_MAX_REASON = 200  # characters


@implements(declared.redact_job)
def redact_job(caller: Caller, backend: Backend, key: str, reason: str = "") -> None:
    """Mark a job as redacted. It must be in the job index or in the log, whose retention periods differ."""
    caller.require_job(key)
    if len(reason) > _MAX_REASON:
        raise UsageError(f"the reason can have {_MAX_REASON} characters; shorten it")
    if backend.runs.complete_index().job(key) is None and find_run(caller, backend, key, Freshness.CURRENT) is None:
        raise NotFound(unknown_job_text(key))
    backend.notes.put(REDACTIONS, key, Redaction(parse_job_key(key).tenant, scrub(reason)))


@implements(declared.undo_redaction)
def undo_redaction(caller: Caller, backend: Backend, key: str) -> None:
    """Remove a job's redaction, so that its text is shown again."""
    caller.require_job(key)
    if REDACTIONS.get(backend.notes.records, key, backend.now_ns()) is None:
        raise NotFound(f"job {key} is not redacted; 'finality audit --kind redaction' lists the redactions")
    backend.notes.delete(REDACTIONS, key)
