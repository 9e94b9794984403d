"""Recovers a simulated replica from the model's `state` topic, and opens the sinks for its checkpoints.

It runs the same pure checks in the same order as `kafka/load_state.py`. No simulated fault damages a checkpoint, so an
inconsistent one is a finding. `Begun.reason` records the result of each recovery.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from finality.core.errors import IntegrityFault
from finality.core.log.accept_input import Home
from finality.core.quorum.check_saved_state import check_input, commit_of, covers_deleted, find_block, restore_state
from finality.core.quorum.replica import Replica, Start
from finality.core.quorum.state_topic import Contents, Held, held_in
from finality.core.records import Record
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.models.transactions import Coordinator, ModelSink
from finality.lab.simulation.simulated_process import Process

__all__ = ["Begun", "begin", "open_state"]


class Begun(NamedTuple):
    """A recovered replica and its next input and log offsets. `reason` says why it starts from genesis, or is ""."""

    replica: Replica
    input: int
    log: int
    reason: str


def begin(cluster: ModelCluster, genesis: bytes, home: Home, partition: int) -> Begun:
    """Recover the replica of a partition. Raises `IntegrityFault` (LOG_SHRUNK)."""
    contents = Contents()
    for record in cluster.topics["state"][partition].held():
        contents.read(record.key, record.value)
    marker = commit_of(contents, genesis, partition)
    if isinstance(marker, str):
        return Begun(Replica(genesis, partition, home), 0, 0, marker)
    assert marker.tip is not None
    log = cluster.topics["log"][partition].held(marker.block_offset, marker.block_offset + 1)
    block = find_block(log, marker.tip, marker.log_records, home, marker)
    if isinstance(block, str):
        raise IntegrityFault("LOG_SHRUNK", f"partition {partition} has no block for the flushed state")
    state = restore_state(contents, genesis, marker)
    inputs = cluster.topics["input"][partition].held(marker.offset, marker.offset + 1)
    is_covered = covers_deleted(marker, cluster.topics["input"][partition].first)
    reason = "" if is_covered else check_input(next(iter(inputs), None), home, marker)
    if isinstance(state, str) or reason:
        return Begun(Replica(genesis, partition, home), 0, 0, reason or str(state))
    start = Start(state, marker.chain, marker.after, block)
    return Begun(Replica.restore(genesis, partition, home, start), marker.offset + 1, block.offset + 1, "")


def open_state(process: Process, coordinator: Coordinator) -> Callable[[int, Callable[[Held], None]], ModelSink]:
    """Return the function with which the checkpoint writer opens its sinks."""

    def open_sink(partition: int, tell: Callable[[Held], None]) -> ModelSink:
        def read_tail(records: Sequence[Record]) -> int:
            held, place = held_in(records)
            tell(held)
            return place

        sink = ModelSink(coordinator, process.kafka, "state", partition, read_tail)
        process.free.append(sink.close)
        return sink

    return open_sink
