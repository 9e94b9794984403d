"""The record of one placement, and the placer's status, as they are stored and as the API returns them."""

from __future__ import annotations

from typing import Literal

import msgspec

from finality.clock import rfc3339
from finality.core.note_collections import Collection, after_days
from finality.core.notes import Notes
from finality.features.placement.nodes import Ability, NodeClass

__all__ = [
    "DELIVERED",
    "STATUS",
    "Delivered",
    "FilteredNodes",
    "NodeScore",
    "Placement",
    "PlacerStatus",
    "Rebalancing",
    "TenantQuota",
    "ZoneUse",
    "iso_time",
    "status_in",
]


class FilteredNodes(msgspec.Struct, frozen=True):
    """The nodes that were filtered out for one reason. The list has the first 20 of them."""

    reason: str
    count: int
    nodes: list[str]


class NodeScore(msgspec.Struct, frozen=True):
    """A node's total from 0 to 100, and its parts from 0 to 1. Health is null without a recent agent report, and
    topology is null unless a policy prefers a label."""

    node: str
    total: float
    outcomes: float
    health: float | None
    free: float
    topology: float | None


class Placement(msgspec.Struct, frozen=True, kw_only=True):
    """One decision. The scores are those of the five best nodes and the chosen one. CPU is in cores. bind_ms is the
    time from the decision until the Pod was bound or the claim was stored. In advise-only mode, node is the advice
    and bound_to is the scheduler's choice."""

    at: str
    tenant: str
    id: str
    name: str
    job: str
    series: str
    cpu: float
    memory_bytes: int
    result: Literal["bound", "granted", "rejected", "advised"]
    cluster: str
    node: str
    bound_to: str = ""
    candidates: int
    policies: list[str]
    filtered: list[FilteredNodes]
    scores: list[NodeScore]
    remarks: list[str]
    bind_ms: float | None


class TenantQuota(msgspec.Struct, frozen=True):
    """A tenant's quota, use and waiting requests, in cores. share is its part of the shared capacity."""

    tenant: str
    sla: Literal["gold", "silver", "bronze"]
    risk: float
    weight: float
    share: float
    quota: float
    used: float
    waiting: float


class ZoneUse(msgspec.Struct, frozen=True):
    """The cores that a zone can commit, and those that are committed."""

    cluster: str
    zone: str
    capacity: float
    used: float


class Rebalancing(msgspec.Struct, frozen=True):
    """Cores of quota that moved from one tenant to another."""

    at: str
    giver: str
    taker: str
    cores: float
    cause: str


class PlacerStatus(msgspec.Struct, frozen=True, kw_only=True):
    """What the placer last reported. trouble says why it cannot grant some or all claims, and is empty if it can."""

    site: str
    at: str
    advise: bool
    trouble: str
    fragmentation: float
    quotas: list[TenantQuota]
    zones: list[ZoneUse]
    rebalancings: list[Rebalancing]
    classes: dict[str, NodeClass]


class Delivered(msgspec.Struct, frozen=True):
    """What each class of node has delivered for a tenant's most recent series, by series and class."""

    series: dict[str, dict[str, Ability]]


STATUS = Collection("placer", PlacerStatus, key="SITE", about="The placer's status and quotas", expiry=after_days(7))
DELIVERED = Collection(
    "placer-delivered",
    Delivered,
    key="TENANT",
    about="How each class of node has performed for a tenant",
    expiry=after_days(7),
)


def iso_time(seconds: float) -> str:
    """Format Unix seconds as ISO 8601, to the millisecond."""
    return rfc3339(round(seconds * 10**6) * 1000, "milliseconds")


def status_in(notes: Notes, now: int) -> PlacerStatus | None:
    """The newest status of any site's placer."""
    return max(STATUS.all(notes, now).values(), key=lambda status: status.at, default=None)
