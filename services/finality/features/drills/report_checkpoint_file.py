"""The checkpoint that a production drill's report keeps, so that its entries can be recomputed from there."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any

from finality.core.jobs.serialize_state_items import fold_version_in
from finality.core.log.accept_input import Home
from finality.core.log.genesis import decode_genesis
from finality.core.quorum.earlier_fold import state_class_at
from finality.core.quorum.replica import AcceptedBlock, Replica, Start
from finality.core.quorum.snapshot import Snapshot
from finality.features.drills.report_start_checkpoint import since_of
from finality.verify.refolded_state import RefoldedState

STATE_FILE = "state.ndjson.gz"


def state_rows(snapshots: Sequence[Snapshot]) -> Iterator[Any]:
    """Yield the rows of the checkpoint file: for each partition its entry index and chain hash, and then its state
    items.
    """
    for partition, snapshot in enumerate(snapshots):
        yield partition, snapshot.marker.index, snapshot.marker.chain.hex()
        for item in snapshot.items():
            yield partition, item.decode()


def replicas_from(rows: Iterable[Any], genesis: bytes, home: Home, since: Sequence[Mapping[str, Any]]) -> list[Replica]:
    """Restore one replica per partition from the saved checkpoint. `since` has the start positions from the journal."""
    replicas = []
    document = decode_genesis(genesis)
    places = since_of(since, genesis)
    for partition, group in groupby(rows, itemgetter(0)):
        (_, index, chain), *items = group
        kind = state_class_at(document, fold_version_in(items[0][1].encode()), RefoldedState)
        state = kind.restore(document, (row[1].encode() for row in items), index)
        place = places[partition]
        log_records = since[partition]["log"]["records"]
        block = AcceptedBlock(-1, place.log, place.log, log_records - 1, place.log.index + 1)
        replicas.append(
            Replica.restore(genesis, partition, home, Start(state, bytes.fromhex(chain), place.input, block))
        )
    return replicas
