"""Determines which site is active, from the control topics of all sites.

The highest epoch in any control topic wins. The topics are read once at the start and followed afterwards, so a query
never waits, and sees a failover within a second. If a site is unreachable, what was last read from it still applies.
With automatic failover, the active site may act only while it is also backed.
"""

from __future__ import annotations

import threading
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from finality.clock import SystemClock
from finality.core.errors import FinalityError
from finality.core.interfaces import ActiveSite
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.log.genesis import Voters
from finality.core.names import Names
from finality.host.backing_watch import BackingWatch
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.remote_control_topics import KafkaOtherSites
from finality.kafka.send_command import read_control
from finality.kafka.setup.create_topics import read_genesis
from finality.settings import Context
from finality.site.parties import open_parties

_REMOTE_S = 3.0  # The timeout for each other site at the start.


class Epoch(NamedTuple):
    """The active site, and whether a forced failover made it active.

    `commands` and `voters` come from a control topic with that epoch. `began_ms` is the time of its command, in UTC.
    `is_restore` is true if a restore began the epoch, so that the site has succeeded itself.
    """

    active: ActiveSite
    is_forced: bool
    commands: Sequence[Numbered]
    voters: Sequence[Voters] = ()
    began_ms: int = 0
    is_restore: bool = False


class ActiveSiteCheck:
    """Reports which site is active, by following the control topics of all sites. It is thread-safe.

    The constructor raises `DependencyError` if the local site's Kafka is unreachable. `backing` is None without
    automatic failover.
    """

    def __init__(self, context: Context, site: str) -> None:
        self._site = site
        self._lock = threading.Lock()
        self._sites = list(context.sites)
        self._first: dict[str, ControlLog] = {}
        self._followed: KafkaOtherSites | None = None
        self.backing: BackingWatch | None = None
        if len(context.sites) == 1:
            return
        names = Names.of(context.namespace)
        clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
        self._first[site] = read_control(clusters[site], names)
        if context.failover.is_on:
            self.backing = BackingWatch(open_parties(context, read_genesis(clusters[site], names).genesis.nonce))
        for name, settings in clusters.items():
            if name != site:
                with suppress(FinalityError):
                    greet(settings, _REMOTE_S)
                    self._first[name] = read_control(settings, names)
        self._followed = KafkaOtherSites(clusters, names, SystemClock())

    def epoch(self) -> Epoch | None:
        """The newest epoch, or None if only one site is configured."""
        with self._lock:
            logs = [*self._first.values(), *(self._followed.logs() if self._followed is not None else ())]
            newest = max(filter(None, (log.leads for log in logs)), default=None)
            if newest is None:
                return None
            knowing = [log for log in logs if log.leads == newest]
            latest = max(knowing, key=lambda log: log.last)
            began_ms = min(log.ordered_at_ms for log in knowing)
            is_forced = any(log.is_forced for log in knowing)
            before = latest.homes.get(newest.epoch - 1)
            is_restore = before is not None and before.site == newest.site
            return Epoch(newest, is_forced, knowing[0].commands, latest.rules[-1], began_ms, is_restore)

    def last_command(self, site: str) -> tuple[int, int]:
        """The epoch and the number of the last command that is known to be in a site's control topic."""
        with self._lock:
            followed = dict(zip(self._sites, self._followed.logs(), strict=True)) if self._followed else {}
            return max((logs[site].last for logs in (self._first, followed) if site in logs), default=(1, 0))

    def name(self) -> str:
        """The name of the active site."""
        epoch = self.epoch()
        return self._site if epoch is None else epoch.active.site

    def is_here(self) -> bool:
        """Whether this process runs at the active site."""
        return self.name() == self._site

    def is_backed(self) -> bool:
        """Whether this site is backed, or needs no backing."""
        return self.backing is None or self.backing.is_backed(self._site)

    def may_act(self) -> bool:
        """Whether this process may notify, place jobs or start actions at this moment."""
        return self.is_here() and self.is_backed()

    def close(self) -> None:
        """Release the connections."""
        if self.backing is not None:
            self.backing.close()
        with self._lock:
            if self._followed is not None:
                self._followed.close()
            self._followed = None
