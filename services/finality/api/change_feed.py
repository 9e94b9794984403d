"""Passes the changes of the job index on to the live streams of one server."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from msgspec.structs import asdict, replace

from finality.api.documents import Job
from finality.api.http.change_stream import Changes
from finality.api.http.job_responses import details_of, job_of_change
from finality.index.follow_log import history_id
from finality.index.job_index import Subscriber
from finality.index.redaction import hide_fields
from finality.index.write_index import Change
from finality.site.open_site import OpenSite


class ChangeFeed(Subscriber):
    """Publishes job index updates to `changes` for the live streams.

    It builds job documents only while a stream is open.
    """

    def __init__(self, redacted: Callable[[], frozenset[str]] = frozenset) -> None:
        self._redacted = redacted
        self.changes = Changes()

    def started(self, site: OpenSite, numbers: Mapping[int, int], epoch: int) -> None:
        """See `Subscriber`."""
        self.changes.begin(history_id(site), dict(numbers), epoch)

    def written(self, changes: Sequence[Change], numbers: Mapping[int, int], epoch: int) -> None:
        """See `Subscriber`."""
        jobs = [job_of_change(change) for change in changes] if self.changes.streams else []
        if jobs and (hidden := self._redacted()):
            jobs = [_without_text(job) if job.key in hidden else job for job in jobs]
        self.changes.tell(jobs, numbers, len(jobs) == len(changes), epoch)


def _without_text(job: Job) -> Job:
    """Hide the free text of a redacted job and of its attempts."""
    fields = asdict(job)
    attempts = fields.pop("attempt_history")
    hidden = replace(job, **hide_fields(fields))
    hidden.details = details_of(hidden.state, hidden.phase, hidden.error, hidden.unmet)
    if attempts:
        hidden.attempt_history = [replace(attempt, **hide_fields(asdict(attempt))) for attempt in attempts]
    return hidden
