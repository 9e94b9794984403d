"""Checks that a site's output topics are exactly the projection of its certified log.

The expected records are derived from the entries here, without the projector's code.

| finding | invariant |
| --- | --- |
| PLAIN_… | each output topic has each of its entries once, in order, and with the right ID and value |
| STANDBY_HEADER | a record has the header `fn-standby` exactly if its entry belongs to an epoch of the other site |
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from hashlib import sha256
from typing import Any, NamedTuple

import msgspec

from finality.core.hashing import stream_id
from finality.core.log.read_entries import CertifiedEntry
from finality.core.names import PLAIN_TOPICS
from finality.core.records import Record
from finality.lab.simulation.places import Place
from finality.lab.simulation.simulated_site import SimulatedSite
from finality.verify import CheckFailure, compare_sequences

_TOPICS = {"delta": "deltas", "command": "commands", "outcome": "outcomes", "amendment": "outcomes"}


class HistoryEntry(NamedTuple):
    """One entry of a site's history. `chain` is in hex, and `fold` is the version that produced the entry."""

    number: int
    entry: bytes
    document: dict[str, Any]
    chain: str
    fold: int

    @property
    def is_takeover(self) -> bool:
        """Whether this is the entry with which an epoch command makes another site active."""
        return self.document["kind"] == "control" and self.document["op"] == "epoch" and "error" not in self.document


class Published(NamedTuple):
    """An output record's index and ID. `content` is its value's hash, or the chain hash in a takeover filler."""

    number: int
    id: str
    content: str


def history_of(site: SimulatedSite, entries: Iterable[tuple[bytes, str]]) -> Iterator[HistoryEntry]:
    """Number a partition's entries, which come with their chain hashes, and find the fold version of each."""
    fold = site.fold
    for number, (entry, chain) in enumerate(entries, 1):
        document = msgspec.json.decode(entry)
        yield HistoryEntry(number, entry, document, chain, fold)
        if document["kind"] == "control" and document["op"] == "fold" and "error" not in document:
            fold = document["fold"]


def projection_of(site: SimulatedSite, partition: int, history: Iterable[HistoryEntry]) -> dict[str, list[Published]]:
    """Return the records that each output topic should have for a history."""
    stream = stream_id(site.genesis, partition).hex()[:16]
    wanted: dict[str, list[Published]] = {topic: [] for topic in PLAIN_TOPICS}
    for row in history:
        record_id = f"{stream}-{partition}-{row.number}" + (f"-{row.chain[:16]}" if row.fold >= 6 else "")
        topics, content = _destination(row)
        for topic in topics:
            wanted[topic].append(Published(row.number, record_id, content))
    return wanted


def _destination(row: HistoryEntry) -> tuple[Iterable[str], str]:
    """Return the output topics of an entry, and the content of its record."""
    kind = row.document["kind"]
    if row.is_takeover:
        return PLAIN_TOPICS, row.chain
    if "sha256" in row.document:
        return ("dead-letters",), row.document["sha256"]
    content = sha256(row.entry).hexdigest()
    if kind == "digest":
        return PLAIN_TOPICS, content
    return (_TOPICS[kind],) if kind in _TOPICS else (), content


def header_of(record: Record, name: str) -> str:
    """Return the value of a header, or "" if the record lacks it."""
    return (dict(record.headers).get(name) or b"").decode()


def published(place: Place, topic: str, partition: int) -> list[Published]:
    """Return every record that a site has ever published in one partition of an output topic."""
    found = []
    for record in place.cluster.topics[topic][partition].records:
        value = record.value or b""
        is_filler = header_of(record, "fn-continues-after") != ""
        content = msgspec.json.decode(value)["digest"] if is_filler else sha256(value).hexdigest()
        found.append(Published(int(header_of(record, "fn-index")), header_of(record, "ce_id"), content))
    return found


def check_output_topics(
    site: SimulatedSite, place: Place, partition: int, certified: list[CertifiedEntry]
) -> list[CheckFailure]:
    """Check one partition of a site's output topics against the entries of its certified log."""
    history = list(history_of(site, [(row.entry, row.chain.hex()) for row in certified]))
    findings = []
    for topic, wanted in projection_of(site, partition, history).items():
        where = f"{topic}, partition {partition}, record"
        differences = compare_sequences(wanted, published(place, topic, partition), where)
        findings += [finding._replace(name=f"PLAIN_{finding.name}") for finding in differences]
    return findings + _check_standby_headers(site, place, partition)[:3]


def _check_standby_headers(site: SimulatedSite, place: Place, partition: int) -> list[CheckFailure]:
    own_epochs = [str(epoch) for epoch in site.epochs_of(place)]
    return [
        CheckFailure("STANDBY_HEADER", f"{topic}, partition {partition}, index {header_of(record, 'fn-index')}")
        for topic in PLAIN_TOPICS
        for record in place.cluster.topics[topic][partition].records
        if header_of(record, "fn-standby") != ("" if header_of(record, "fn-epoch") in own_epochs else "true")
    ]
