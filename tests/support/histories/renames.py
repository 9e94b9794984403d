"""Histories in which series are renamed, merged and separated while their jobs report."""

from __future__ import annotations

import json
from random import Random

from accelerator.plain_jobs import TEXTS, plain_history
from finality.core.records import COMMAND, KIND
from support.histories.history_writer import HistoryWriter

NAMES = (*TEXTS, "b/2 %", "n" * 257)
SELECTORS = ({"series": "a"}, {"series": "b"}, {"series": "b*"}, {"job": "a"}, {"job": "*"}, {"series": "?"})


def renamed_history(seed):
    """A history of plain jobs with rename commands in between, and its entries."""
    rng = Random(seed)
    plain = plain_history(seed, 200)
    writer = HistoryWriter(plain.genesis)
    for record in plain.records:
        if (KIND, COMMAND) not in record.headers:
            writer.append(record)
        elif (body := json.loads(record.value))["op"] == "contract":
            body["document"]["spec"]["selector"] = rng.choice(SELECTORS)
            writer.add(COMMAND, {"op": "contract", "document": body["document"]})
        if rng.random() < 0.1:
            tenant = rng.choice((*["default"] * 8, "other", "a/b"))
            new_name = rng.choice(NAMES) if rng.random() < 0.7 else ""
            writer.add(COMMAND, {"op": "rename", "tenant": tenant, "name": rng.choice(NAMES), "job": new_name})
    return writer.history, writer.entries
