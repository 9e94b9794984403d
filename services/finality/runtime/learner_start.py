"""Where a learner starts when the input no longer reaches back to the genesis."""

from __future__ import annotations

from finality.core.contracts.check import ContractError
from finality.core.errors import DependencyError
from finality.core.jobs.serialize_state_items import fold_version_in
from finality.core.jobs.state import State
from finality.core.log.genesis import Genesis
from finality.core.quorum.check_saved_state import find_block
from finality.core.quorum.earlier_fold import state_class_at
from finality.core.quorum.snapshot import Snapshot
from finality.kafka.client.read_to_end import read_to_end, start_offsets
from finality.kafka.snapshots_topic import continued_snapshots
from finality.runtime.service_log import SERVICE_LOG
from finality.site.open_site import OpenSite
from finality.state_files.temporary import TemporaryStorage
from finality.verify.refolded_state import RefoldedState
from finality.workers.learner import LearnerStart


def first_state(genesis: Genesis) -> State:
    """Return a learner's state at the genesis record."""
    return state_class_at(genesis, genesis.fold_version, RefoldedState)(genesis, TemporaryStorage())


def learner_starts(site: OpenSite, partitions: list[int]) -> dict[int, LearnerStart]:
    """Return a learner's starting state for each partition that has lost records to retention.

    That is the oldest certified snapshot whose later input is still retained. Raises `DependencyError` while a
    partition has none, because the next checkpoint will be one.
    """
    if site.is_mirrored:
        return {}
    firsts = [start_offsets(site.kafka, site.names.topic(kind), partitions) for kind in ("input", "log")]
    return {one: _oldest(site, one) for one in partitions if any(first[one] for first in firsts)}


def _oldest(site: OpenSite, partition: int) -> LearnerStart:
    for snapshot in continued_snapshots(site.kafka, site.names, partition):
        state = restored_state(site, snapshot) if is_certified(site, partition, snapshot) else None
        if state is not None:
            index = snapshot.marker.index
            text = f"partition {partition}: earlier input has expired, so the comparison starts after entry {index}"
            SERVICE_LOG.event("learner_resumed", text, "info", partition=partition, index=index)
            return LearnerStart(state, snapshot.marker)
    raise DependencyError(
        f"partition {partition} of site {site.name} has no saved state that its retained input continues; waiting for "
        "a reconciler to save one"
    )


def is_certified(site: OpenSite, partition: int, snapshot: Snapshot) -> bool:
    """Whether the certified log has the block with the snapshot's digest."""
    marker = snapshot.marker
    assert marker.tip is not None
    block = read_to_end(
        site.kafka, site.names.topic("log"), partition, marker.block_offset, upto=marker.block_offset + 1
    )
    return not isinstance(find_block(block, marker.tip, marker.log_records, site.home, marker), str)


def restored_state(site: OpenSite, snapshot: Snapshot) -> State | None:
    """The state in a snapshot, or None if this build cannot load it or computes another digest."""
    marker = snapshot.marker
    try:
        kind = state_class_at(site.genesis, fold_version_in(marker.header), RefoldedState)
        state = kind.restore(site.genesis, snapshot.items(), marker.index, storage=TemporaryStorage())
    except ValueError, TypeError, LookupError, RecursionError, ContractError:
        return None
    return state if state.digest() == (marker.digest, marker.items) else None
