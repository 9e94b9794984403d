"""Decides when the next takeover of a series may start, and makes the site that a failover replaced a standby again.

| the last takeover | the next one starts |
| --- | --- |
| a switchover | at once if it is a failover, even before the old site has handed its log over |
| a switchover | once the new site is active and replication to the old one has started, if it is a switchover |
| a failover | once the stranded events are recovered, and the old site has started to copy into new topics |
"""

from __future__ import annotations

from finality.lab.simulation.operator import control_of, record_epoch
from finality.lab.simulation.places import Takeover
from finality.lab.simulation.reread_sources import has_recovered
from finality.lab.simulation.simulated_site import SimulatedSite


def prepare_takeover(site: SimulatedSite, kind: str, has_commands: bool) -> bool:
    """Take the next step towards a takeover, and return whether it may start now.

    `has_commands` is whether every partition of the active site has processed the commands of its epoch.
    """
    if site.takeovers:
        last = site.takeovers[-1]
        is_complete = has_commands and control_of(last.new.cluster).last[0] == last.epoch and site.has_led(last.new)
        if last.is_forced and site.other is last.old:
            _bring_back(site, last, is_complete)
            return False
        if kind == "planned" and not is_complete:
            return False
    return all(tip.fold >= 2 and tip.index for tip in site.tips(site.other))


def _bring_back(site: SimulatedSite, last: Takeover, is_complete: bool) -> None:
    """Restore the links, and give the old site new topics once the new site has everything that it left."""
    for name, process in site.processes.items():
        process.far.cut_until = 0
        if name[0] in "bc":
            process.kafka.cut_until = 0
    site.group.expire_dead()
    if is_complete and has_recovered(last.old, last.new):
        record_epoch(last.old.cluster, last)
        site.renew_topics(last.old)
