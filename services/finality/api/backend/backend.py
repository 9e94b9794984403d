"""The backend that opens a site on first use. Commands and worker processes use it, and the API extends it."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import cached_property
from typing import NamedTuple

from finality.api.backend.contracts import ContractStore
from finality.api.backend.control_commands import CommandStore
from finality.api.backend.notes import DirectNoteStore, NoteStore
from finality.api.backend.runs import RunStore
from finality.api.backend.status import StatusStore
from finality.clock import NS_PER_MS
from finality.features.causes.report import MAX_RUNS
from finality.features.placement.decision_documents import Placement
from finality.features.placement.past_decisions import placements_of
from finality.settings import Context
from finality.site.active_site import leading_site
from finality.site.open_site import OpenSite, open_site


class AnalysisLimits(NamedTuple):
    """How many stored runs one analysis may read, and for how long."""

    causes_runs: int
    causes_s: float
    history_runs: int  # This and `history_s` apply to dry runs and suggestions.
    history_s: float


class Backend:
    """Gives operations access to a site's stores, its settings and a clock. An empty `site` means the active site."""

    analysis_limits = AnalysisLimits(MAX_RUNS, 3_600.0, 500_000, 3_600.0)

    def __init__(self, settings: Callable[[], Context], site: str = "") -> None:
        self._settings = settings
        self._site = site

    @property
    def settings(self) -> Context:
        """The configuration. A reload can change it between two operations."""
        return self._settings()

    def now_ns(self) -> int:
        """Return the time in ns UTC."""
        return time.time_ns()

    def now_ms(self) -> int:
        """Return the time in ms UTC."""
        return self.now_ns() // NS_PER_MS

    def tenant_of(self, namespace: str) -> str:
        """Return the tenant of a document's `metadata.namespace`."""
        return self.settings.kubernetes.tenant_of(namespace)

    def opened(self) -> OpenSite:
        """Return the opened site, for feature functions that take an `OpenSite`. Raises `DependencyError`."""
        return self._opened

    @cached_property
    def runs(self) -> RunStore:
        """The runs and their history."""
        return RunStore(self.opened, self.notes)

    @cached_property
    def contracts(self) -> ContractStore:
        """The applied contracts and their rollouts."""
        return ContractStore(self.opened)

    @cached_property
    def notes(self) -> NoteStore:
        """The store of the notes topic, which holds all state that is outside the certified log."""
        return DirectNoteStore(self._settings, self.opened)

    @cached_property
    def commands(self) -> CommandStore:
        """The store that sends commands, such as contract changes, to the control topic."""
        return CommandStore(self.opened)

    @cached_property
    def status(self) -> StatusStore:
        """The state of the sites, and the dead letters."""
        return StatusStore(self._settings, self.opened, self.notes)

    def placements(self, key: str, began_ns: int) -> list[Placement]:
        """Return the placer's decisions about a run."""
        if not self.settings.placement.enabled:
            return []
        site = self.opened()
        return placements_of(site.kafka, site.names, key, began_ns)

    def require_contact(self) -> None:
        """Raise `DependencyError` if the site is known to be unreachable. Every write operation calls this first."""

    def analyse[T](self, tenants: frozenset[str] | None, call: Callable[[], T]) -> T:
        """Run a costly analysis for these tenants. The call must be a `partial` of a module's function."""
        return call()

    @cached_property
    def _opened(self) -> OpenSite:
        return open_site(self.settings, self._site) if self._site else leading_site(self.settings)
