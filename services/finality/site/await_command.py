"""Waits until a command that control has taken is folded: each partition answers by an entry of its certified log."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from itertools import islice
from typing import Any

from finality.core.log.read_entries import LogStart
from finality.kafka.client.read_to_end import end_offsets, start_offsets
from finality.kafka.log_start import last_state
from finality.kafka.read_backwards import blocks_before
from finality.site.log_reader import PartitionScan
from finality.site.open_site import OpenSite

__all__ = ["Answers", "await_command"]

_BLOCKS = 100
_SHORT = 2_000  # records; a longer log is read from its saved state on
Answers = Mapping[int, dict[str, Any]]


def await_command(
    site: OpenSite, place: tuple[int, int], wait: float, enough: Callable[[Answers], bool] = lambda answers: False
) -> Answers:
    """The entries of the command at a (epoch, number), by partition, after at most `wait` seconds (0: none at once).

    A partition that went on to a later epoch answers with that entry. enough: ends the wait before all have answered.
    For a command from long before the saved state, the answer has only the fields `kind`, `epoch` and `number`.
    """
    deadline = time.monotonic() + wait
    partitions = range(site.genesis.partitions)
    if not wait:
        return {}
    topic = site.names.topic("log")
    firsts, ends = start_offsets(site.kafka, topic, partitions), end_offsets(site.kafka, topic, partitions)
    starts: dict[int, LogStart | None] = {}
    passed: set[int] = set()
    for partition in partitions:
        if firsts[partition] or (ends[partition] > _SHORT and not site.is_mirrored):
            starts[partition], reached = _lately(site, partition, needed=firsts[partition] > 0)
            passed |= {partition} if reached >= place else set()
    scans = {one: PartitionScan(site, one, starts.get(one), raw=True) for one in partitions}
    answers: dict[int, dict[str, Any]] = {}
    while len(answers) < len(partitions) and not enough(answers):
        for partition in partitions:
            if partition in answers:
                continue
            for attested in scans[partition].entries():
                if b'"control"' not in attested.entry:
                    continue
                document: dict[str, Any] = attested.decoded()
                if document["kind"] == "control" and (document["epoch"], document["number"]) >= place:
                    answers[partition] = document
                    break
            if partition in passed:
                answers.setdefault(partition, {"kind": "control", "epoch": place[0], "number": place[1]})
        if time.monotonic() > deadline:
            break
        time.sleep(0.2 if len(answers) < len(partitions) else 0)
    return answers


def _lately(site: OpenSite, partition: int, needed: bool) -> tuple[LogStart | None, tuple[int, int]]:
    """Where to begin, and the last command that the saved state includes.

    Reading begins some blocks before the saved state, since the answer may have come in between.
    """
    found = last_state(site.kafka, site.names, site.genesis_value, site.home, partition, needed=needed)
    if found is None:
        return None, (0, 0)
    tip, offset = found.block.before, found.block.offset
    before = blocks_before(site.kafka, site.names.topic("log"), partition, offset, tip)
    earlier = frozenset([entries[0].offset for entries in islice(before, _BLOCKS)])
    return LogStart(tip, offset, earlier), (found.state.control_epoch, found.state.control_number)
