"""Renews the site's lease on behalf of one voter, for as long as that voter can write to Kafka."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from math import inf

from msgspec.structs import replace

from finality.core import backing
from finality.core.backing import Applicant, Grant, Position, Sight
from finality.core.interfaces import ActiveSite
from finality.host.active_site import Epoch
from finality.redis.grant_store import new_token
from finality.settings import Context
from finality.settings.process_checks import seconds

# A running voter gives its Kafka and Redis this long to answer, because an overload or a restart must not replace it.
_PATIENCE_S = 20.0
_CLAIM_S = 2.0


class Keeper:
    """Decides what one voter's process writes to the parties. Several threads use it, and no method blocks.

    `log` is the active site according to every partition of this site's certified log. It differs from the newest epoch
    during a switchover. `is_stopping` returns whether the process is stopping in an orderly way.
    """

    def __init__(self, context: Context, site: str, voter: str, is_stopping: Callable[[], bool]) -> None:
        self.log: ActiveSite | None = None
        self._site = site
        self._voter = voter
        self._is_stopping = is_stopping
        self._stop_grace_ms = int(seconds(context.failover.stop_grace) * 1000)
        self._has_spare_redis = len(context.site(site).redis.all) > 1
        self._applicant: Applicant | None = None
        self._newest_epoch = 0
        self._position = Position(0)
        self._written_at_s = -inf
        self._redis_at_s = -inf
        self._claim_until_s = -inf

    def observe(self, epoch: Epoch, has_written: bool, ends: dict[int, int]) -> bool:
        """Take note of the newest epoch, and of the voter's health. Return whether it now asks for something else.

        `has_written` is whether Kafka has just acknowledged a probe, and `ends` has the input's end offsets. A growing
        partition counts too, so that the loss of the probe's broker causes no failover.
        """
        known = self._position.ends
        if has_written or any(end > known.get(partition, end) for partition, end in ends.items()):
            self._written_at_s = time.monotonic()
            self._position = Position(time.time_ns() // 10**6, ends)
        self._newest_epoch = epoch.active.epoch
        before = self._applicant
        self._applicant = self._applicant_in(epoch)
        return self._applicant != before

    def claim(self) -> None:
        """Take the parties that are free, as a standby that is about to take over."""
        self._claim_until_s = time.monotonic() + _CLAIM_S

    def write(self, party: str, sights: Mapping[str, Sight]) -> Grant | None:
        """Return the grant to write to a party, or None. This is the `Writer` of the process."""
        now_s = time.monotonic()
        now_ms = time.time_ns() // 10**6
        sight = sights[party]
        grant = sight.grant
        me = self._applicant
        is_superseded = grant.alone_in < self._newest_epoch or backing.has_majority(sights.values(), self._site, now_s)
        if party == self._site and grant.alone_in and is_superseded:
            return replace(grant, alone_in=0)
        if me is None:
            return backing.claim(sight, self._site, new_token()) if now_s < self._claim_until_s else None
        if self._is_stopping():
            return backing.orderly_stop(grant, self._site, self._voter, now_ms + self._stop_grace_ms)
        if self._has_spare_redis or sights[self._site].asked_s is not None:
            self._redis_at_s = now_s
        if now_s - min(self._written_at_s, self._redis_at_s) >= _PATIENCE_S:
            return None
        return backing.renewal(sight, sights.values(), me, self._position, new_token())

    def _applicant_in(self, epoch: Epoch) -> Applicant | None:
        """Return what the voter asks for. In a switchover, the old site needs its lease to certify the handover."""
        rule = next((row for row in epoch.voters if row.site == self._site), None)
        log = self.log
        if rule is None or self._voter not in rule.voters:
            return None
        is_switchover = epoch.active.epoch > 1 and not (epoch.is_forced or epoch.is_restore)
        if epoch.active.site == self._site:
            succeeds = is_switchover and log == epoch.active
            return Applicant(self._site, epoch.active.epoch, self._voter, rule.quorum, succeeds)
        if is_switchover and log is not None and (log.site, log.epoch + 1) == (self._site, epoch.active.epoch):
            return Applicant(self._site, log.epoch, self._voter, rule.quorum)
        return None
