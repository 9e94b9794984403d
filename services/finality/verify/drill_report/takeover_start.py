"""Finds when and by whom each takeover was started, and which source records came after its fault."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from finality.verify.drill_report.active_site_history import Takeover
from finality.verify.drill_report.journal import Journal
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.read_topic_dumps import Place, records

SOURCE_FILE = re.compile(r"raw/([^/]+)/(raw\.[^/]+)\.ndjson\.gz")


class Start(NamedTuple):
    """The start of a takeover. `by` is "command", "standby", or None if the journal does not expect the takeover.

    `at` is the start of the command, or else the time of the epoch record. `fault_ms` is the time since the fault.
    """

    order: Takeover
    by: str | None
    at: int
    fault_ms: int | None = None


def start_of(order: Takeover, journal: Journal) -> Start:
    """Return the start of a takeover according to the journal."""
    new = order.new[0]
    commands = [at for at, to in journal.commands if to == new and order.since < at <= order.at]
    faults = [at for at, site in journal.faults if site != new and order.since < at <= order.at]
    at = max(commands, default=order.at)
    if commands or (faults and (new, order.epoch) in journal.awaited):
        return Start(order, "command" if commands else "standby", at, at - faults[0] if faults else None)
    return Start(order, None, at)


def fresh_offsets(folder: Folder, journal: Journal, starts: Sequence[Start]) -> dict[int, dict[Place, int]]:
    """Return, by epoch, the offset in each source partition from which all records are later than the fault."""
    times = {start.order.epoch: start.at - (start.fault_ms or 0) for start in starts if start.by}
    found: dict[int, dict[Place, int]] = {epoch: {} for epoch in times}
    for match in filter(None, map(SOURCE_FILE.fullmatch, sorted(folder.files) if times else ())):
        topic = journal.ids.get((match[1], match[2]), match[2])
        for record in records(folder, match[0]):
            place = (topic, record.partition)
            for epoch, at in times.items():
                if record.timestamp <= at or place not in found[epoch]:
                    found[epoch][place] = record.offset + (record.timestamp <= at)
    return found
