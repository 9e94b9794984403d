"""Follows the input and the certified log of the active site while a drill waits for processing to finish."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress

from finality.core.errors import DependencyError
from finality.core.log.source_offsets import marks_of
from finality.site.log_reader import LogReader, open_log
from finality.site.open_site import OpenSite

__all__ = ["Followed"]

_BATCH = 5_000


class Followed:
    """Tracks the work that the active site still has to process during a drill.

    `missing` has the jobs that lack their expected outcome. `unread` has the last offset of each source partition that
    is not fully ingested. Neither decides the verdict, which comes from the saved records.
    """

    def __init__(
        self, site: OpenSite, truth: Mapping[str, tuple[str, str]], sources: Mapping[tuple[str, int], int]
    ) -> None:
        partitions = range(site.genesis.partitions)
        self._log = LogReader(*open_log(site, dict.fromkeys(partitions)))
        self._input = site.reader("input", dict.fromkeys(partitions, 0))
        self._truth = truth
        self.missing = {job for job, words in truth.items() if words[1]}
        self.unread = dict(sources)
        self.moved_at = time.monotonic()

    def step(self) -> None:
        """Read the next records."""
        with suppress(DependencyError):  # The next step retries.
            for read in self._log.poll(_BATCH, 0.05):
                for entry in read.entries:
                    self._hear(entry.decoded())
                    self.moved_at = time.monotonic()
            for place, at in marks_of(self._input.poll(_BATCH, 0.05)).items():
                self.moved_at = time.monotonic()
                if at.offset >= self.unread.get(place, at.offset + 1):
                    del self.unread[place]

    def idle_s(self) -> float:
        """Return the seconds since the last new record."""
        return time.monotonic() - self.moved_at

    def close(self) -> None:
        """Close the connections."""
        self._log.close()
        self._input.close()

    def _hear(self, entry: Mapping[str, object]) -> None:
        job = str(entry.get("job", ""))
        if entry["kind"] in ("delta", "outcome", "amendment") and job in self._truth:
            words = str(entry.get("phase", "")), str(entry.get("outcome", ""))
            if words == self._truth[job] or not self._truth[job][1]:
                self.missing.discard(job)
            else:
                self.missing.add(job)
