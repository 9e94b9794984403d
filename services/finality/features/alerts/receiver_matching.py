"""Decides which receivers a notification is for."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import lru_cache

from finality.core.contracts.glob import Glob
from finality.features.series.profile import Profile
from finality.options import ReceiverOptions

_NOBODY = ("(nobody)",)  # No receiver can have this name.
_glob = lru_cache(1_000)(Glob)


def mismatch(
    name: str,
    receiver: ReceiverOptions,
    tenant: str,
    contract: str,
    cause: str,
    route: Collection[str],
    profile: Profile | None = None,
) -> str:
    """Return why a receiver does not get an alert with these attributes, or "" if it does.

    An empty route means all receivers. Without a profile, the owner and label filters are not checked; see `route_for`.
    """
    if receiver.has_only_destinations:
        return "it sends only to destinations, and this series has none; see 'finality series set --help'"
    if route and name not in route:
        return "the contract routes it to other receivers"
    if cause == "SYSTEM":
        has_filters = receiver.tenants or receiver.contracts or receiver.causes or receiver.owners or receiver.labels
        is_implied = not has_filters and receiver.kind not in ("webhook", "plugin")
        return "" if is_implied or cause in receiver.causes else f"its causes do not include {cause}"
    if receiver.tenants and tenant not in receiver.tenants:
        return f"its tenants do not include {tenant}"
    if receiver.contracts and not any(_glob(pattern).matches(contract) for pattern in receiver.contracts):
        return f"its contracts do not match {contract}"
    if (receiver.causes or cause == "APPROVAL") and cause not in receiver.causes:
        return f"its causes do not include {cause}"
    if profile is not None and not profile.matches(receiver.owners, receiver.labels):
        return "its owners or labels do not match the series"
    return ""


def route_for(receivers: Mapping[str, ReceiverOptions], route: tuple[str, ...], profile: Profile) -> tuple[str, ...]:
    """Remove from a route the receivers whose owner or label filters do not match, so each audience gets its
    own alert.
    """
    others = {name for name, one in receivers.items() if not profile.matches(one.owners, one.labels)}
    return (tuple(sorted(set(route or receivers) - others)) or _NOBODY) if others else route
