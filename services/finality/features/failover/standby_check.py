"""Finds out, at the active site, whether another site could take over."""

from __future__ import annotations

import time

from finality.core.backing import Position
from finality.core.errors import FinalityError, UsageError
from finality.core.log.control_topic import ControlLog
from finality.core.plurals import counted
from finality.features.failover.obstacles import excess_lag, lag_s
from finality.kafka.client.concurrent_calls import map_concurrently
from finality.kafka.client.read_to_end import end_offsets, last_records
from finality.settings.process_checks import seconds
from finality.site.changes.process_reports import processes_of, running_voters
from finality.site.open_site import OpenSite, open_site
from finality.site.takeover.failback import left_by


def lag_obstacle(standby: OpenSite, position: Position | None) -> str:
    """Return why a standby is too far behind a position of the active site, or "". Raises `DependencyError`."""
    behind_s = None
    if position is not None:
        partitions = range(standby.genesis.partitions)
        topic = standby.names.topic("input")
        found = map_concurrently(lambda partition: last_records(standby.kafka, topic, partition, 1), partitions)
        behind_s = lag_s({partition: next(iter(rows), None) for partition, rows in enumerate(found)}, position)
    return excess_lag(behind_s, seconds(standby.context.failover.max_lag))


def replaced_in(site: OpenSite, control: ControlLog) -> int:
    """Return the epoch of the failover that ended the history in a site's current topics, or 0."""
    try:
        left = left_by(site.genesis_value, control.commands, site.name)
    except UsageError:  # The site has never been active.
        return 0
    return left.epoch if left.epoch in control.forced and left.sides.old == site.home else 0


def standby_problem(active: OpenSite, control: ControlLog, name: str) -> str:
    """Return why the site `name` could not take over, with what to do, or "". Raises if `active` cannot be read."""
    rule = next((row for row in control.rules[-1] if row.site == name), None)
    if rule is None:
        return f"it is not part of the installation; run 'finality site add {name}', or delete it from the settings"
    now_ms = time.time_ns() // 10**6
    position = Position(now_ms, end_offsets(active.kafka, active.names.topic("input")))
    try:
        standby = open_site(active.context, name)
        lagging = lag_obstacle(standby, position)
    except FinalityError as error:
        return f"its Kafka cannot be read: {error}"
    if lagging and replaced_in(standby, control):
        if active.context.failover.is_on:
            return "it has not rejoined since the failover; start its services, and see 'finality site status'"
        return f"it is an archive since the failover; run 'finality site failback --prepare --to {name}'"
    if lagging:
        return f"{lagging}; check its copier, and see 'finality site lag'"
    running = running_voters(processes_of(standby, now_ms), now_ms).intersection(rule.voters)
    if len(running) < rule.quorum:
        return f"it has {counted(len(running), 'running voter')} and needs {rule.quorum}; start them"
    return ""
