"""Builds the commands with which a restored site starts a new epoch, so that consumers learn where the histories part.

The fold accepts an epoch command only if it changes the active site or the generation. A restore keeps both, so it
gives two commands: the first hands the log to a generation that has no topics, and the second takes it back. The first
must directly follow the archived input, because the lost site gave every later index to another entry (ADR 112).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from zlib import crc32

import msgspec
from msgspec.structs import replace

from finality.core.hashing import encode
from finality.core.log.accept_input import Home
from finality.core.log.commands import CommandRecord, decode_command
from finality.core.log.control_topic import ControlLog
from finality.core.quorum.snapshot import Snapshot
from finality.core.records import COMMAND, KIND, Record
from finality.site.audit.actor import actor_headers

_FIRST_FOLD = 2  # In fold version 1, the certified log cannot change its epoch.


class NewEpoch:
    """The epoch that follows the archived `control` log at `home`.

    `topic_id` is that of the new input topic. It makes the fillers of this restore differ from those of another
    restore of the same archive, and stays the same when an interrupted restore is repeated.
    """

    def __init__(self, control: ControlLog, home: Home, topic_id: str) -> None:
        self._control = control
        self._epoch = control.last[0] + 2
        self._in_every_input = control.last
        self._is_possible = control.fold >= _FIRST_FOLD
        away = -1 - crc32(topic_id.encode()) % 10**9
        self._commands = (
            CommandRecord(self._epoch - 1, 0, "epoch", generation=away, site=home.site),
            CommandRecord(self._epoch, 0, "epoch", generation=home.generation, site=home.site),
        )

    def input_records(self, archived: Iterable[Record], snapshot: Snapshot | None) -> Iterator[Record]:
        """Yield a partition's archived input, which continues `snapshot`, and then the epoch commands."""
        reached = (1, 0) if snapshot is None else _last_command_in(snapshot)
        for record in archived:
            if (KIND, COMMAND) in record.headers:
                following = self._control.after(*reached)
                if following is not None and following.value == record.value:
                    reached = following.place
            yield record
        self._in_every_input = min(self._in_every_input, reached)
        for command in self._commands if self._is_possible else ():
            yield Record(0, 0, None, encode(command), [(KIND, COMMAND)])

    def control_records(self, archived: Iterable[Record]) -> Iterator[Record]:
        """Yield the records to append to the archived control topic, after all input has been read.

        The fold ignores the commands of an earlier epoch, so those that some partition lacks are given again.
        """
        if not self._is_possible:
            return
        for command in self._commands:
            yield Record(0, 0, None, encode(command), [(KIND, COMMAND), *actor_headers()])
        headers = {record.offset: record.headers for record in archived}
        number = 0
        for row in self._control.commands:
            lacking = decode_command(row.value) if row.place > self._in_every_input else None
            if lacking is not None and lacking.op not in ("epoch", "rerun"):  # A job could otherwise start twice.
                number += 1
                yield Record(
                    0, 0, None, encode(replace(lacking, epoch=self._epoch, number=number)), headers[row.offset]
                )


def _last_command_in(snapshot: Snapshot) -> tuple[int, int]:
    """Return the epoch and the number of the last command that a snapshot includes; see `export_header`."""
    header = msgspec.json.decode(snapshot.marker.header.partition(b"\0")[2])
    return header[2], header[3]
