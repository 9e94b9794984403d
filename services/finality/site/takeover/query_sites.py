"""Queries the state of each site before a takeover. An unreachable or empty site is reported, and is not an error."""

from __future__ import annotations

from math import inf
from time import time

from finality.clock import SystemClock
from finality.core.errors import DependencyError, FinalityError
from finality.core.interfaces import ActiveSite
from finality.core.log.control_topic import ControlLog
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import read_to_end
from finality.settings import Context
from finality.site.changes.process_reports import processes_of, running_voters
from finality.site.open_site import OpenSite, open_site
from finality.site.replication_lag import lag_of
from finality.site.status import known_fold, rows_of, tips_of
from finality.site.takeover.preconditions import ObservedSite

# A site that rejects the credentials is not lost, because it may well be running.
_LOST = (DependencyError, TopicAbsent)


class Sites:
    """Opens all configured sites, and keeps the errors of the unreachable ones in `troubles`.

    `timeout_s` is the timeout for each site. A silent site delays a failover by that long, with no site active. One
    that refuses connections does not.
    """

    def __init__(self, context: Context, timeout_s: float = 8.0) -> None:
        self._timeout_s = timeout_s
        self.opened: dict[str, OpenSite] = {}
        self.troubles: dict[str, str] = {}
        for name in context.sites:
            self.open(context, name)

    def open(self, context: Context, name: str) -> OpenSite | None:
        """Return a site, and try to open it again if that failed before. Returns None while it is unreachable."""
        if name not in self.opened:
            try:
                greet(KafkaSettings.of(context.site(name).kafka), self._timeout_s, is_urgent=True)
                self.opened[name] = open_site(context, name, timeout_s=self._timeout_s)
                self.troubles.pop(name, None)
            except _LOST as error:
                self.troubles[name] = str(error)
        return self.opened.get(name)


def ask(context: Context, sites: Sites) -> dict[str, ObservedSite]:
    """Return the state of each site, as `judge` needs it."""
    found = {name: ObservedSite(trouble=text) for name, text in sites.troubles.items()}
    found |= zip(sites.opened, map_concurrently(observe, sites.opened.values()), strict=True)
    leads = max((row.leads for row in found.values() if row.leads is not None), default=None)
    first = sites.opened.get(leads.site) if leads is not None else None
    for name, site in sites.opened.items():
        if site is not first:
            found[name] = found[name]._replace(lag=None if first is None or found[name].trouble else _lag(first, site))
    return {name: found[name] for name in context.sites}


def observe(site: OpenSite) -> ObservedSite:
    """Return the state of one site, without its replication lag."""
    try:
        return _seen(site)
    except _LOST as error:
        return ObservedSite(trouble=str(error))


def _seen(site: OpenSite) -> ObservedSite:
    control = ControlLog()
    written = {}
    for record in read_to_end(site.kafka, site.names.control, 0):
        control.read(record)
        written[record.offset] = record.timestamp
    age_s = time() - written[control.order.offset] / 1000 if control.order is not None else 0.0
    tips = tips_of(site).values()
    last = min(tips, key=lambda tip: tip.epoch)
    rule = last.voters_of(site.name)
    leads = control.leads
    has_missed_takeover = last.epoch > control.last[0] and last.active.site != site.name
    if has_missed_takeover:
        leads = ActiveSite(last.epoch, *last.active)
        age_s = inf
    earlier = sorted(control.homes)[-2:-1]
    seen = ObservedSite(
        leads=leads,
        before=control.homes[earlier[0]].site if earlier else "",
        before_generation=control.homes[earlier[0]].generation if earlier else 0,
        is_member=rule is not None,
        age_s=max(age_s, 0.0),
        is_forced=control.is_forced,
        epoch=min(tip.epoch for tip in tips),
        fold=min(tip.fold for tip in tips),
        generation=site.names.generation,
        is_mirrored=site.is_mirrored,
        has_missed_takeover=has_missed_takeover,
    )
    if rule is None:
        return seen
    troubles: list[str] = []
    # A voter of the active site may have been stopped a moment ago, so it must prove that it still runs.
    is_standby = leads is not None and leads.site != site.name
    views, lives = rows_of(site, rule.voters, troubles, trusts_recent=is_standby)
    if not views:
        return seen._replace(
            trouble=troubles[0] if troubles else f"the vote store (Redis) of {site.name} does not respond"
        )
    if len(lives) < rule.quorum:
        now_ms = SystemClock().wall_ns() // 10**6
        running = running_voters(processes_of(site, now_ms), now_ms)
        seen = seen._replace(catching_up=tuple(name for name in rule.voters if name in running - lives))
    boots = {name: [view.rows[name].boot for view in views.values() if name in view.rows] for name in lives}
    return seen._replace(
        quorum=rule.quorum, voters={name: min(map(known_fold, rows), default=0) for name, rows in boots.items()}
    )


def _lag(first: OpenSite, site: OpenSite) -> tuple[int, float] | None:
    """Return the largest replication lag of any partition, in records and seconds, or None if it is unknown."""
    try:
        rows = lag_of(first, site)
    except FinalityError:
        return None
    if any(row["records"] is None or (not row["place"] and row["records"]) for row in rows):
        return None
    return max(row["records"] for row in rows), max(row["age_ms"] for row in rows) / 1000
