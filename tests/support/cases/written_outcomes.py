"""An outcomes topic whose records a test writes in transactions, with the projector's own record builder."""

from __future__ import annotations

from hashlib import sha256

from confluent_kafka import Producer

from finality.core.hashing import encode
from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.output_record import PlainRecords
from finality.lab.stack.tcp_ports import choose_ports


class WrittenOutcomes:
    """`kafka` is a `KafkaCase`. `closed_address` is one on this machine at which nothing listens.

    With `exists`, the test has created the topic.
    """

    def __init__(self, kafka, namespace, partitions, is_standby=False, exists=False):
        self.namespace = namespace
        self.name = f"{namespace}.outcomes" if exists else kafka.create(f"{namespace}.outcomes", partitions, {})
        self._is_standby = is_standby
        self.sites = {"primary": dict(kafka.settings.options)}
        self.closed_address = f"127.0.0.1:{choose_ports(1)[0]}"
        self._partitions = partitions
        self._producer = Producer(self.sites["primary"] | {"transactional.id": self.name, "log_level": 0})
        self._producer.init_transactions(60)

    def write(self, indexes, is_aborted=False, history=b""):
        """Write an outcome with each index to every partition. Another `history` gives them other hashes."""
        self._producer.begin_transaction()
        for partition in range(self._partitions):
            builder = PlainRecords(bytes(32), partition)
            for index in indexes:
                job = f"t/s/i/run/{partition}-{index}"
                result = {"kind": "outcome", "job": job, "outcome": "VIOLATED", "phase": "FAILED", "end": str(10**18)}
                details = {"attempts": 1, "contract": ["c", "1"], "expected": {}, "actual": {}}
                entry = encode(result | details | {"delta": {"phase": "UNMET"}})
                certified = CertifiedEntry(
                    index, index, 0, entry, b"", sha256(history + entry).digest(), 0, 1, 1, (), 6
                )
                out = builder.make(certified, "outcome", job, None, self._is_standby)
                self._producer.produce(self.name, out.value, out.key, partition, headers=out.headers)
        self._producer.flush(60)
        (self._producer.abort_transaction if is_aborted else self._producer.commit_transaction)(60)
