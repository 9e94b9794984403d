"""What other services keep in the notes about jobs: alerts, silences, orders to executors, and timetables."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from finality.api.nodes.summaries import SUMMARIES_OF_JOB
from finality.core.note_collections import Derived, Index
from finality.core.notes import Notes
from finality.core.results.agent_reports import INTERVENTIONS
from finality.core.results.nodes import NODES
from finality.features.actions.known_actions import actions_in
from finality.features.actions.orders import ORDERS, Done, with_decisions
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS
from finality.features.alerts.listing import Listing
from finality.features.placement.policy import POLICIES, Policy, policies_in, policy_trees
from finality.features.redaction.records import redacted_in
from finality.features.rollouts.status import CONSUMERS, MEASUREMENTS, RolloutNotes
from finality.features.scaling.decisions import DECISIONS, FLEETS, Decision, decisions_in
from finality.features.schedules.expected_runs import TIMETABLES
from finality.features.series.registry import Registry
from finality.features.topics.catalog import VERSIONS, Catalog, catalog_of

__all__ = ["Noted"]


_ORDERS_OF_JOB = Index(ORDERS, lambda done: done.job)
_NEEDS_APPROVAL = Index(ORDERS, lambda done: done.approval is not None or None)


class Noted:
    """The notes as the routes read them. One thread calls `take`, and others may read meanwhile.

    Nothing is copied or sorted until a request asks for it, so the cost of a write does not depend on what is stored.
    """

    def __init__(self) -> None:
        self.listing = Listing()
        self._decisions = Derived(decisions_in, DECISIONS)
        self._sources = Derived(lambda notes, now: catalog_of(notes, (), now), VERSIONS)
        self._policies = Derived(policies_in, POLICIES)
        self._policy_trees = Derived(policy_trees, POLICIES)
        self.take(Notes(), 0)

    def take(self, notes: Notes, now: int) -> None:
        """Read from these notes, and treat those that end by `now`, in ns UTC, as expired."""
        _ORDERS_OF_JOB.attach(notes)
        _NEEDS_APPROVAL.attach(notes)
        SUMMARIES_OF_JOB.attach(notes)
        self.notes, self._now = notes, now
        self.series = Registry(notes, time.time_ns)
        self.listing.take(notes, now)
        self.nodes = NODES.view(notes, now)
        self.interventions = INTERVENTIONS.view(notes, now)
        self.acknowledgements = ACKNOWLEDGEMENTS.view(notes, now)
        self.timetables = TIMETABLES.view(notes, now)
        self.fleets = FLEETS.view(notes, now)
        self.actions = actions_in(notes, now)

    @property
    def decisions(self) -> Sequence[tuple[str, int, Decision]]:
        """The scaling decisions, newest first."""
        return self._decisions.get(self.notes, self._now)

    @property
    def sources(self) -> Catalog:
        """The applied Source documents."""
        return self._sources.get(self.notes, self._now)

    @property
    def policies(self) -> Mapping[tuple[str, str], Policy]:
        """The placement policies by tenant and name."""
        return self._policies.get(self.notes, self._now)

    @property
    def rollouts(self) -> RolloutNotes:
        """The measurements of rollouts, and the consumers and policies of bundles."""
        notes, now = self.notes, self._now
        return RolloutNotes(
            MEASUREMENTS.view(notes, now), CONSUMERS.view(notes, now), self._policy_trees.get(notes, now)
        )

    @property
    def approvals(self) -> Mapping[str, Done]:
        """The action requests that need or needed approval, by ID and newest first."""
        return with_decisions(self.notes, _NEEDS_APPROVAL.get(self.notes, True, self._now), self._now)

    def redacted(self) -> frozenset[str]:
        """The keys of the jobs whose free text is hidden."""
        return redacted_in(self.notes)

    def orders(self, job: str) -> list[tuple[str, Done]]:
        """The action requests of a job with their IDs, newest first."""
        return list(with_decisions(self.notes, _ORDERS_OF_JOB.get(self.notes, job, self._now), self._now).items())
