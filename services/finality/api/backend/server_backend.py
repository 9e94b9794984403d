"""The backend of the API. It follows Kafka in the background, and owns the resources that only the server needs."""

from __future__ import annotations

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from copy import copy
from functools import partial
from typing import Any

from finality.api.analysis.dry_runs import HISTORY_RUNS, HISTORY_S
from finality.api.analysis.pool import InProcess, WorkerPool
from finality.api.analysis.worker import Budget
from finality.api.backend.backend import AnalysisLimits, Backend
from finality.api.backend.contracts import FollowedContractStore
from finality.api.backend.freshness import Freshness
from finality.api.backend.kafka_reachability import KafkaContact
from finality.api.backend.notes import DirectNoteStore, NoteStore
from finality.api.backend.runs import FollowedRunStore
from finality.api.backend.status import FollowedStatusStore
from finality.api.change_feed import ChangeFeed
from finality.api.http.change_stream import Changes
from finality.api.http.limits import CAUSES_RUNS, CAUSES_S, VERIFY_S
from finality.api.placement.placer_client import PlacerLink
from finality.api.verify_subprocess import VerifyBeside
from finality.clock import NS_PER_MS, NS_PER_S, SystemClock
from finality.core.errors import Retry
from finality.core.names import Names
from finality.core.notes import Notes
from finality.features.placement.decision_documents import Placement
from finality.features.self_monitoring.monitor_liveness import PRESENCES, has_receivers, not_told
from finality.host.shared_resources import Shared
from finality.index.redacting_reader import RedactingReader
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets
from finality.settings.scrubbing import secrets_of
from finality.site.open_site import OpenSite
from finality.sources.event_rules import RuleSettings

_BACKGROUND_THREADS = 7  # Each cache refresh and each probe may wait for Kafka at the same time.
_ANALYSIS_CPU_S = 60
_CHECK_CPU_S = 30
_CATCH_UP_S = 5.0
_CATCH_UP_PAUSE_S = 0.02
_STALL_CHECK_NS = NS_PER_S
_STALL_DETECTION_S = 30.0  # A leader reports a stall after about 10 seconds, and a monitor reads that within 20 more.


class ServedBackend(Backend):
    """A backend with the extra resources that the HTTP routes need, such as live streams and worker pools.

    `site` is the site whose log the API reads.
    """

    analysis_limits = AnalysisLimits(CAUSES_RUNS, CAUSES_S, HISTORY_RUNS, HISTORY_S)

    site: str
    changes: Changes  # The live streams wait here for changed jobs.
    verify: Callable[[int], dict[str, Any]]  # It recomputes a partition, and returns the verdict.
    drills: Callable[[], list[dict[str, Any]]]
    placer: PlacerLink | None  # This is None unless placement is enabled.
    rules: RuleSettings
    analyses: InProcess
    checks: InProcess  # Checks have their own workers, so that an editor never waits for a dry run.

    def at(self, site: str, *, may_be_stale: bool = False) -> Backend:
        """Return the backend of a site, or of the active site if the name is empty.

        With `may_be_stale`, this site's copy takes the place of an active site that is unreachable.
        """
        return self

    def stale_s(self) -> float:
        """Return for how long the API has been cut off from Kafka, or the site has published no results, or 0."""
        return 0.0

    def outage_s(self) -> float:
        """Return for how long the site's Kafka has been unreachable, or 0."""
        return 0.0

    def has_receivers(self) -> bool:
        """Return whether job alerts have a receiver, here or in the configuration of a validator."""
        return has_receivers(self.settings.alerts, self.notes.records, self.now_ns())

    def not_told(self) -> str:
        """Return a warning if a miss or a system alert could reach nobody, or else ""."""
        return not_told(self.settings.alerts, self.notes.records, self.now_ns())

    def placements(self, key: str, began_ns: int) -> list[Placement]:
        """See `Backend`."""
        return [] if self.placer is None else self.placer.placements(key, began_ns)

    def analyse[T](self, tenants: frozenset[str] | None, call: Callable[[], T]) -> T:
        """See `Backend`. It runs in a worker process."""
        return self.analyses.run(tenants, call)


class FollowingBackend(ServedBackend):
    """The backend of a running API, which reads Kafka in the background.

    `has_read` polls the notes topic once, and returns whether it has been read up to an offset.
    """

    contracts: FollowedContractStore

    def __init__(
        self,
        shared: Shared,
        notes: NoteStore,
        has_read: Callable[[int], bool] = lambda offset: True,
        drills: Callable[[], list[dict[str, Any]]] = list,
    ) -> None:
        super().__init__(lambda: shared.context, shared.site)
        settings = shared.context
        self.shared = shared.retain()
        self._write_note = notes.write
        self._has_read = has_read
        self._pool = ThreadPoolExecutor(_BACKGROUND_THREADS, "backend")
        self.job_index = shared.index()
        self._contact = KafkaContact(self._ask_own_site, self._pool, self.job_index.heard_s)
        self._active_site: tuple[str, KafkaContact] | None = None  # This is set while another site is active.
        self._stall = _SiteStall()
        self._feed = ChangeFeed(notes.redacted)
        self._verifier = VerifyBeside(settings, shared.site, VERIFY_S)

        self.notes = notes.connected(self._write_in_contact, self._read_notes)
        index = RedactingReader(self.job_index.jobs, notes.redacted)
        self.runs = FollowedRunStore(self.opened, self.notes, index, self._contact)
        self.contracts = FollowedContractStore(self.opened, self._contact, self._pool)
        self.status = FollowedStatusStore(self._settings, self.opened, self.notes, self._pool)

        self.site = shared.site
        self.changes = self._feed.changes
        self.verify = self._verifier
        self.drills = drills
        self.placer = PlacerLink(settings, shared.site) if settings.placement.enabled else None
        self.rules = RuleSettings(settings.redact, settings.sources, secrets_of(settings))
        self.analyses = WorkerPool(Budget(cpu_s=_ANALYSIS_CPU_S))
        self.checks = WorkerPool(Budget(cpu_s=_CHECK_CPU_S))
        self.job_index.subscribe(self._feed)

    def opened(self) -> OpenSite:
        """See `Backend`. This sends no request, so it also works during an outage."""
        site = self.job_index.opened()
        if site.context is not self.settings:  # A reload has changed the settings since the index opened the site.
            site = copy(site)
            site.context = self.settings
        return site

    def at(self, site: str, *, may_be_stale: bool = False) -> Backend:
        """See `ServedBackend`."""
        if site:
            return self if site == self.site else _OtherSite(self, site)
        active = self._other_active_site()
        if active is None or (may_be_stale and not active[1].is_reachable()):
            return self
        return _OtherSite(self, active[0])

    def stale_s(self) -> float:
        """See `ServedBackend`."""
        active = self._active_site
        return max(self.outage_s(), 0.0 if active is None else active[1].outage_s(), self._stall.age_s())

    def outage_s(self) -> float:
        """See `ServedBackend`."""
        return self._contact.outage_s()

    def require_contact(self) -> None:
        """See `Backend`."""
        self._contact.require()

    def step(self) -> int:
        """Index a few log records, and refresh old cache entries.

        Raises `DependencyError` while Kafka is unreachable.
        """
        self._contact.watch()
        if (active := self._other_active_site()) is not None:
            active[1].watch()
        self._stall.watch(self.notes.records, self.site if active is None else active[0])
        count = self.job_index.step()
        self.contracts.follow()
        return count

    def stop_work(self) -> None:
        """End the streams and the worker processes, so that the requests that wait for them can finish."""
        self.job_index.unsubscribe(self._feed)
        self.changes.end()
        self._verifier.close()
        self.analyses.close()
        self.checks.close()

    def close(self) -> None:
        """Release the job index and the background threads."""
        self.shared.release()
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _other_active_site(self) -> tuple[str, KafkaContact] | None:
        name = self.site if len(self.settings.sites) <= 1 else self.shared.active_site().name()
        active = self._active_site
        if name == self.site:
            active = None
        elif active is None or active[0] != name:
            active = (name, KafkaContact(partial(self._ask_other_site, name), self._pool))
        self._active_site = active
        return active

    def _ask_own_site(self, timeout_s: float) -> None:
        site = self.opened()
        end_offsets(site.kafka, site.names.topic("log"), range(site.genesis.partitions), timeout_s=timeout_s)

    def _ask_other_site(self, name: str, timeout_s: float) -> None:
        kafka = KafkaSettings.of(self.settings.site(name).kafka)
        end_offsets(kafka, Names.of(self.settings.namespace).control, (0,), timeout_s=timeout_s)

    def _write_in_contact(self, kind: str, ident: str, fields: dict[str, Any] | None, ends_ns: int) -> None:
        self._contact.require()
        self._write_note(kind, ident, fields, ends_ns)

    def _read_notes(self, freshness: Freshness) -> Notes:
        if freshness is Freshness.CURRENT:
            self._contact.require()
        elif freshness is Freshness.RECENT or not self._contact.is_reachable():
            return self.notes.records
        site = self.opened()
        end = end_offsets(site.kafka, site.names.notes, (0,))[0]
        deadline_s = time.monotonic() + _CATCH_UP_S
        while not self._has_read(end):
            if time.monotonic() > deadline_s:
                raise Retry("the API is still reading the notes topic; retry in a moment")
            time.sleep(_CATCH_UP_PAUSE_S)
        return self.notes.records


class _OtherSite(Backend):
    """The backend of another site.

    It reads that site's topics on demand, but uses this API's job index and cached notes.
    """

    def __init__(self, home: FollowingBackend, site: str) -> None:
        super().__init__(lambda: home.settings, site)
        self._home_notes = home.notes
        self._direct_notes = DirectNoteStore(self._settings, self.opened)
        self.notes = home.notes.connected(home.notes.write, self._read_notes)
        self.runs = FollowedRunStore(self.opened, home.notes, home.runs.index, None)

    def _read_notes(self, freshness: Freshness) -> Notes:
        """Return the notes, read directly from Kafka for `Freshness.CURRENT`.

        The API's cached copy can only be confirmed as current for its own site, whose Kafka may even be down.
        """
        return (self._direct_notes if freshness is Freshness.CURRENT else self._home_notes).read(freshness)


class _SiteStall:
    """Tracks how long the monitors have reported a stalled site.

    Events then wait for results, as they do while Redis or a majority of the voters is down. One thread calls `watch`,
    and any thread may call `age_s`.
    """

    def __init__(self) -> None:
        self._clock = SystemClock()
        self._check_at_ns = 0
        self._since_ns: int | None = None

    def watch(self, notes: Notes, site: str) -> None:
        """Check whether a live monitor of the active site reports `STALLED`, and record since when.

        Checks at most once a second.
        """
        elapsed_ns = self._clock.monotonic_ns()
        if elapsed_ns < self._check_at_ns:
            return
        self._check_at_ns = elapsed_ns + _STALL_CHECK_NS
        now_ns = self._clock.wall_ns()
        presences = PRESENCES.view(notes, now_ns).items()
        monitors = [row for _, row in presences if row.site == site and row.is_alive(now_ns // NS_PER_MS)]
        if not any(finding.name == "STALLED" for row in monitors for finding in row.findings):
            self._since_ns = None
        elif self._since_ns is None:
            self._since_ns = elapsed_ns

    def age_s(self) -> float:
        """Return for about how long results have been missing, or 0."""
        since_ns = self._since_ns
        return 0.0 if since_ns is None else _STALL_DETECTION_S + (self._clock.monotonic_ns() - since_ns) / NS_PER_S
