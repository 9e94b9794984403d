"""Recovers a simulated replica from its state file or the model's `state` topic, and opens its checkpoints' sinks.

It runs the same pure checks in the same order as `kafka/load_state.py`. No simulated fault damages a checkpoint, so an
inconsistent one is a finding. `Begun.reason` records the result of each recovery.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from finality.core.errors import IntegrityFault
from finality.core.jobs.storage import Storage
from finality.core.log.accept_input import Home
from finality.core.quorum.check_local_copy import start_from_copy
from finality.core.quorum.check_saved_state import check_input, commit_of, covers_deleted, find_block, restore_state
from finality.core.quorum.local_copy import LocalCopy, commit_copy
from finality.core.quorum.replica import Replica, Start
from finality.core.quorum.state_topic import CommitRecord, Contents, Held, decode_commit, held_in
from finality.core.records import Record
from finality.lab.simulation.models.kafka import ModelCluster
from finality.lab.simulation.models.transactions import Coordinator, ModelSink
from finality.lab.simulation.simulated_process import Process
from finality.verify.refolded_state import RefoldedState
from finality.workers.reconciler.flusher import OpenState


class Begun(NamedTuple):
    """A recovered replica and its next input and log offsets. `reason` says why it starts from genesis, or is ""."""

    replica: Replica
    input: int
    log: int
    reason: str
    is_from_file: bool = False


def begin(cluster: ModelCluster, genesis: bytes, home: Home, partition: int, file: Storage | None = None) -> Begun:
    """Recover the replica of a partition. Raises `IntegrityFault` (LOG_SHRUNK)."""
    storage = file or Storage()

    def from_genesis(reason: str) -> Begun:
        storage.discard()
        return Begun(Replica(genesis, partition, home, storage, RefoldedState), 0, 0, reason)

    def input_at(offset: int) -> Record | None:
        return next(iter(cluster.topics["input"][partition].held(offset, offset + 1)), None)

    def resumed(start: Start, is_from_file: bool) -> Begun:
        assert start.marker is not None
        replica = Replica.restore(genesis, partition, home, start)
        return Begun(replica, start.marker.offset + 1, start.block.offset + 1, "", is_from_file)

    contents = Contents()
    for record in cluster.topics["state"][partition].held():
        contents.read(record.key, record.value)
    marker = commit_of(contents, genesis, partition)
    if isinstance(marker, str):
        return from_genesis(marker)
    assert marker.tip is not None
    log = cluster.topics["log"][partition].held(marker.block_offset, marker.block_offset + 1)
    block = find_block(log, marker.tip, marker.log_records, home, marker)
    if isinstance(block, str):
        raise IntegrityFault("LOG_SHRUNK", f"partition {partition} has no block for the flushed state")
    is_covered = covers_deleted(marker, cluster.topics["input"][partition].first)
    reason = "" if is_covered else check_input(input_at(marker.offset), home, marker)
    if reason:
        return from_genesis(reason)
    log_from = cluster.topics["log"][partition].held
    if isinstance(file, LocalCopy) and (start := start_from_copy(file, genesis, home, marker, log_from, input_at)):
        return resumed(start, is_from_file=True)
    storage.discard()
    state = restore_state(contents, genesis, marker, storage, RefoldedState)
    if isinstance(state, str):
        return from_genesis(state)
    commit_copy(state, marker, state.items_except_finished_jobs(), block.search)
    return resumed(Start(state, marker.chain, marker.after, block, marker), is_from_file=False)


def open_state(process: Process, coordinator: Coordinator, replicas: Mapping[int, Replica] | None = None) -> OpenState:
    """Return the function with which the checkpoint writer opens its sinks."""

    def open_sink(partition: int, tell: Callable[[Held | CommitRecord], None]) -> ModelSink:
        def read_tail(records: Sequence[Record]) -> int:
            last = decode_commit(records[-1].value or b"") if records else None
            if last is not None and replicas and replicas[partition].journal.continues(last):
                tell(last)
                return last.position
            held, place = held_in(records)
            tell(held)
            return place

        sink = ModelSink(coordinator, process.kafka, "state", partition, read_tail)
        process.free.append(sink.close)
        return sink

    return open_sink
