"""Calls `alerts.heartbeat_url`, so that an outside monitor can raise the alarm when the calls stop."""

from __future__ import annotations

from finality.features.alerts.http_post import receiver_route
from finality.options import AlertOptions
from finality.outbound.http_messages import Request, RequestFailed
from finality.outbound.request import send

__all__ = ["call_heartbeat"]

_TIMEOUT_S = 10.0


def call_heartbeat(options: AlertOptions) -> str:
    """Return why the call failed, or "". The URL is a secret, so the text never contains it."""
    try:
        response = send(Request("GET", options.heartbeat_url), receiver_route(options), _TIMEOUT_S, max_bytes=0)
    except RequestFailed as error:
        return str(error).replace(options.heartbeat_url, "***")
    return "" if response.is_success else f"HTTP {response.status}"
