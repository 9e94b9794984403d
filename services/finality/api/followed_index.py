"""The index of a site's jobs, kept up to its certified log by a service's loop; who asks reads it at any time.

It answers from the first moment with what it knows; Kafka may come later, or go. Where the log does not go on as the
index knows it, the index is compared with the log again. A failback may give the site new topics: they are found within
a minute.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from finality.api.documents import Job
from finality.api.http.live import Changes
from finality.api.http.show_jobs import job_of_change
from finality.core.errors import DependencyError, IntegrityFault, Retry
from finality.core.figures import Figure
from finality.core.log.read_entries import CertifiedEntry
from finality.index.follow_log import LogFollower, follow_site, history_id
from finality.index.read_index import IndexReader
from finality.index.write_index import Change
from finality.settings import Context
from finality.site.open_site import OpenSite, open_site

__all__ = ["FollowedIndex", "Heard"]

_LOOK_S = 30.0  # between two looks for new topics, while the log is still
_PATIENCE_S = 2.0


class Heard:
    """Takes what the log says, beside the index. These do nothing."""

    def changed(self, changes: Sequence[Change]) -> None:
        """The newest word on each job of a few records; the index has them already."""

    def other(self, partition: int, entry: CertifiedEntry) -> None:
        """An entry that says nothing of how a job stands, such as a command."""


class FollowedIndex:
    """file: of the index, None = a temporary one. jobs: for questions; changes: for streams."""

    def __init__(self, context: Context, site: str, file: Path | None, heard: Heard | None = None) -> None:
        self._context = context
        self._name = site
        self._folder = tempfile.TemporaryDirectory(prefix="finality-index-") if file is None else None
        self._path = file or Path(self._folder.name if self._folder else "") / "index.sqlite"
        self._heard = heard or Heard()
        self._site: OpenSite | None = None
        self._follower: LogFollower | None = None
        self._looked = 0.0
        self.changes = Changes()
        self.jobs = IndexReader(self._path)

    def step(self, begun: Callable[[OpenSite], None] = lambda site: None) -> int:
        """Read and write a little. begun: called when the log is followed anew. Raises `DependencyError` while brokers
        are away."""
        if self._follower is None:
            self._site = open_site(self._context, self._name)
            self._follower = follow_site(self._site, self._path, self._tell, self._heard.other)
            self.changes.begin(history_id(self._site), self._follower.numbers(), self._follower.epoch())
            self._looked = time.monotonic()
            begun(self._site)
        try:
            count = self._follower.step()
            if not count and self._has_moved():
                self._restart()
            return count
        except IntegrityFault as fault:  # the index is only a copy: begin at what the log says now
            self._restart()
            raise Retry(f"the index is compared with the log again: {fault}") from None

    def opened(self) -> OpenSite:
        """The site. Raises `Retry` until it has answered for the first time."""
        if self._site is None:
            raise Retry(f"the Kafka of {self._name} has not answered yet; ask again in a moment")
        return self._site

    def leads(self) -> bool:
        """The site's own log says that it leads."""
        return self._follower is not None and self._follower.leads()

    def behind(self) -> int:
        """Log records that are known to be there and not read, -1 when that is not known."""
        return -1 if self._follower is None else self._follower.behind()

    def heard_s(self) -> float:
        """When the brokers last answered; see `LogFollower`."""
        return 0.0 if self._follower is None else self._follower.heard_s()

    def figures(self) -> list[Figure]:
        """Numbers for whoever watches."""
        found = [Figure("finality_streams", self.changes.streams)]
        if self._follower is not None:
            found += [
                Figure("finality_index_rows_total", self._follower.rows),
                Figure("finality_index_lag_records", self._follower.behind()),
            ]
        return found

    def close(self) -> None:
        """Free files and connections. Nobody may ask any more."""
        if self._follower is not None:
            self._follower.close()
        self.jobs.close()
        if self._folder is not None:
            self._folder.cleanup()

    def _restart(self) -> None:
        if self._follower is not None:
            self._follower.close()
        self._follower = None

    def _has_moved(self) -> bool:
        """The site has other topics now than those that are followed."""
        if self._site is None or time.monotonic() - self._looked < _LOOK_S:
            return False
        self._looked = time.monotonic()
        with suppress(DependencyError):
            return open_site(self._context, self._name, patience_s=_PATIENCE_S).names != self._site.names
        return False

    def _tell(self, changes: Sequence[Change], numbers: Mapping[int, int]) -> None:
        self._heard.changed(changes)  # first: who joins a stream later asks for what was heard before
        jobs: list[Job] = [job_of_change(change) for change in changes] if self.changes.streams else []
        epoch = self._follower.epoch() if self._follower is not None else 1
        self.changes.tell(jobs, numbers, len(jobs) == len(changes), epoch)
