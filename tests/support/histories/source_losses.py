"""Histories in which retention deletes source records while runs with many attempts are open."""

from __future__ import annotations

import json
from random import Random

from finality.core.records import COMMAND, KIND
from support.histories.history_writer import HistoryWriter
from support.histories.retried_runs import retried_history

SCOPES = ("*", "*", "default/", "default/s", "default/other", "other/", "")


def history_with_losses(seed, length=200):
    """A history of retried runs with gap commands in between, and its entries."""
    rng = Random(seed)
    retried, _ = retried_history(seed, length)
    writer = HistoryWriter(retried.genesis)
    for record in retried.records:
        if (KIND, COMMAND) in record.headers:
            writer.add(COMMAND, json.loads(record.value))
        else:
            writer.append(record)
        if rng.random() < 0.02:
            writer.add(COMMAND, {"op": "gap", "job": rng.choice(SCOPES), "topic": "id", "upto": rng.randrange(8)})
    return writer.history, writer.entries
