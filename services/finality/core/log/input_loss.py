"""Internal. The command with which an operator accepts that retention deleted unprocessed input records.

It is a `gap` command, so every fold version records it in the certified log. Its topic is `input:SITE:GENERATION`,
which no Kafka topic id can be. Its `name` holds the last certified index at the time of the loss, so that replicas
that start at different times all continue from the same entry.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from finality.core.log.accept_input import Home
from finality.core.log.commands import CommandRecord

__all__ = ["InputLoss", "loss_in"]

_TOPIC = re.compile(r"input:(.+):([0-9]{1,9})")
_INDEX = re.compile(r"[0-9]{1,16}")


class InputLoss(NamedTuple):
    """The offsets since <= x < upto of an input partition are lost. value: the command's bytes, once it is written."""

    home: Home
    partition: int
    since: int
    upto: int
    last_index: int
    value: bytes = b""

    def command(self, epoch: int, number: int) -> CommandRecord:
        """The command that accepts this loss."""
        topic = f"input:{self.home.site}:{self.home.generation}"
        return CommandRecord(
            epoch,
            number,
            "gap",
            name=str(self.last_index),
            partition=self.partition,
            since=self.since,
            topic=topic,
            upto=self.upto,
        )


def loss_in(command: CommandRecord, value: bytes) -> InputLoss | None:
    """The loss that a `gap` command accepts, or None if the gap is in a source topic."""
    named = _TOPIC.fullmatch(command.topic)
    if named is None or not _INDEX.fullmatch(command.name):
        return None
    home = Home(named[1], int(named[2]))
    return InputLoss(home, command.partition, command.since, command.upto, int(command.name), value)
