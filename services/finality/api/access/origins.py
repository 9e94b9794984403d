"""Determines a request's origin from browser headers, to protect against cross-site request forgery.

Browsers send `Sec-Fetch-Site`. Older browsers, and those on plain HTTP, send `Origin` with every request that could
change something. Programs send neither header, and never send a cookie unintentionally. Following a link is allowed,
because GET requests change nothing.

Source: W3C Fetch Metadata Request Headers; WHATWG Fetch, "Origin header".
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from ipaddress import ip_address
from urllib.parse import urlsplit

OTHER_USER = "finality-other-user"  # The server adds this header unless its owner has sent the request.
_PROXY_HEADERS = frozenset({"forwarded", "via", "x-real-ip", "x-client-ip", "true-client-ip", "cf-connecting-ip"})
_PROXY_PREFIXES = ("x-forwarded-", "x-original-", "x-envoy-")


def is_foreign(headers: Mapping[str, str]) -> bool:
    """Whether another site's page made a browser send this request. Header names are in lower case."""
    relation = headers.get("sec-fetch-site", "")
    origin = headers.get("origin", "")
    if relation in ("same-origin", "none"):
        return False
    if relation:
        return bool(origin) or headers.get("sec-fetch-mode") != "navigate"
    return bool(origin) and origin.partition("://")[2].lower() != headers.get("host", "").lower()


def is_direct(headers: Mapping[str, str]) -> bool:
    """Whether the request is addressed to this machine and shows no sign of a proxy.

    A proxy may add no header of its own, so the server adds `Via` when the connection reveals one
    (`connection_owner.py`).
    """
    if any(name in _PROXY_HEADERS or name.startswith(_PROXY_PREFIXES) for name in headers):
        return False
    origin = headers.get("origin", "")
    return is_loopback(headers.get("host", "")) and (not origin or is_loopback(origin.partition("://")[2]))


@lru_cache(16)
def is_loopback(host: str) -> bool:
    """Whether a `Host` header names this machine. A page that uses DNS rebinding sends its own host name instead."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
        return name == "localhost" or ip_address(name).is_loopback
    except ValueError:
        return False
