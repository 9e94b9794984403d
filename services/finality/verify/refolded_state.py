"""Lets a replica use the refold, which alone knows the rules from before a site's switch to fold version 7."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import cast

import msgspec

from finality.core.contracts.contract import compile_contract
from finality.core.jobs.accelerated.state import state_class
from finality.core.jobs.finished_jobs import FinishedJobs
from finality.core.jobs.serialize_state_items import import_header, import_item
from finality.core.jobs.state import State
from finality.core.jobs.storage import Storage
from finality.core.log.genesis import Genesis
from finality.core.quorum.earlier_fold import EarlierState
from finality.core.records import Headers
from finality.verify.disk_space import space_in
from finality.verify.refold.convert_jobs import CONVERTING_VERSION
from finality.verify.refold.restore_snapshot import restored
from finality.verify.refold.state_machine import Folding


class RefoldedState(EarlierState):
    """The refold's state, seen as a `State`. It uses only the scratch space of `storage` until it is converted."""

    def __init__(self, genesis: Genesis, storage: Storage | None = None, folding: Folding | None = None) -> None:
        super().__init__(genesis)
        self._genesis = genesis
        self._later_storage = storage or Storage()
        self._folding = folding or Folding(msgspec.to_builtins(genesis), space_in(self._later_storage))
        self.tombstones = cast(FinishedJobs, self._folding.finished.stored)
        self._follow()

    @classmethod
    def restore(
        cls,
        genesis: Genesis,
        items: Iterable[bytes],
        index: int,
        *,
        is_ordered: bool = False,
        storage: Storage | None = None,
    ) -> State:
        """See `State`."""
        space = space_in(storage or Storage())
        return cls(genesis, storage, restored(msgspec.to_builtins(genesis), items, index, space))

    def fold(self, position: int, kind: bytes, value: bytes, headers: Headers) -> list[bytes]:
        """See `EarlierState`."""
        digested = self._folding.digested
        entries = self._folding.fold(position, kind, value, list(headers))
        self._follow()
        if self._folding.digested is not digested:
            self._follow_digest()
        return entries

    def converted(self) -> State:
        """See `EarlierState`."""
        folding = self._folding
        if folding.fold_version < 3:
            folding.ageing.begin()
        if folding.fold_version < CONVERTING_VERSION:
            folding.convert_jobs()
        self._later_storage.discard()
        return state_class(self._genesis).restore(
            self._genesis, folding.items(), folding.index, storage=self._later_storage
        )

    def digest(self) -> tuple[str, int]:
        """See `State`."""
        found = self._folding.digest()
        self._follow_digest()
        return found

    def count_open_jobs(self) -> int:
        """See `State`."""
        return len(self._folding.open_jobs)

    def at_digest(self, key: str) -> bytes | None:
        """See `State`."""
        return self._folding.digested.get(key) or self._folding.finished.stored_item(key.removeprefix("j/"))

    def keys(self) -> Iterator[str]:
        """Yield the keys of the items at the last digest, except the header."""
        yield from [key for key in self._folding.digested if key != "h"]
        yield from ("j/" + key for key in self.tombstones)

    def items(self) -> Iterator[bytes]:
        """See `State`."""
        return self._folding.items()

    def _follow(self) -> None:
        folding = self._folding
        self.index = folding.index
        import_header(self, [folding.position, folding.log_time, *folding.control.header(), []])
        import_item(self, "g", folding.silence.row() or [[], 0, 0])
        versions = folding.control.versions  # Versions are only ever added.
        for name in islice(reversed(versions), len(versions) - len(self.contracts)):
            self.contracts[name] = compile_contract(versions[name].bytes)

    def _follow_digest(self) -> None:
        folding = self._folding
        self.header = folding.digested["h"]
        import_item(self, "t", folding.ageing.row())
        if self.changed is not None:
            self.changed |= {key: (self.position, item) for key, item in folding.changes.items() if key != "h"}
