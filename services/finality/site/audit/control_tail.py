"""Internal. Reads the commands of a site's control topic once each, with their time and their actor."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from finality.core.log.commands import CommandRecord
from finality.core.log.control_topic import ControlLog
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.site.audit.actor import BY
from finality.site.open_site import OpenSite

__all__ = ["ControlTail", "GivenCommand"]

_decode = msgspec.json.Decoder(CommandRecord).decode


class GivenCommand(NamedTuple):
    """at: ms UTC. by: empty if it is not known. is_forced: it began a forced failover, after which all commands that
    still apply are sent again."""

    command: CommandRecord
    at: int
    by: str
    is_forced: bool = False


class ControlTail:
    """Used by one thread at a time. `log` holds everything that was read."""

    def __init__(self) -> None:
        self.log = ControlLog()
        self._next = 0

    def read(self, site: OpenSite) -> list[GivenCommand]:
        """The commands since the last call. Raises `DependencyError`, and then loses none."""
        topic = site.names.control
        end = end_offsets(site.kafka, topic, (0,))[0]
        records = list(read_to_end(site.kafka, topic, 0, self._next, upto=end)) if end > self._next else []
        found = []
        for record in records:
            before = self.log.last
            self.log.read(record)
            if self.log.last != before:
                command = _decode(record.value or b"")
                by = (dict(record.headers).get(BY) or b"").decode(errors="replace")
                found.append(GivenCommand(command, record.timestamp, by, command.op == "epoch" and self.log.is_forced))
        self._next = end
        return found
