"""What streams of changes missed, from the index."""

from __future__ import annotations

from finality.api.documents import Job
from finality.api.http.live import AT_ONCE
from finality.api.http.show_jobs import job_of
from finality.index.read_index import IndexReader

__all__ = ["MissedJobs"]


class MissedJobs:
    """A `Missed`."""

    def __init__(self, jobs: IndexReader) -> None:
        self._jobs = jobs

    def since(self, numbers: dict[int, int]) -> list[Job]:
        """See `Missed`."""
        return [job_of(row) for row in self._jobs.since(numbers, AT_ONCE)]

    def rewind(self, epoch: int, numbers: dict[int, int]) -> dict[int, int]:
        """See `Missed`."""
        return self._jobs.rewind(epoch, numbers)
