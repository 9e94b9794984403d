"""Copies a partition's checkpoint to the `snapshots` topic at a fixed interval, for `finality verify`.

Only the process that has just saved a checkpoint does this, so a site writes each snapshot once however many voters it
has. The copy runs on its own thread, and a failure never affects the reconciler.
"""

from __future__ import annotations

import threading
import time
from pathlib import Path

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import Failed, FinalityError
from finality.core.quorum.snapshot import Unreadable
from finality.kafka.snapshots_topic import last_snapshot_at, read_checkpoint, why_unavailable, write_snapshot
from finality.runtime.service_log import SERVICE_LOG
from finality.site.open_site import OpenSite

_RETRY_S = 3600.0


def keep_snapshot(site: OpenSite, partition: int, interval_s: float = 0.0, folder: Path | None = None) -> float:
    """Write a snapshot unless the last one is younger than the interval. Returns when the next is due, in Unix time.

    `folder` is for temporary files.
    """
    if reason := why_unavailable(site.kafka, site.names):
        raise Failed(reason)
    now = time.time()
    last = last_snapshot_at(site.kafka, site.names, partition) / 1000
    if abs(now - last) < interval_s:  # A time far in the future came from a wrong clock.
        return last + interval_s
    found = read_checkpoint(site.kafka, site.names, partition, folder)
    if isinstance(found, Unreadable):
        raise Failed(f"{found.origin} is damaged: {found.reason}")
    if found is None:
        return now
    write_snapshot(site.kafka, site.names, partition, found)
    return now + interval_s


class SnapshotKeeper:
    """A reconciler's step hook that copies a newly saved checkpoint to the snapshots topic when a snapshot is due."""

    def __init__(self, site: OpenSite, folder: Path | None = None) -> None:
        self._site = site
        self._folder = folder
        self._interval_s = parse_written_duration(site.context.snapshots.interval) / 1e9
        self._due: dict[int, float] = {}  # in monotonic seconds, by partition
        self._one_at_a_time = threading.Lock()  # Each copy needs temporary space for a whole state.

    def at(self, step: str, partition: int) -> None:
        """Start a copy if a checkpoint was just saved and a snapshot may be due."""
        if step == "state.committed" and time.monotonic() >= self._due.get(partition, 0.0):
            self._due[partition] = float("inf")
            threading.Thread(target=self._keep, args=(partition,), name=f"snapshot-{partition}", daemon=True).start()

    def _keep(self, partition: int) -> None:
        wait_s = min(self._interval_s, _RETRY_S)
        try:
            with self._one_at_a_time:
                wait_s = keep_snapshot(self._site, partition, self._interval_s, self._folder) - time.time()
        except FinalityError as error:
            text = f"partition {partition}: no snapshot was kept, so 'finality verify' will recompute less: {error}"
            SERVICE_LOG.event("snapshot_skipped", text, "warning", partition=partition)
        finally:
            self._due[partition] = time.monotonic() + wait_s
