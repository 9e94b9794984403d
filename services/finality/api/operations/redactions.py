"""Hides the free text of a job, and shows it again."""

from __future__ import annotations

from collections.abc import Iterator

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import redactions as declared
from finality.api.declarations.jobs import unknown_job_text
from finality.api.operations.caller import Caller, implements
from finality.api.operations.jobs import find_run
from finality.core.errors import NotFound, UsageError
from finality.core.event import ORDER_LABEL
from finality.core.job_key import parse_job_key
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.index.job_query import JobQuery
from finality.index.run_jobs import jobs_of_run
from finality.settings.scrubbing import scrub

_MAX_REASON = 200  # characters
_MAX_RUNS = 100  # of one action request


@implements(declared.redact_job)
def redact_job(caller: Caller, backend: Backend, key: str, reason: str = "") -> None:
    """Mark all jobs of a run as redacted. The validator marks those that are reported later.

    The job must be in the job index or in the log, whose retention periods differ.
    """
    caller.require_job(key)
    if len(reason) > _MAX_REASON:
        raise UsageError(f"the reason can have {_MAX_REASON} characters; shorten it")
    found = backend.runs.complete_index().job(key) or find_run(caller, backend, key, Freshness.CURRENT)
    if found is None:
        raise NotFound(unknown_job_text(key))
    tenant = parse_job_key(key).tenant
    backend.notes.put(REDACTIONS, key, Redaction(tenant, scrub(reason)))
    jobs = {*backend.runs.complete_index().ask(jobs_of_run, key).keys, *found.run.reruns}
    jobs |= {started for job in jobs for started in _requested_runs(backend, job)}
    for other in sorted(jobs - backend.notes.redacted() - {key}):
        backend.notes.put(REDACTIONS, other, Redaction(tenant, scrub(reason), rerun_of=key))


@implements(declared.undo_redaction)
def undo_redaction(caller: Caller, backend: Backend, key: str) -> None:
    """Remove a job's redaction and those that the other jobs of its run have from it, so that their text is shown."""
    caller.require_job(key)
    if REDACTIONS.get(backend.notes.records, key, backend.now_ns()) is None:
        raise NotFound(f"job {key} is not redacted; 'finality audit --kind redaction' lists the redactions")
    backend.notes.delete(REDACTIONS, key)
    for job, redaction in list(REDACTIONS.all(backend.notes.records, backend.now_ns()).items()):
        if redaction.rerun_of == key:
            backend.notes.delete(REDACTIONS, job)


def _requested_runs(backend: Backend, key: str) -> Iterator[str]:
    """Yield the keys of the runs that a job's action requests have started. Its entries list only some of them."""
    for ident, done in backend.notes.orders(key):
        query = JobQuery(tenant=done.tenant, labels=(f"{ORDER_LABEL}={ident}",))
        yield from (row.run.job for row in backend.runs.complete_index().page(query, _MAX_RUNS)[0])
