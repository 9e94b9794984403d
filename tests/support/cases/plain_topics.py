"""What the plain topics must hold, from the certified log, and where they hold something else."""

from __future__ import annotations

import json

from finality.core.log.read_entries import LogView
from support.cases.fault_case import Case
from support.cases.plain_reader import PlainRecord, read_plain
from support.waiting import until

__all__ = ["await_plain", "differences", "expected", "plain"]

_TOPICS = {
    "deltas": ("delta",),
    "commands": ("command",),
    "outcomes": ("outcome", "amendment"),
    "dead-letters": ("rejected", "beyond-memory"),
}


def plain(case: Case, partition: int) -> dict[str, list[PlainRecord]]:
    """Each plain topic's partition, as a foreign consumer reads it."""
    return {topic: read_plain(case.kafka.servers, case.site.names.topic(topic), partition) for topic in _TOPICS}


def differences(case: Case) -> list[str]:
    """Where the plain topics are not the projection of the log, as lines."""
    found = []
    for partition in range(case.site.genesis.partitions):
        wanted, there = expected(case, partition), plain(case, partition)
        for topic in _TOPICS:
            seen = [(row.index, row.type, row.entry or row.value) for row in there[topic]]
            if seen != wanted[topic]:
                found.append(f"{topic} {partition}: {len(seen)} records, {len(wanted[topic])} wanted")
    return found


def await_plain(case: Case) -> None:
    """Wait until the plain topics are exactly the projection: nothing lost, nothing twice, in order."""
    until(lambda: not differences(case), lambda: "; ".join(differences(case)))


def expected(case: Case, partition: int) -> dict[str, list[tuple[int, str, bytes]]]:
    """(index, type, entry) of each plain topic, from the certified log."""
    view = LogView(case.site.genesis_value, partition, case.site.home)
    rows: dict[str, list[tuple[int, str, bytes]]] = {topic: [] for topic in _TOPICS}
    for record in case.records("log", partition):
        for attested in view.read(record):
            kind = json.loads(attested.entry)["kind"]
            for topic, kinds in _TOPICS.items():
                if kind in kinds or kind == "digest":
                    said = "mark" if kind == "digest" else kind
                    rows[topic].append((attested.number, f"dev.finality.{said}.v1", attested.entry))
    return rows
