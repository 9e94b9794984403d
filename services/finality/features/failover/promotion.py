"""Makes the standby active once the active site's backing has lapsed."""

from __future__ import annotations

import time
from collections.abc import Callable
from math import inf

from finality.core import backing
from finality.core.alerts import FAILOVER_BLOCKED
from finality.core.errors import FinalityError
from finality.core.interfaces import ActiveSite
from finality.features.failover.keeper import Keeper
from finality.features.failover.standby_check import lag_obstacle
from finality.host.backing_watch import BackingWatch
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.site.audit.actor import acting_as
from finality.site.open_site import OpenSite
from finality.site.parties import suspension
from finality.site.takeover.preconditions import ObservedSite, TakeoverRequest, judge
from finality.site.takeover.query_sites import observe
from finality.site.takeover.run import order_failover

FENCED = "automatically, because its backing had lapsed"
_RETRY_S = 2.0
_PATIENCE_S = 6.0  # After a start of everything, the parties become free for both sites at the same moment.
_CLAIM_S = 2.0
_POLL_S = 0.02


class Promotion:
    """The standby's part of the automatic failover. It asks only its own site and the parties."""

    def __init__(self, site: str, voter: str, open_own: Callable[[], OpenSite], keeper: Keeper) -> None:
        self._site = site
        self._voter = voter
        self._open_own = open_own
        self._keeper = keeper
        self._retry_at_s = 0.0
        self._lapsed_at_s = inf
        self._suspended_by = ""

    def step(self, watch: BackingWatch, active: ActiveSite) -> None:
        """Take over from `active` if that is due and allowed, and otherwise say why not."""
        parties = backing.claimable(watch.sights.values(), self._site)
        if active.site == self._site or len(parties) < backing.MAJORITY:
            FAILURES.resolve(FAILOVER_BLOCKED, self._site)
            self._suspended_by = ""
            self._lapsed_at_s = inf
            return
        self._lapsed_at_s = min(self._lapsed_at_s, time.monotonic())
        if time.monotonic() < self._retry_at_s or self._is_suspended(watch, active):
            return
        try:
            obstacle = self._take_over(watch, active, backing.last_position(parties, active.epoch))
        except FinalityError as error:
            obstacle = str(error)
        self._retry_at_s = time.monotonic() + _RETRY_S
        if obstacle and time.monotonic() - self._lapsed_at_s >= _PATIENCE_S:
            text = (
                f"{active.site} has stopped working, and {self._site} does not take over, because {obstacle}. Repair "
                f"{active.site}, or run: finality site failover --to {self._site} --fenced 'its backing has lapsed'"
            )
            FAILURES.report(FAILOVER_BLOCKED, self._site, text)

    def _is_suspended(self, watch: BackingWatch, active: ActiveSite) -> bool:
        grants = [row.grant for row in watch.sights.values() if row.asked_s is not None]
        reason = suspension(grants, time.time_ns() // 10**6)
        if reason and not self._suspended_by:
            text = f"{active.site} is not backed, but the automatic failover is suspended, because {reason}"
            SERVICE_LOG.event("failover_suspended", text, "warning")
        self._suspended_by = reason
        return bool(reason)

    def _take_over(self, watch: BackingWatch, active: ActiveSite, position: backing.Position | None) -> str:
        """Write the epoch command, unless the active site renews its lease first. Return an obstacle, or ""."""
        site = self._open_own()
        if lagging := lag_obstacle(site, position):
            return lagging
        seen = {site.name: observe(site), active.site: ObservedSite(trouble="its backing has lapsed", leads=active)}
        move = judge(TakeoverRequest(planned=False, forced=True, to=site.name, fenced=FENCED), seen)
        if not move.is_ordered and self._claim(watch):
            with acting_as(f"voter {self._voter}"):
                order_failover(site, move, seen, FENCED)
            text = f"the backing of {active.site} has lapsed, so {site.name} takes over in epoch {move.target.epoch}"
            SERVICE_LOG.event("failover", text, "warning", epoch=move.target.epoch)
        return ""

    def _claim(self, watch: BackingWatch) -> bool:
        self._keeper.claim()
        watch.hurry()
        deadline_s = time.monotonic() + _CLAIM_S
        while sum(backing.is_claimed_by(row, self._site) for row in watch.sights.values()) < backing.MAJORITY:
            if time.monotonic() > deadline_s:
                return False
            time.sleep(_POLL_S)
        return True
