"""Polls the three parties of the automatic failover, so that a process always knows which site is backed.

Each party has its own thread, because a connection or a name lookup can block for longer than the lease lasts.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from functools import partial

from finality.core.backing import LEASE_S, Grant, Sight, has_lapsed, is_backed
from finality.core.errors import FinalityError
from finality.redis.grant_store import GrantStore

_POLL_S = 0.5
_TRIES = 3  # The site's other voters write to the same parties.

Writer = Callable[[str, Mapping[str, Sight]], Grant | None]


class BackingWatch:
    """What this process knows about the parties. Any thread may use it, and no method blocks.

    In a voter's process, `writer` returns the grant to write to a party, given the sights of all. `troubles` has the
    last error of each party that fails.
    """

    def __init__(self, stores: Mapping[str, GrantStore]) -> None:
        self.writer: Writer | None = None
        self.sights = dict.fromkeys(stores, Sight())
        self.troubles = dict.fromkeys(stores, "")
        self._began_s = time.monotonic()
        self._is_closed = False
        self._wakes = {party: threading.Event() for party in stores}
        for party, store in stores.items():
            threading.Thread(target=self._run, args=(party, store), name=f"backing {party}", daemon=True).start()

    def is_backed(self, site: str) -> bool:
        """Whether a site is certainly backed at this moment."""
        return site in self.sights and is_backed(self.sights, site, time.monotonic())

    def has_lapsed(self, site: str, is_own: bool) -> bool:
        """Whether a site's backing has lapsed. For its own processes, that is when they can no longer confirm it."""
        if not is_own:
            return site in self.sights and has_lapsed(self.sights, site)
        now_s = time.monotonic()
        is_changing = any(now_s < row.trusted_until_s and row.grant.holder != site for row in self.sights.values())
        return not (self.is_backed(site) or is_changing or now_s - self._began_s < LEASE_S)

    def hurry(self) -> None:
        """Ask every party now."""
        for wake in self._wakes.values():
            wake.set()

    def close(self) -> None:
        """End the threads, which then close their connections. Does not wait."""
        self._is_closed = True
        self.hurry()

    def _run(self, party: str, store: GrantStore) -> None:
        while not self._is_closed:
            self._wakes[party].clear()
            try:
                self._step(party, store)
                self.troubles[party] = ""
            except FinalityError as error:
                self.sights[party] = self.sights[party].failed()
                self.troubles[party] = str(error)
            self._wakes[party].wait(_POLL_S)
        store.close()

    def _step(self, party: str, store: GrantStore) -> None:
        writer = self.writer
        if writer is None:
            self._ask(party, store.read)
            return
        grant = self._ask(party, partial(store.write, None))
        for _ in range(_TRIES):
            wanted = writer(party, dict(self.sights))
            if wanted is None or wanted == grant:
                return
            grant = self._ask(party, partial(store.write, wanted))
            if grant == wanted:
                return

    def _ask(self, party: str, request: Callable[[], Grant]) -> Grant:
        sent_s = time.monotonic()
        grant = request()
        self.sights[party] = self.sights[party].answered(grant, sent_s, time.monotonic())
        return grant
