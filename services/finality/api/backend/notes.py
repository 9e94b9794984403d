"""The store of the notes topic: alerts, silences, action requests, Sources and other state outside the
certified log.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from copy import copy
from functools import cached_property, partial
from typing import Any, NoReturn

from finality.api.backend.freshness import Freshness
from finality.api.nodes.usage_summaries import SUMMARIES_OF_JOB
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.core.note_collections import Collection, Derived, Index, Write
from finality.core.notes import Notes, note_key
from finality.core.results.agent_reports import INTERVENTIONS, Interventions
from finality.core.results.node_reports import NODES, NodeReport
from finality.core.series_aliases import NO_ALIASES, Aliases, aliases_of
from finality.features.actions.known_actions import KnownActions, actions_in
from finality.features.actions.request_history import ORDERS, Done, with_decisions
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS, Acknowledgement
from finality.features.alerts.listing import Listing
from finality.features.placement.policy import POLICIES, Policy, policies_in, policy_trees
from finality.features.redaction.records import redacted_in
from finality.features.rollouts.status import CONSUMERS, MEASUREMENTS, RolloutNotes
from finality.features.scaling.decisions import DECISIONS, FLEETS, Decision, FleetState, decisions_in
from finality.features.schedules.expected_runs import TIMETABLES, Decided
from finality.features.series.settings_lookup import Registry
from finality.features.topics.clusters import is_allowed
from finality.features.topics.source_versions import VERSIONS, Catalog, catalog_of
from finality.index.read_index import IndexReader
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import SharedNotes, read_notes
from finality.settings import Context
from finality.site.open_site import OpenSite

_ORDERS_OF_JOB = Index(ORDERS, lambda done: done.job)
_NEEDS_APPROVAL = Index(ORDERS, lambda done: done.approval is not None or None)


def read_only(*_: object) -> NoReturn:
    """Raise `UsageError` for any write. This is the default writer of a `NoteStore`."""
    raise UsageError("this API is read-only; use the command line")


def private_notes(site: OpenSite) -> Notes:
    """Read a site's notes topic from the start into a private copy, which the caller may modify and write back."""
    return read_notes({site.name: site.kafka}, site.names)[0]


class _State:
    """The notes with their indexes. `NoteStore.take` changes it in place, so that copies of a store share it."""

    def __init__(self, records: Notes, now_ns: int) -> None:
        self.listing = Listing()
        self.decisions = Derived(decisions_in, DECISIONS)
        self.sources = Derived(lambda notes, now: catalog_of(notes, (), now), VERSIONS)
        self.policies = Derived(policies_in, POLICIES)
        self.policy_trees = Derived(policy_trees, POLICIES)
        self.take(records, now_ns)

    def take(self, records: Notes, now_ns: int) -> None:
        _ORDERS_OF_JOB.attach(records)
        _NEEDS_APPROVAL.attach(records)
        SUMMARIES_OF_JOB.attach(records)
        self.records = records
        self.now_ns = now_ns
        self.series = Registry(records, time.time_ns)
        self.listing.take(records, now_ns)


class NoteStore:
    """An in-memory copy of the notes topic (shared state). One thread calls `take`, and other threads may read
    meanwhile.

    Nothing is copied or sorted until a request needs it, so the cost of a write does not depend on what is stored.
    """

    def __init__(self, write: Write = read_only) -> None:
        self.write = write  # It stores one note. Pass it as `via` to code that writes through a collection.
        self._read: Callable[[Freshness], Notes] | None = None
        self._state = _State(Notes(), 0)

    def take(self, notes: Notes, now: int) -> None:
        """Serve reads from `notes`, and treat records whose expiry is at or before `now` (ns UTC) as expired."""
        self._state.take(notes, now)

    def connected(self, write: Write, read: Callable[[Freshness], Notes] | None = None) -> NoteStore:
        """Return a store that shares this store's data, but uses the given `write` and `read` functions."""
        store = copy(self)
        store.write = write
        store._read = read
        return store

    @property
    def records(self) -> Notes:
        """The cached records of all sites' notes topics, which may be slightly out of date."""
        return self._state.records

    def read(self, freshness: Freshness) -> Notes:
        """Return the records of all sites' notes topics, once they are as up to date as `freshness` requires."""
        return self.records if self._read is None else self._read(freshness)

    def of_this_site(self) -> Notes:
        """Return the records of the notes topic without waiting for another site, which may be down."""
        return self.records

    def put[T](self, collection: Collection[T], ident: str, document: T) -> None:
        """Store a document. Kafka has it before the caller gets the operation's result."""
        collection.put(self.records, ident, document, time.time_ns(), via=self.write)

    def delete(self, collection: Collection[Any], ident: str) -> None:
        """Remove a document."""
        collection.delete(self.records, ident, time.time_ns(), via=self.write)

    def catalog(self, settings: Context, freshness: Freshness) -> Catalog:
        """Return the applied Sources, with the sites and the topic permissions of the settings."""
        return catalog_of(self.read(freshness), settings.sites, time.time_ns(), partial(is_allowed, settings))

    def redacted(self) -> frozenset[str]:
        """Return the keys of the jobs whose free text is hidden."""
        return redacted_in(self.records)

    def deleted_series(self, jobs: IndexReader | None, tenants: frozenset[str] | None) -> frozenset[tuple[str, str]]:
        """Return the series that lists of jobs leave out; see `Registry.deleted`."""
        return self.series.deleted(jobs, tenants)

    def aliases(self) -> Aliases:
        """Return the former names of series."""
        return self.series.aliases

    def flush(self) -> None:
        """Make sure that Kafka has the notes that were written so far. A server writes each one at once."""

    def orders(self, job: str) -> list[tuple[str, Done]]:
        """Return the action requests of a job with their IDs, newest first."""
        now_ns = self._state.now_ns
        return list(with_decisions(self.records, _ORDERS_OF_JOB.get(self.records, job, now_ns), now_ns).items())

    @property
    def approvals(self) -> Mapping[str, Done]:
        """The action requests that need or needed approval, by ID and newest first."""
        now_ns = self._state.now_ns
        return with_decisions(self.records, _NEEDS_APPROVAL.get(self.records, True, now_ns), now_ns)

    @property
    def actions(self) -> KnownActions | None:
        """The actions that the executor has loaded, or None if none has ever run."""
        return actions_in(self.records, self._state.now_ns)

    @property
    def listing(self) -> Listing:
        """The open job alerts and the silences."""
        return self._state.listing

    @property
    def acknowledgements(self) -> Mapping[str, Acknowledgement]:
        """The acknowledgements by the ID of their alert."""
        return self._view(ACKNOWLEDGEMENTS)

    @property
    def series(self) -> Registry:
        """The settings, pauses and excuses of series."""
        return self._state.series

    @property
    def timetables(self) -> Mapping[str, Decided]:
        """For each contract, the time up to which its expected runs have been evaluated."""
        return self._view(TIMETABLES)

    @property
    def nodes(self) -> Mapping[str, NodeReport]:
        """The latest report of each node."""
        return self._view(NODES)

    @property
    def interventions(self) -> Mapping[str, Interventions]:
        """The decisions of the guard and the job watchdog."""
        return self._view(INTERVENTIONS)

    @property
    def fleets(self) -> Mapping[str, FleetState]:
        """The state of each scaled fleet, by `SITE/NAME`."""
        return self._view(FLEETS)

    @property
    def decisions(self) -> Sequence[tuple[str, int, Decision]]:
        """The scaling decisions, newest first."""
        return self._state.decisions.get(self.records, self._state.now_ns)

    @property
    def sources(self) -> Catalog:
        """The applied Sources for the HTTP intake, which needs no topic permissions."""
        return self._state.sources.get(self.records, self._state.now_ns)

    @property
    def policies(self) -> Mapping[tuple[str, str], Policy]:
        """The placement policies by tenant and name."""
        return self._state.policies.get(self.records, self._state.now_ns)

    @property
    def rollouts(self) -> RolloutNotes:
        """The measurements of rollouts, and the consumers and policies of bundles."""
        trees = self._state.policy_trees.get(self.records, self._state.now_ns)
        return RolloutNotes(self._view(MEASUREMENTS), self._view(CONSUMERS), trees)

    def _view[T](self, collection: Collection[T]) -> Mapping[str, T]:
        return collection.view(self.records, self._state.now_ns)


class DirectNoteStore(NoteStore):
    """Reads the notes topic from Kafka on first use, and queues writes until `flush`.

    `warn` is called for each unreachable site.
    """

    def __init__(
        self,
        settings: Callable[[], Context],
        open_site: Callable[[], OpenSite],
        warn: Callable[[str], None] = lambda line: None,
    ) -> None:
        self.write = self._queue
        self._settings = settings
        self._open_site = open_site
        self._warn = warn
        self._has_changes = False

    def read(self, freshness: Freshness) -> Notes:
        """See `NoteStore`."""
        return self._shared.notes

    def of_this_site(self) -> Notes:
        """See `NoteStore`."""
        return self._of_this_site

    def redacted(self) -> frozenset[str]:
        """See `NoteStore`. This also works for a Kafka user who may not read the notes."""
        try:
            return redacted_in(self.of_this_site())
        except UsageError:
            return frozenset()

    def deleted_series(self, jobs: IndexReader | None, tenants: frozenset[str] | None) -> frozenset[tuple[str, str]]:
        """See `NoteStore`. This also works for a Kafka user who may not read the notes."""
        try:
            return Registry(self.of_this_site(), time.time_ns).deleted(jobs, tenants)
        except UsageError:
            return frozenset()

    def aliases(self) -> Aliases:
        """See `NoteStore`. This also works for a Kafka user who may not read the notes."""
        try:
            return aliases_of(self.of_this_site(), time.time_ns())
        except UsageError:
            return NO_ALIASES

    def flush(self) -> None:
        """Write the queued notes to every reachable site. Raises `DependencyError`."""
        if self._has_changes:
            self._has_changes = False
            self._shared.write()

    def _queue(self, kind: str, ident: str, fields: dict[str, Any] | None, ends_ns: int) -> None:
        self.records.put_note(note_key(kind, ident), fields, time.time_ns(), ends_ns)
        self._has_changes = True

    @cached_property
    def _shared(self) -> SharedNotes:
        settings = self._settings()
        clusters = {name: KafkaSettings.of(site.kafka) for name, site in settings.sites.items()}
        return SharedNotes(clusters, Names.of(settings.namespace))

    @cached_property
    def _of_this_site(self) -> Notes:
        return private_notes(self._open_site())

    @cached_property
    def _state(self) -> _State:  # type: ignore[override]
        for site, error in self._shared.away.items():
            self._warn(f"site {site} is unreachable, and receives any changes only if it returns: {error}")
        return _State(self._shared.notes, time.time_ns())
