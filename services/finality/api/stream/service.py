"""Connects the gRPC server to the job index."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import msgspec

from finality.api.caller_identity import Access
from finality.api.change_feed import ChangeFeed
from finality.api.stream.outcome_bloom_filter import OutcomeFilter
from finality.api.stream.server import Streamed, StreamServer
from finality.core.errors import FinalityError
from finality.core.job_key import parse_job_key
from finality.index.job_index import JobIndex
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.redacting_reader import RedactingReader
from finality.index.runs import Run
from finality.index.write_index import Change
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.http_endpoints import Address
from finality.site.open_site import OpenSite

__all__ = ["JobStream"]

_FILL_S = 300.0
_said = msgspec.json.Decoder(Run)


class _FilteredFeed(ChangeFeed):
    """A change feed that adds each outcome to the Bloom filter before streams receive the job, so no client can miss
    one.
    """

    def __init__(self, jobs: IndexReader, retention_s: float, redacted: Callable[[], frozenset[str]]) -> None:
        super().__init__(redacted)
        self._jobs = jobs
        self.outcomes = OutcomeFilter(retention_s)

    def started(self, site: OpenSite, numbers: Mapping[int, int], epoch: int) -> None:
        """See `Subscriber`."""
        for rows in self._jobs.every(JobQuery(), _FILL_S):
            for row in rows:
                self._add(_said.decode(row.entry))
        super().started(site, numbers, epoch)

    def written(self, changes: Sequence[Change], numbers: Mapping[int, int], epoch: int) -> None:
        """See `Subscriber`."""
        for change in changes:
            self._add(change.run)
        super().written(changes, numbers, epoch)

    def _add(self, run: Run) -> None:
        if run.outcome:
            self.outcomes.add(parse_job_key(run.job).tenant, run.job)


class JobStream:
    """Serves the jobs of an index until it is closed. Raises `UsageError` for an unusable address or certificate."""

    def __init__(
        self,
        index: JobIndex,
        access: Access,
        listen: Address,
        cert: str = "",
        key: str = "",
        redacted: Callable[[], frozenset[str]] = frozenset,
    ) -> None:
        self._index = index
        self._feed = _FilteredFeed(index.jobs, index.retention_s, redacted)
        self.changes = self._feed.changes
        jobs = RedactingReader(index.jobs, redacted)
        self._server = StreamServer(Streamed(jobs, self.changes, self._feed.outcomes), access, listen, cert, key)
        self.address = self._server.address
        index.subscribe(self._feed)
        SERVICE_LOG.event("listening", f"the gRPC job stream listens at {self.address}", address=str(self.address))

    def require_alive(self) -> None:
        """Raise `FinalityError` if the server has stopped."""
        if not self._server.lives:
            raise FinalityError("the gRPC server stopped unexpectedly; restart the service")

    def close(self) -> None:
        """End all streams and release the address."""
        self._index.unsubscribe(self._feed)
        self.changes.end()
        self._server.close()
