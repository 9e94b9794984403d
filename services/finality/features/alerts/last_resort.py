"""Decides where a miss or a system alert goes if no receiver and no destination is set for it."""

from __future__ import annotations

from collections.abc import Mapping

from finality.core.heartbeat_probe import SYSTEM_TENANT
from finality.features.alerts.receiver_matching import mismatch
from finality.features.series.destinations import first_channel
from finality.options import ReceiverOptions

_Receivers = Mapping[str, ReceiverOptions]
_ADVICE = "add a table [alerts.receivers.NAME] to the configuration"


def system_recipients(receivers: _Receivers) -> dict[str, str]:
    """Return the receivers of system alerts, each with the channel to use, or with "" for its own recipients.

    These alerts can name any tenant's jobs, so a team's channel gets them only if its tenant is `default` or the only
    one that has channels.
    """
    found = [name for name, row in receivers.items() if not mismatch(name, row, SYSTEM_TENANT, "", "SYSTEM", ())]
    found = found or [name for name, row in receivers.items() if _takes_everything(row)]
    if found:
        return dict.fromkeys(found, "")
    tenants = {tenant for row in receivers.values() for tenant in row.allow}
    tenant = tenants.pop() if len(tenants) == 1 else "default"
    name, channel = first_channel(receivers, tenant)
    return {name: channel} if channel else {}


def who_is_not_told(receivers: _Receivers) -> str:
    """Return a warning if a miss or a system alert has no last resort, or else ""."""
    if not receivers:
        return f"nobody would be told of a failed job or of Finality's own failure; {_ADVICE}"
    has_channel = any(first_channel(receivers, tenant)[1] for row in receivers.values() for tenant in row.allow)
    has_receiver = any(_takes_every_miss(row) for row in receivers.values())
    lacking = ["a failed job that matches no receiver and has no destination"] * (not has_channel and not has_receiver)
    lacking += ["Finality's own failure"] * (not system_recipients(receivers))
    return f"nobody would be told of {', or of '.join(lacking)}; {_ADVICE}, without filters" if lacking else ""


def _takes_everything(row: ReceiverOptions) -> bool:
    return _takes_every_miss(row) and not row.causes


def _takes_every_miss(row: ReceiverOptions) -> bool:
    has_filter = row.tenants or row.contracts or row.owners or row.labels or row.has_only_destinations
    return not has_filter and (not row.causes or {"VIOLATED", "EXPIRED", "UNPROVEN"} <= set(row.causes))
