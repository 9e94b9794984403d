"""Converts certified entries to output topic records: CloudEvents in binary mode, with their log index in headers.

| header | content |
| --- | --- |
| `ce_specversion`, `ce_id`, `ce_source`, `ce_type`, `ce_subject` | CloudEvents 1.0 |
| `content-type` | the type of the value |
| `fn-partition`, `fn-index`, `fn-epoch` | the position in the certified log |
| `fn-standby` | present if the publishing site is not the one that certified the entry |
| `fn-active-site`, `fn-continues-after` | takeover fillers only: the new site, and the last index before the takeover |
| `fn-entry` | dead letters only: the entry, because the value holds the rejected raw bytes |
| `fn-src`, `fn-raw-NAME` | dead letters only: the record's source coordinates and its original headers |
| `fn-fault-NAME` | dead letters only: `field`, `found`, `wanted`, `job` and the one-line `detail`, if known |
| `fn-part` | dead letters only: `K/N` if a large record was split; the parts in order are its bytes |

An ID consists of the stream, the partition and the index. After a forced failover, two sites can give one index to
different entries, so from fold version 6 on the ID ends with the beginning of the entry's chain hash (I15).

Source: CloudEvents 1.0, Kafka protocol binding 1.0.2, binary content mode.
"""

from __future__ import annotations

from typing import Any, NamedTuple

import msgspec

from finality.accelerator import ACCELERATOR
from finality.core.hashing import encode
from finality.core.heartbeat_probe import PROBE_PREFIX
from finality.core.jobs.entries import ControlEntry, DigestEntry
from finality.core.log.accept_input import Home
from finality.core.log.read_entries import CertifiedEntry, PackedEntries
from finality.core.names import PLAIN_TOPICS
from finality.core.records import FAULT, PART, RAW, SOURCE, TRACE, Headers, Out, Record
from finality.core.results.output_headers import ACTIVE_SITE, CONTINUES_AFTER, EPOCH, INDEX, MARK_TYPE, STANDBY

TOPICS = {  # by kind of entry; a digest goes to all topics as a progress mark
    "delta": "deltas",
    "command": "commands",
    "outcome": "outcomes",
    "amendment": "outcomes",
    "rejected": "dead-letters",
    "beyond-memory": "dead-letters",
}
Pair = tuple[str, bytes | None]
_HASHED_IDS = 6  # the first fold version whose IDs end with a hash
_ID_HASH_BYTES = 8
_STANDBY: Pair = (STANDBY, b"true")
_VERSION: Pair = ("ce_specversion", b"1.0")
_JSON: Pair = ("content-type", b"application/json")
_BYTES: Pair = ("content-type", b"application/octet-stream")
_TYPES: dict[str, Pair] = {kind: ("ce_type", f"dev.finality.{kind}.v1".encode()) for kind in TOPICS}
_TYPES["mark"] = ("ce_type", MARK_TYPE)


class EntrySummary(msgspec.Struct, gc=False):
    """The fields of an entry that are needed to build its output record.

    If `sha256` is set, the record's value is the raw input record at `position`, which has that hash. `code` is the
    reason for a rejection.
    """

    kind: str
    job: str = ""
    position: int = 0
    sha256: str = ""
    outcome: str = ""
    code: str = ""
    marks: tuple[str, ...] = ()


read_said = msgspec.json.Decoder(EntrySummary).decode
_read_control = msgspec.json.Decoder(ControlEntry).decode


def is_takeover(control: CertifiedEntry) -> bool:
    """Whether a control entry is the one with which an epoch command makes another site active."""
    command = _read_control(control.entry)
    return command.op == "epoch" and not command.error


class SharedHeaders(NamedTuple):
    """What the accelerator needs to build the records of one kind of entry; see `output.rs`."""

    out_type: type[Out]
    id_prefix: bytes
    version: Pair
    source: Pair
    kind: Pair
    content_type: Pair
    partition: Pair
    epoch: Pair
    standby: Pair | None


class PlainRecords:
    """Builds the output records of one partition, with their common headers precomputed."""

    __slots__ = ("_epoch", "_epoch_pair", "_id", "_partition", "_source")

    def __init__(self, stream: bytes, partition: int) -> None:
        name = stream.hex()[:16].encode()
        self._id = b"%b-%d-" % (name, partition)
        self._source: Pair = ("ce_source", b"/finality/%b/%d" % (name, partition))
        self._partition: Pair = ("fn-partition", b"%d" % partition)
        self._epoch = 0
        self._epoch_pair: Pair = (EPOCH, b"0")

    def split(self, entries: PackedEntries, start: int, is_standby: bool = False) -> tuple[dict[str, Any], int]:
        """Let the accelerator take a block's deltas and outcomes from the place `start` on.

        Return their records by kind, and the place of the first entry that needs `make`.
        """
        kinds = ("delta", "outcome")
        epoch = (EPOCH, b"%d" % entries.epoch)
        standby = _STANDBY if is_standby else None
        shared = [
            SharedHeaders(Out, self._id, _VERSION, self._source, _TYPES[kind], _JSON, self._partition, epoch, standby)
            for kind in kinds
        ]
        chain = entries.chain if entries.fold >= _HASHED_IDS else None
        records, stop = ACCELERATOR.module.split_rows(entries.rows, start, entries.first, chain, shared)
        return dict(zip(kinds, records, strict=True)), stop

    def make(
        self, attested: CertifiedEntry, kind: str, job: str, raw: Record | None = None, is_standby: bool = False
    ) -> Out:
        """Build the output record of an entry.

        `kind` determines `ce_type`, and `raw` is a dead letter's input record.
        """
        if attested.epoch != self._epoch:
            self._epoch = attested.epoch
            self._epoch_pair = (EPOCH, b"%d" % attested.epoch)
        number = b"%d" % attested.number
        record_id = self._id + number
        if attested.fold >= _HASHED_IDS:
            record_id += b"-" + attested.chain[:_ID_HASH_BYTES].hex().encode()
        key = job.encode() if job else None
        headers: list[Pair] = [
            _VERSION,
            ("ce_id", record_id),
            self._source,
            _TYPES[kind],
            _JSON if raw is None else _BYTES,
            self._partition,
            (INDEX, number),
            self._epoch_pair,
            ("ce_subject", key),
        ]
        if key is None:
            headers.pop()
        if is_standby:
            headers.append(_STANDBY)
        if raw is None:
            return Out(attested.number, key, attested.entry, headers)
        headers.append(("fn-entry", attested.entry))
        headers += [
            pair for pair in raw.headers if pair[0] in (SOURCE, TRACE, PART) or pair[0].startswith((RAW, FAULT))
        ]
        return Out(attested.number, key or raw.key, raw.value, headers)

    def takeover(self, control: CertifiedEntry, home: Home) -> Out:
        """Build the filler that announces a takeover, for the output topics of `home`.

        Released consumers expect every filler to have the form of a digest entry, so the value has that form. The
        ordinal counts the command's earlier entries, which list its source positions.
        """
        command = _read_control(control.entry)
        value = encode(DigestEntry(control.chain.hex(), 0, control.position))
        filler = msgspec.structs.replace(control, entry=value, epoch=command.epoch)
        record = self.make(filler, "mark", "", is_standby=home != (command.site, command.generation))
        continues_after = control.number - control.ordinal - 1
        announcement = [(ACTIVE_SITE, command.site.encode()), (CONTINUES_AFTER, b"%d" % continues_after)]
        return Out(record.place, None, value, [*record.headers, *announcement])


class Projected(msgspec.Struct, frozen=True, gc=False):
    """An output record that is still to be built. `result` is the outcome or the rejection code.

    If `sha256` is set, the record's value is the raw input record at `position`, which has that hash.
    """

    attested: CertifiedEntry
    kind: str
    job: str
    position: int
    sha256: str
    mark: bool
    result: str = ""

    def out(self, partition: int, stream: bytes, raw: Record | None) -> Out:
        """Build the record. `raw` is the input record of a dead letter."""
        return PlainRecords(stream, partition).make(self.attested, "mark" if self.mark else self.kind, self.job, raw)


def project(attested: CertifiedEntry) -> list[tuple[str, Projected]]:
    """Return (output topic, pending record) for each topic that an entry goes to."""
    said = read_said(attested.entry)
    if said.kind == "digest":
        return [(topic, Projected(attested, "mark", "", 0, "", True)) for topic in PLAIN_TOPICS]
    topic = TOPICS.get(said.kind)
    if topic is None or said.job.startswith(PROBE_PREFIX):
        return []
    return [
        (topic, Projected(attested, said.kind, said.job, said.position, said.sha256, False, said.outcome or said.code))
    ]


def index_of(headers: Headers) -> int | None:
    """Return the log index in an output record's headers, or None if Finality did not write the record."""
    for name, content in headers:
        if name == INDEX and content is not None and content.isdigit():
            return int(content)
    return None
