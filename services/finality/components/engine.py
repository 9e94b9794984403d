"""Factories for the components that read and write the logs."""

from __future__ import annotations

from functools import partial

from finality.clock import SystemClock
from finality.components.launch import Launch
from finality.core.partition_slots import slot_of
from finality.runtime.build import copier_of, ingest_of, learner_of, reconciler_of, require_copy
from finality.runtime.build_projector import projector_of
from finality.runtime.collector_lag import CollectorWatch
from finality.runtime.run_loop import CombinedLoop, Loop
from finality.runtime.snapshot_keeper import SnapshotKeeper
from finality.site.open_site import OpenSite, open_site
from finality.workers.reconciler import ReconcilerInterfaces


def _own(launch: Launch) -> OpenSite:
    return open_site(launch.shared.context, launch.shared.site)


def ingest(launch: Launch) -> Loop:
    """Build the ingest service, which reads the source topics of its own site or of `launch.origin`."""
    site = _own(launch)
    origin = None if launch.origin in ("", site.name) else open_site(site.context, launch.origin)
    stays = launch.supervised and len(site.context.sites) > 1
    if stays and origin is None:
        require_copy(site, list(range(site.genesis.partitions)))
    loop = ingest_of(
        site, launch.topics, traces=launch.traces, origin=origin, stands_by=bool(launch.origin), stays=stays
    )
    if not site.context.topics.allow or launch.topics:
        return loop
    from finality.features.topics.service import WithExistingTopics

    return WithExistingTopics(loop, site, origin.name if origin else "")


def voter(launch: Launch) -> Loop:
    """Build the reconciler. The same loop runs as the standby while another site is active."""
    site = _own(launch)
    adapt = partial(_with_watches, site, launch)
    keeper = SnapshotKeeper(site, launch.state_dir)
    return reconciler_of(
        site, launch.replica, launch.slot, keeper, adapt=adapt, traces=launch.traces, state_dir=launch.state_dir
    )


def _with_watches(site: OpenSite, launch: Launch, ports: ReconcilerInterfaces) -> ReconcilerInterfaces:
    if site.context.failover.is_on:
        from finality.features.failover.write_probe import InputEnds

        launch.shared.singleton(InputEnds).follow(ports.input, slot_of(launch.slot, site.genesis.partitions))
        ports = ports._replace(is_backed=launch.shared.active_site().is_backed)
    if site.genesis.parameters.log_time == "events":
        return ports
    # A reload can add or remove a collector without rebuilding the voter.
    collectors = CollectorWatch(site, lambda: launch.shared.context, SystemClock())
    on_close = (*ports.on_close, collectors.close)
    ports = ports._replace(collectors=collectors.behind, polled=collectors.polled, on_close=on_close)
    if not site.context.topics.allow:
        return ports
    from finality.features.topics.lag import LagInExistingTopics

    lag = LagInExistingTopics(site)
    return ports._replace(tenant_lag=lag, on_close=(*ports.on_close, lag.close))


def learner(launch: Launch) -> Loop:
    """Build a learner: a replica that computes entries but has no vote."""
    return learner_of(_own(launch), launch.replica, launch.slot)


def projector(launch: Launch) -> Loop:
    """Build the projector. Under `finality serve`, it waits for the copier, which decides where an empty site's log
    starts.
    """
    site = _own(launch)
    partitions = slot_of(launch.slot, site.genesis.partitions)
    if launch.supervised and not site.is_mirrored:
        require_copy(site, partitions)
    loop = projector_of(site, launch.slot)
    if not site.context.outputs.sync_groups:
        return loop
    from finality.features.group_sync.service import GroupSync

    return CombinedLoop(loop, GroupSync(site, partitions))


def copier(launch: Launch) -> Loop:
    """Build the copier, which replicates from `launch.origin` to its own site."""
    site = _own(launch)
    return copier_of(open_site(site.context, launch.origin or "primary"), site, launch.slot)
