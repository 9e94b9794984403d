"""The role of a site, derived from the control topics and the certified logs. Nothing about it is stored."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from finality.core.errors import FinalityError, UsageError
from finality.core.interfaces import ActiveSite
from finality.core.log.accept_input import Home
from finality.host.active_site import Epoch
from finality.site.fork.query_sites import was_planned
from finality.site.fork.report import takeover_of
from finality.site.open_site import OpenSite, open_site
from finality.site.status import tips_of
from finality.site.takeover.failback import left_by


class Kind(StrEnum):
    """The roles that a site can have."""

    ACTIVE = "active"
    TAKING_OVER = "taking over"  # A control topic names this site, but not all partitions have reached that epoch.
    STANDBY = "standby"
    HANDING_OVER = "handing over"  # Another site was made active, but is not yet known to lead every partition.
    ARCHIVE = "archive"  # A forced failover forked this site's history. It needs new topics before it can follow.


class Role(NamedTuple):
    """A site's role in an epoch, such as active or standby.

    `generation` is that of the site's own topics. `copies` is the site to replicate from, if any. `reason` explains a
    transitional role, for the log.
    """

    kind: Kind
    generation: int
    epoch: int = 1
    copies: Home | None = None
    reason: str = ""

    @property
    def is_settled(self) -> bool:
        """Whether only a new epoch can change this role."""
        return self.kind in (Kind.ACTIVE, Kind.STANDBY)

    @property
    def is_named_active(self) -> bool:
        """Whether the newest epoch makes this site the active one, even if the failover is still in progress."""
        return self.kind in (Kind.ACTIVE, Kind.TAKING_OVER)


def role_of(site: OpenSite, epoch: Epoch | None) -> Role:
    """Return the role of a site in an epoch. `epoch` is None for a configuration with one site.

    Raises `DependencyError` only if the site's own Kafka is unreachable.
    """
    if epoch is None:
        return Role(Kind.ACTIVE, site.home.generation)
    role = _named(site, epoch) if epoch.active.site == site.name else _other(site, epoch)
    return role._replace(copies=None) if site.is_mirrored else role


def _named(site: OpenSite, epoch: Epoch) -> Role:
    """Return the role of the site that the epoch makes active.

    In a switchover, the copier must keep running, because it delivers the entry that hands the log over.
    """
    role = Role(Kind.ACTIVE, site.home.generation, epoch.active.epoch)
    if role.epoch == 1 or _has_reached(site, epoch.active):
        return role
    before = takeover_of(site.genesis_value, epoch.commands, role.epoch).sides.old
    return role._replace(kind=Kind.TAKING_OVER, copies=None if epoch.is_forced or before.site == site.name else before)


def _other(site: OpenSite, epoch: Epoch) -> Role:
    """Return the role of a site that is not the active one in this epoch.

    Its copier must not start before the new site has every record that this one wrote, or it would report the rest as
    lost.
    """
    active = epoch.active
    role = Role(Kind.STANDBY, site.home.generation, active.epoch, Home(active.site, active.generation))
    if active.epoch == 1:
        return role
    try:
        left = left_by(site.genesis_value, list(epoch.commands), site.name)
    except UsageError:  # This site has never been active.
        left = None
    if left is not None and left.sides.old.generation < role.generation:
        left = None  # A failback has replaced the topics in which it was active.
    archive = role._replace(kind=Kind.ARCHIVE, copies=None, reason=f"{active.site} took over in a forced failover")
    try:
        if left is not None and not was_planned(site.context, left):
            return archive
        if _has_reached(open_site(site.context, active.site, active.generation), active):
            return role
        reason = f"{active.site} is not active in every partition yet"
    except FinalityError as error:
        if left is not None and epoch.is_forced:
            return archive
        reason = str(error)
    return role._replace(kind=Kind.HANDING_OVER, copies=None, reason=reason)


def _has_reached(site: OpenSite, active: ActiveSite) -> bool:
    return all(tip.epoch >= active.epoch for tip in tips_of(site).values())
