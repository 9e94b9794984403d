"""Writes a history whose next record depends on its entries so far. The verifier folds it, on any fold version."""

from __future__ import annotations

import json

from finality.core.records import COMMAND, KIND, Record
from finality.verify.refold import Refold
from support.histories.drawn import HOME, History


class HistoryWriter:
    """`history` has the records so far, `entries` their entries, and `control` what the commands have set."""

    def __init__(self, genesis):
        self.history = History(genesis)
        self.entries = []
        self._refold = Refold(genesis, 0, *HOME)
        self._fold(self.history.all[0])
        self.control = self._refold._fold.control

    def append(self, record):
        self.history.records.append(record)
        self._fold(record)

    def add(self, kind, document):
        """Append a record with this document. A command gets the next number."""
        epoch, number = self.control.turn
        place = {"epoch": epoch, "number": number + 1} if kind == COMMAND else {}
        self.append(Record(0, 0, None, json.dumps(document | place).encode(), ((KIND, kind),)))

    def _fold(self, record):
        rows = self._refold.feed_input(record.key, record.value, record.headers)
        self.entries += [json.loads(row["entry"]) for row in rows]
