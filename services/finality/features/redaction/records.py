"""Stores in the notes topic which jobs are redacted."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import msgspec

from finality.core.errors import UsageError
from finality.core.job_key import parse_job_key
from finality.core.note_collections import Collection, Derived, Limit
from finality.core.notes import Notes
from finality.site.audit.stored_changes import audited_as

if TYPE_CHECKING:
    from finality.site.open_site import OpenSite


class Redaction(msgspec.Struct, frozen=True):
    """The redaction of a job. The audit trail records who made it, and when.

    `rerun_of` is the job of the same run that a person has redacted. Undoing that job's redaction undoes this one too.
    """

    tenant: str
    reason: str = ""
    rerun_of: str = ""


REDACTIONS = Collection(
    "redaction",
    Redaction,
    key="JOB",
    about="A job whose free text is hidden",
    limit=Limit(10_000, "redacted jobs", "undo the redaction of jobs that have expired", per_tenant=True),
    audit=audited_as("redaction", lambda job, one: (one.tenant, job.partition("/")[2], {"reason": one.reason})),
)
_KEYS = Derived(lambda notes, now: frozenset(REDACTIONS.all(notes, now)), REDACTIONS)


def redacted_in(notes: Notes) -> frozenset[str]:
    """The keys of the redacted jobs."""
    return _KEYS.get(notes, time.time_ns())


def inherit_redaction(notes: Notes, job: str, other: str, now_ns: int) -> None:
    """Redact a job if another job of its run is redacted."""
    found = REDACTIONS.get(notes, other, now_ns)
    if found and found.tenant == parse_job_key(job).tenant and REDACTIONS.get(notes, job, now_ns) is None:
        inherited = Redaction(found.tenant, found.reason, found.rerun_of or other)
        REDACTIONS.put(notes, job, inherited, now_ns, by="finality validator", share=None)


def redacted_at(site: OpenSite) -> frozenset[str]:
    """Read the keys of the redacted jobs from a site's notes topic.

    The set is empty if the user may not read that topic.
    """
    from finality.kafka.notes_topic import read_notes

    try:
        return redacted_in(read_notes({site.name: site.kafka}, site.names)[0])
    except UsageError:
        return frozenset()
