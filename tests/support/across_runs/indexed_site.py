"""A site without servers: real folds on ticks, a real job index, and the validator's evidence sender between them."""

from __future__ import annotations

import json
from pathlib import Path

from finality.core.contracts.contract import Contract
from finality.core.hashing import encode
from finality.core.job_key import partition_of
from finality.core.log.genesis import FOLD_VERSION
from finality.core.log.read_entries import CertifiedEntry
from finality.core.records import EVENT, EVIDENCE, TICK
from finality.features.across_runs.evidence_sender import EvidenceSender
from finality.index.job_batch import JobBatch
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter, change_of
from support.api.written_runs import Versions
from support.histories.small_partition import Partition


class IndexedSite:
    """The site also acts as the sender's `Link` and clock.

    log: every input record. error: the error that Kafka returns for evidence.
    """

    has_ticks = True

    def __init__(self, file: Path, contracts: list[Contract], partitions: int = 2, fold: int = FOLD_VERSION) -> None:
        self._contracts = contracts
        self.parts = [Partition(None, fold) for _ in range(partitions)]
        for part in self.parts:
            for contract in contracts:
                assert "error" not in part.command(op="contract", document=json.loads(contract.document))[0]
        self.failover_time = 0  # A failover sets log time back, but not the clock that dates the log's records.
        self._base = open_tables(file, "test")
        self._writer = IndexWriter(self._base, Versions(contracts))
        self.jobs = IndexReader(file)
        self.log: list[tuple[int, bytes, bytes]] = []
        self.in_flight: list[tuple[int, bytes, bytes]] = []
        self.latest_entries: dict[str, dict] = {}
        self.entries: list[dict] = []
        self.time = 0
        self.error = ""
        self._failed = {}
        self.sender: EvidenceSender | None = None

    def start_validator(self) -> None:
        self.sender = EvidenceSender(self.jobs, self, self)

    def kill_validator(self) -> None:
        self.sender = None
        self.in_flight = []

    def fold(self, partition: int, kind: bytes, value: bytes) -> None:
        self.log.append((partition, kind, value))
        part = self.parts[partition]
        first = part.fold.state.index + 1
        entries = part.record(kind, value)
        self.time = max(self.time, part.fold.state.log_time)
        for number, entry in enumerate(entries, first):
            certified = CertifiedEntry(number, part.position, 0, encode(entry), b"", b"", 0, 1, 1, ())
            if (change := change_of(certified, partition, max(self.time, self.failover_time) // 10**6)) is not None:
                self._writer.write([change], {})
                self.latest_entries[entry["job"]] = entry
                self.entries.append(entry)
                if self.sender is not None:
                    self.sender.notice([change.run])

    def event(self, event: dict) -> None:
        self.fold(partition_of(event["job"].encode(), len(self.parts)), EVENT, json.dumps(event).encode())

    def tick(self, time: int) -> None:
        for partition in range(len(self.parts)):
            self.fold(partition, TICK, encode({"at": str(time)}))
        self._writer.mark_overdue(range(len(self.parts)), time)

    def validate(self, rounds: int = 1) -> None:
        """Deliver what the validator sent before, and let it take a step."""
        for _ in range(rounds):
            records, self.in_flight = self.in_flight, []
            for record in records:
                self.fold(*record)
            if self.sender is not None:
                self.sender.step()

    def run_until(self, time: int, step: int) -> None:
        while self.time < time:
            self.tick(min(time, self.time + step))
            self.validate(3)

    def prune(self, job: str) -> None:
        """Delete a job from the index, as its retention would."""
        with self._base.writing():
            JobBatch(self._base).delete([job])

    def contracts(self):
        return [contract for contract in self._contracts if contract.terms is not None]

    def log_time(self):
        return self.time

    def monotonic_ns(self):
        return self.time

    def send(self, partition, record):
        if self.error:
            self._failed[record.job] = self.error
        else:
            self.in_flight.append((partition, EVIDENCE, encode(record)))

    def failures(self):
        failed, self._failed = self._failed, {}
        return failed

    def rest(self):
        pass

    def close(self):
        self._writer.close()
        self.jobs.close()
