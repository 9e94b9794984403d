"""Opens one process's clients of the model clusters, and builds a copier from them."""

from __future__ import annotations

from finality.core.interfaces import ActiveSite
from finality.core.log.accept_blocks import first_tip
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import ControlLog
from finality.core.log.genesis import decode_genesis
from finality.core.log.partition_copy import InputTail, LogTail, Tail
from finality.core.records import COPY, CopyMark, Record, decode_copy
from finality.lab.simulation.models.kafka import ModelAppender, ModelCluster, ModelReader
from finality.lab.simulation.models.network import NetworkLink
from finality.lab.simulation.scheduler import MS
from finality.lab.simulation.simulated_process import Process
from finality.workers.copier import Copier, CopierInterfaces, CopierOptions, Tails

_OPTIONS = CopierOptions(poll_s=0.05)


class ModelOtherSites:
    """An `OtherSites` that reads the other site's control topic while the link to it is up."""

    def __init__(self, cluster: ModelCluster, link: NetworkLink) -> None:
        self._records = cluster.topics["control"][0]
        self._link = link
        self._log = ControlLog()
        self._read = 0

    def newest(self) -> ActiveSite | None:
        """Return the active site according to the other site's control topic, as far as that could be read."""
        if not self._link.is_cut:
            for record in self._records.records[self._read :]:
                self._log.read(record)
                self._read += 1
        return self._log.leads

    def close(self) -> None:
        """Do nothing, because there is no connection."""


def open_reader(
    process: Process, cluster: ModelCluster, topic: str, starts: dict[int, int] | None = None, far: bool = False
) -> ModelReader:
    """Open a reader, by default at the beginning. With `far`, it uses the link to the other site."""
    link = process.far if far else process.kafka
    reader = ModelReader(cluster, link, topic, starts or dict.fromkeys(range(len(cluster.topics[topic])), 0))
    process.free.append(reader.close)
    return reader


def open_appender(
    process: Process, cluster: ModelCluster, topic: str, timeout_s: float | None = 10.0, far: bool = False
) -> ModelAppender:
    """Open an appender. With `far`, it uses the link to the other site."""
    appender = ModelAppender(cluster, process.far if far else process.kafka, topic, timeout_s, process.life)
    process.free.append(appender.close)
    return appender


def copier_of(
    process: Process, genesis: bytes, source: tuple[Home, ModelCluster], target: tuple[Home, ModelCluster]
) -> Copier:
    """Build a copier that resumes after the last accepted record at the target."""
    (here, near) = source
    (there, far) = target
    tails: dict[int, Tails] = {}
    starts: dict[str, dict[int, int]] = {"input": {}, "log": {}}
    ends: dict[str, dict[int, int]] = {"input": {}, "log": {}}
    while process.far.is_cut:
        process.world.sleep(100 * MS)
    for partition in range(len(near.topics["input"])):
        tip = first_tip(genesis, decode_genesis(genesis), partition)
        tails[partition] = Tails(InputTail(there, chained=False), LogTail(there, tip))
        for topic, tail in (("input", tails[partition].input), ("log", tails[partition].log)):
            starts[topic][partition], ends[topic][partition] = _resume(near, far, topic, partition, tail)
    ports = CopierInterfaces(
        source_input=open_reader(process, near, "input", starts["input"]),
        source_log=open_reader(process, near, "log", starts["log"]),
        target_input=open_reader(process, far, "input", ends["input"], far=True),
        target_log=open_reader(process, far, "log", ends["log"], far=True),
        input_appender=open_appender(process, far, "input", far=True),
        log_appender=open_appender(process, far, "log", far=True),
        inspect=lambda: None,
        clock=process,
        probe=process,
    )
    return Copier(here, tails, ports, _OPTIONS)


def _resume(source: ModelCluster, target: ModelCluster, topic: str, partition: int, tail: Tail) -> tuple[int, int]:
    """Validate the target partition to its end with `tail`, and return the next offsets at the source and the target.

    If the target wrote its last record itself, replication resumes after the source's copy of that record.
    """
    records = target.topics[topic][partition].records
    accepted = [record for record in records if not tail.take(record)]
    if not accepted:
        return 0, len(records)
    if (mark := _mark_of(accepted[-1])) is not None:
        return mark.offset + 1, len(records)
    there = source.topics[topic][partition].records
    copies = (row.offset + 1 for row in there if (mark := _mark_of(row)) is not None and mark.position == tail.place)
    return next(copies, len(there)), len(records)


def _mark_of(record: Record) -> CopyMark | None:
    return decode_copy(dict(record.headers).get(COPY))
