"""Logs in with OpenID Connect's client credentials, using one token for all clients of this process.

librdkafka's own implementation fetches a token for each client. It remains in use with any option that this module
does not know, such as a client assertion.

Source: RFC 6749, section 4.4, and librdkafka's `rdkafka_sasl_oauthbearer_oidc.c`, whose request this repeats.
"""

from __future__ import annotations

import base64
import os
import re
import time
from collections.abc import Mapping
from functools import partial
from typing import Any
from urllib.parse import urlencode, urlsplit

import msgspec

from finality.core.errors import AccessDenied, DependencyError
from finality.kafka.client.logins import login_key
from finality.kafka.client.shared_token import Token, shared_token
from finality.outbound.http_messages import InvalidRequest, Request, RequestFailed
from finality.outbound.proxy_and_tls import ENVIRONMENT, Route
from finality.outbound.request import send

_PREFIX = "sasl.oauthbearer."
_CA = "https.ca.location"
_REQUIRED = {"method", "client.id", "client.secret", "token.endpoint.url"}
_OPTIONAL = {"scope", "extensions"}
_EXTENSION = re.compile(r"(?!auth=)[A-Za-z]+=[!-~]*")
_TIMEOUT_S = 20.0
_MAX_BYTES = 1_000_000


class _Answer(msgspec.Struct):
    access_token: str = ""
    expires_in: float | str = 0
    error: str = ""
    error_description: str = ""


class _Claims(msgspec.Struct):
    exp: float


def with_oidc_login(options: Mapping[str, str]) -> dict[str, Any]:
    """Return the client options with OIDC replaced by a shared token callback, or unchanged if that is unsupported."""
    own = {name.removeprefix(_PREFIX): value for name, value in options.items() if name.startswith(_PREFIX)}
    pairs = [pair for pair in own.get("extensions", "").split(",") if pair]
    if not (_is_supported(options, own) and all(map(_EXTENSION.fullmatch, pairs))):
        return dict(options)
    route = Route(ENVIRONMENT, options.get(_CA, ""), system_cas=_CA not in options)
    origin = f"the token endpoint at {urlsplit(own['token.endpoint.url']).hostname}"
    extensions = dict(pair.split("=", 1) for pair in pairs)
    token = shared_token(login_key(options), origin, partial(_fetch, own, route), extensions)
    return {name: value for name, value in options.items() if not name.startswith(_PREFIX)} | {"oauth_cb": token}


def _is_supported(options: Mapping[str, str], own: Mapping[str, str]) -> bool:
    return (
        (options.get("sasl.mechanism") or options.get("sasl.mechanisms")) == "OAUTHBEARER"
        and options.get("security.protocol", "").lower().startswith("sasl_")
        and _REQUIRED <= own.keys() <= _REQUIRED | _OPTIONAL
        and own["method"].lower() == "oidc"
        and re.match(r"https?://[^/@\[\]]+(/|$)", own["token.endpoint.url"]) is not None
        and all(name == _CA and os.path.isfile(value) for name, value in options.items() if name.startswith("https."))
    )


def _fetch(own: Mapping[str, str], route: Route) -> Token:
    form = {"grant_type": "client_credentials"} | ({"scope": own["scope"]} if own.get("scope") else {})
    headers = {
        "Authorization": "Basic " + base64.b64encode(f"{own['client.id']}:{own['client.secret']}".encode()).decode(),
        "Accept": "application/json",
        "Content-Type": "application/x-www-form-urlencoded",
    }
    request = Request("POST", own["token.endpoint.url"], headers, urlencode(form).encode())
    try:
        response = send(request, route, _TIMEOUT_S, _MAX_BYTES)
    except InvalidRequest:
        raise
    except RequestFailed as error:
        raise DependencyError(str(error)) from None
    try:
        answer = msgspec.json.decode(response.body, type=_Answer)
    except msgspec.MsgspecError:
        answer = _Answer()
    if not response.is_success or not answer.access_token:
        reason = f"{answer.error} {answer.error_description}".strip()[:200] or "the response has no access token"
        is_outage = response.status >= 500 or response.status in (408, 429)
        raise (DependencyError if is_outage else AccessDenied)(f"HTTP {response.status}, {reason}")
    return Token(answer.access_token, _expiry_of(answer))


def _expiry_of(answer: _Answer) -> float:
    """Return a token's expiry. The broker uses the token's own claim, which an opaque token does not have."""
    try:
        claims = base64.urlsafe_b64decode(answer.access_token.split(".")[1] + "==")
        return msgspec.json.decode(claims, type=_Claims).exp
    except (IndexError, ValueError, msgspec.MsgspecError):
        return time.time() + float(answer.expires_in)
