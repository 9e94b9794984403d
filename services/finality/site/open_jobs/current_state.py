"""The fold's state at the end of a partition's input, from the saved state and the input after it."""

from __future__ import annotations

from finality.core.jobs.state import State
from finality.core.quorum.earlier_fold import readable
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.load_state import recover
from finality.site.open_site import OpenSite


def current_state(site: OpenSite, partition: int) -> State:
    """The state of one partition. It takes as much time and memory as the start of a reconciler for that partition."""
    loaded = recover(site.kafka, site.names, site.genesis_value, site.home, (partition,))[partition]
    replica = loaded.replica
    for record in read_to_end(site.kafka, site.names.topic("input"), partition, loaded.input):
        replica.feed(record)
        replica.window.clear()  # Nothing is certified here, so the entries would only accumulate.
    return readable(replica.fold.state)
