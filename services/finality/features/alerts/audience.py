"""Predicts which receivers and destinations a series' next failure would reach, by the rules of the alert service."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import BUILT_IN
from finality.features.alerts.receiver_matching import mismatch
from finality.features.series.destinations import first_channel, receiver_for
from finality.features.series.profile import Routing
from finality.options import ReceiverOptions

_CAUSE = "VIOLATED"  # Both a failed run and one that never started have this cause.


def audience_of(
    receivers: Mapping[str, ReceiverOptions], routing: Routing, *, follows_routes: bool = True
) -> list[str]:
    """Return the receivers and the allowed destinations that a failed or missing run would be sent to.

    Silences and delivery errors are not considered, because they are temporary and are shown elsewhere.
    """
    tenant, contract, profile, labels, destinations, has_declined = routing
    name = contract.name if contract else BUILT_IN
    known = [one for one, options in receivers.items() if not options.has_only_destinations]
    route = _route(contract, labels, known) if follows_routes else set()
    matching = [
        one for one, options in receivers.items() if not mismatch(one, options, tenant, name, _CAUSE, route, profile)
    ]
    if not (matching or destinations or has_declined):
        return list(filter(None, [first_channel(receivers, tenant)[1]]))
    return sorted({*matching, *(one for one in destinations if receiver_for(receivers, tenant, one))})


def _route(contract: Contract | None, labels: Mapping[str, str], known: Iterable[str]) -> set[str]:
    """Return the receivers of the contract's matching route. As in `Alerting.routed`, unknown ones are ignored."""
    named = contract.alerts.receivers_for(labels) if contract and contract.alerts else None
    return set(named or ()).intersection(known)
