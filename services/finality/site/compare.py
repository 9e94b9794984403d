"""Two sites compared: do they hold the same certified log, and if not, from which index on."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from finality.core.errors import IntegrityFault
from finality.core.log.copying import LogTail
from finality.core.records import Record
from finality.kafka.client.read_to_end import RecordPicker, end_offsets, read_to_end, start_offsets
from finality.kafka.load_state import verified_state
from finality.site.open_site import OpenSite
from finality.verify import FarLog, compare_logs

__all__ = ["compare_sites"]


def compare_sites(site: OpenSite, other: OpenSite, partitions: list[int]) -> list[dict[str, Any]]:
    """A verdict for each partition, as a document. The log of `other` is read whole, that of `site` by single records.

    Raises `IntegrityFault` (GENESIS_DIFFERS) for sites of different histories.
    """
    if site.genesis_value != other.genesis_value:
        raise IntegrityFault("GENESIS_DIFFERS", f"{site.name} and {other.name} belong to different installations")
    return [{"partition": partition, **_compare(site, other, partition)} for partition in partitions]


def _compare(site: OpenSite, other: OpenSite, partition: int) -> dict[str, Any]:
    topic = site.names.topic("log")
    start = start_offsets(site.kafka, topic, (partition,))[partition]
    end = end_offsets(site.kafka, topic, (partition,))[partition]
    near, records = _log_of(other, partition)
    picker = RecordPicker(site.kafka, topic, partition)
    try:
        far = FarLog(near.tip.stream, start, end, picker.read)
        return compare_logs(near, records, far)
    finally:
        picker.close()


def _log_of(site: OpenSite, partition: int) -> tuple[LogTail, Iterator[Record]]:
    """A log from its beginning, or, where that is gone, from the block of the last verified state."""
    topic = site.names.topic("log")
    if not start_offsets(site.kafka, topic, (partition,))[partition]:
        tail = site.tail("log", partition)
        assert isinstance(tail, LogTail)
        return tail, site.records("log", partition)
    found = verified_state(site.kafka, site.names, site.genesis_value, site.home, partition)
    if isinstance(found, str):
        raise IntegrityFault(
            "RETENTION_OVERTOOK",
            f"topic {topic} at {site.kafka.servers}, partition {partition} has lost its first records, and no saved "
            f"state covers them ({found}), so there is no starting point for the comparison",
        )
    block = found.block
    return LogTail(site.home, block.before, block.log_records), read_to_end(site.kafka, topic, partition, block.offset)
