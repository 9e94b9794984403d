"""The Borg sample as the input of one partition: the genesis, at most one contract, and one record per event.

The records are built as ingest builds them, but without a broker: the headers hold the kind and the source coordinates,
and the record key is the job's key.
"""

from __future__ import annotations

import gzip
from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import msgspec

from finality.core.event import Event, encode_event
from finality.core.hashing import encode
from finality.core.log.accept_input import Home
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters, encode_genesis
from finality.core.log.packs import Pack, encode_pack
from finality.core.quorum.replica import Replica
from finality.core.records import COMMAND, EVENT, GENESIS, KIND, SOURCE, Coordinate, Record, SourceMark, encode_source
from finality.sources.base import SourceSettings
from finality.sources.google_borg import GoogleBorg

SAMPLE = Path(__file__).parents[3] / "services" / "finality" / "data" / "borg-jobs.csv.gz"
TOPIC = "AAAAAAAAAAAAAAAAAAAAAA"
HOME = Home("primary", 1)
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "borg"},
    "spec": {
        "selector": {"source": "google-borg", "kind": "job"},
        "targetState": {"phase": "SUCCEEDED"},
        "limits": {"runTime": "1h"},
        "settle": "none",
    },
}


class EncodedEvent(NamedTuple):
    """One event as the key and value of a record."""

    key: bytes
    value: bytes


class ReplicaSummary(NamedTuple):
    """A replica's result for a history: its hash chain, its counts, and the final outcome of each job."""

    chain: str
    entries: int
    digest: str
    kinds: Counter[str]
    outcomes: Counter[str]
    jobs: dict[str, tuple[str, str]]  # job -> (phase, effective outcome), open jobs left out


def sample_events(revisions: bool = True, limit: int | None = None) -> list[EncodedEvent]:
    """The events of the sample in file order: all of them, or the first `limit`, which is much faster.

    revisions: without them, these are exactly the bytes that stores of format version 1 hold.
    """
    source = GoogleBorg(SourceSettings())
    rows = gzip.decompress(SAMPLE.read_bytes()).splitlines()
    events = (event for row in rows for event in source.map(row, ()).events)
    return [
        encoded_event(event if revisions else msgspec.structs.replace(event, revision=""))
        for event in islice(events, limit)
    ]


def encoded_event(event: Event) -> EncodedEvent:
    """Encode an event as ingest does."""
    return EncodedEvent(event.job.encode(), encode_event(event))


def genesis(log_time: str = "events", fold_version: int = FOLD_VERSION, **more: object) -> bytes:
    """A genesis with one partition and one voter, under which finished jobs are never forgotten."""
    parameters = msgspec.convert({"log_time": log_time, "memory": str(3650 * 86_400 * 10**9), **more}, Parameters)
    sites = (Voters(1, "primary", ("r1",)), Voters(1, "dr", ("r1",)))
    return encode_genesis(
        Genesis(
            fold_version=fold_version,
            generation=1,
            log_time="0",
            nonce="00" * 16,
            parameters=parameters,
            partitions=1,
            site="primary",
            sites=sites,
        )
    )


def command(number: int, document: object) -> Record:
    """A command that applies a contract. number: its number in the control topic."""
    value = encode({"document": document, "epoch": 1, "number": number, "op": "contract"})
    return Record(0, 0, None, value, [(KIND, COMMAND)])


def initial_records(first: bytes, contract: object | None = None) -> list[Record]:
    """The genesis record, followed by the contract if there is one."""
    begin = [Record(0, 0, None, first, [(KIND, GENESIS)])]
    return begin if contract is None else [*begin, command(1, contract)]


def event_records(events: Iterable[EncodedEvent], offset: int = 0) -> list[Record]:
    """Events with source coordinates of one source partition, from `offset` on."""
    records = []
    before: Coordinate | None = None
    for number, (key, value) in enumerate(events, offset):
        at = Coordinate(number, 0)
        mark = encode_source(SourceMark(TOPIC, 0, 0, at, before, offset))
        records.append(Record(0, number, key, value, [(KIND, EVENT), (SOURCE, mark)]))
        before = at
    return records


def pack_records(events: Sequence[EncodedEvent], size: int = 500, offset: int = 0) -> list[Record]:
    """The same events in packs, as ingest writes them when it has many."""
    records = []
    before: Coordinate | None = None
    for first in range(0, len(events), size):
        some = events[first : first + size]
        places = [Coordinate(offset + first + number, 0) for number in range(len(some))]
        mark = SourceMark(TOPIC, 0, 0, places[0], before, offset)
        value, headers = encode_pack(Pack(mark, places, [event.value for event in some]))
        records.append(Record(0, len(records), None, value, headers))
        before = places[-1]
    return records


def feed_and_summarize(replica: Replica, first: bytes, records: Sequence[Record]) -> ReplicaSummary:
    """Feed the records to the replica and summarize the result.

    first: the genesis that the replica was created with.
    """
    assert replica.genesis == msgspec.json.decode(first, type=Genesis)
    for record in records:
        replica.feed(record)
    kinds: Counter[str] = Counter()
    jobs: dict[str, tuple[str, str]] = {}
    for row in replica.window:
        kinds[row.kind] += 1
        if row.kind in ("outcome", "amendment"):
            entry = msgspec.json.decode(row.entry)
            jobs[entry["job"]] = (entry["phase"], entry["outcome"])
    digest, _ = replica.fold.state.digest()
    outcomes = Counter(outcome for _, outcome in jobs.values())
    return ReplicaSummary(replica.chain.hex(), replica.number, digest, kinds, outcomes, jobs)
