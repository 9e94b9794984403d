"""Lets a partition lose its input since a saved state, and continue from the certified entries."""

from __future__ import annotations

import json
from typing import Any

from finality.core.jobs.fold import Fold
from finality.core.jobs.state import State
from finality.core.log.accept_blocks import LogTip
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.log.genesis import Genesis, encode_genesis
from finality.core.log.read_entries import CertifiedEntry
from finality.core.quorum.replica import AcceptedBlock
from finality.core.quorum.resume_after_input_loss import start_after_loss
from finality.verify.refold.restore_snapshot import restored
from finality.verify.refold.state_machine import Folding
from support.histories.long_partition import LongPartition


class LosingPartition(LongPartition):
    """After a loss, the second implementation continues from the rebuilt state, as `finality verify` does."""

    def __init__(self, *arguments: Any, **parameters: Any) -> None:
        self._control = ControlLog()
        super().__init__(*arguments, **parameters)
        self.save()

    def start_with(self, genesis: Genesis) -> None:
        """Forget everything, and begin with the genesis record of another history."""
        self.genesis = genesis
        self.fold = Fold(genesis)
        self.second = Folding(json.loads(encode_genesis(genesis)))
        self.position = 1
        self.save()

    def record(self, kind: bytes, value: bytes, headers: Any = ()) -> list[dict[str, Any]]:
        """Fold a record, and keep a command that has taken effect in the control topic."""
        entries = super().record(kind, value, headers)
        places = [(entry["epoch"], entry["number"]) for entry in entries if entry["kind"] == "control"]
        self._control.commands += [Numbered(place, value, 0) for place in places]
        return entries

    def save(self) -> None:
        """Save the state from which `lose_input` starts."""
        self._saved = State.restore(self.genesis, list(self.state.items()), self.state.index)
        self._saved_entries = len(self.entries)

    def lose_input(self) -> None:
        """Replace the state by the one that follows from the saved state and the entries since."""
        real = self.state
        entries = [
            CertifiedEntry(index, real.position, 0, json.dumps(entry).encode(), b"", b"", 0, 1, 1, ())
            for index, entry in enumerate(self.entries[self._saved_entries :], self._saved.index + 1)
        ]
        tip = LogTip(b"", real.sites, real.active, fold=real.fold_version, index=real.index, position=real.position)
        block = AcceptedBlock(0, tip, tip, 0, 1)
        state = start_after_loss(self.genesis, self._saved, entries, block, self._control, {}).state
        self.fold = Fold(self.genesis, state)
        self.second = restored(json.loads(encode_genesis(self.genesis)), state.items(), state.index)
