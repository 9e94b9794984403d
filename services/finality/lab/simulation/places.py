"""The storage of a simulated site, and the record of a takeover between two sites."""

from __future__ import annotations

from typing import NamedTuple

from finality.core.log.accept_input import Home
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.models.transactions import Coordinator
from finality.lab.simulation.models.votes import ModelStore


class Place(NamedTuple):
    """The storage of one site in one topic generation: its Kafka topics and its vote store."""

    home: Home
    cluster: ModelCluster
    store: ModelStore
    coordinator: Coordinator


class Takeover(NamedTuple):
    """A takeover that has been started. `takeover.py` describes the kinds."""

    kind: str
    epoch: int
    old: Place
    new: Place

    @property
    def is_forced(self) -> bool:
        """Whether this is a failover, which leaves the old site's topics as an archive."""
        return self.kind != "planned"


def new_place(home: Home, cluster: ModelCluster) -> Place:
    """Return a site's storage with an empty vote store."""
    return Place(home, cluster, ModelStore(cluster.world), Coordinator(cluster))
