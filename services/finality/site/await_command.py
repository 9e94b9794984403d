"""Waits until a command that control has taken is folded: each partition answers by an entry of its certified log."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from itertools import islice
from typing import Any

from finality.core.log.read_entries import LogStart
from finality.kafka.client.read_to_end import start_offsets
from finality.kafka.log_start import resume_log
from finality.kafka.read_backwards import blocks_before
from finality.site.log_reader import PartitionScan
from finality.site.open_site import OpenSite

__all__ = ["Answers", "await_command"]

_BLOCKS = 100
Answers = Mapping[int, dict[str, Any]]


def await_command(
    site: OpenSite, place: tuple[int, int], wait: float, enough: Callable[[Answers], bool] = lambda answers: False
) -> Answers:
    """The entries of the command at a (epoch, number), by partition, after at most `wait` seconds (0: none at once).

    A partition that went on to a later epoch answers with that entry. enough: ends the wait before all have answered.
    """
    deadline = time.monotonic() + wait
    partitions = range(site.genesis.partitions)
    firsts = start_offsets(site.kafka, site.names.topic("log"), partitions) if wait else {}
    starts = {partition: _lately(site, partition) for partition, first in firsts.items() if first}
    scans = {one: PartitionScan(site, one, starts.get(one), raw=True) for one in partitions}
    answers: dict[int, dict[str, Any]] = {}
    while wait and len(answers) < len(partitions) and not enough(answers):
        for partition in partitions:
            if partition in answers:
                continue
            for attested in scans[partition].entries():
                document: dict[str, Any] = attested.decoded()
                if document["kind"] == "control" and (document["epoch"], document["number"]) >= place:
                    answers.setdefault(partition, document)
        if time.monotonic() > deadline:
            break
        time.sleep(0.2 if len(answers) < len(partitions) else 0)
    return answers


def _lately(site: OpenSite, partition: int) -> LogStart:
    """Where to begin in a log that has lost its first records: some blocks before the flushed state, since the answer
    may have come in between."""
    start = resume_log(site.kafka, site.names, site.genesis_value, site.home, partition, ())
    assert start is not None
    before = blocks_before(site.kafka, site.names.topic("log"), partition, start.offset, start.tip)
    return start._replace(earlier=frozenset([entries[0].offset for entries in islice(before, _BLOCKS)]))
