"""Implements the OpenID Connect authorization code flow for browser sign-in.

The browser keeps the state of an attempt in a cookie for ten minutes, so any API process can finish a sign-in that
another one started. The code is useless without the PKCE verifier in that cookie, and the ID token must contain the
attempt's nonce.

Source: OpenID Connect Core 1.0, section 3.1; RFC 7636 (PKCE); RFC 9700, section 4.7 (state and nonce).
"""

from __future__ import annotations

import secrets
from base64 import b64encode, urlsafe_b64encode
from hashlib import sha256
from typing import NamedTuple, Protocol
from urllib.parse import quote, quote_plus, unquote, urlencode

import msgspec

from finality.core.errors import DependencyError, Retry
from finality.outbound.http_messages import Request, RequestFailed
from finality.outbound.proxy_and_tls import Route
from finality.outbound.request import send
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import IssuerOptions, is_protected

_TIMEOUT_S = 10.0
_LARGEST = 1_000_000


class Endpoints(NamedTuple):
    """The issuer's endpoint URLs. An endpoint that the issuer does not list is ""."""

    authorization: str
    token: str
    posts_secret: bool = False  # The token endpoint takes the client secret only in the form.


class Attempt(NamedTuple):
    """One sign-in attempt.

    The issuer returns `state` with the code, and `nonce` in the ID token. `verifier` is the PKCE secret, and `to` is
    the page that the user requested.
    """

    state: str
    nonce: str
    verifier: str
    to: str

    @classmethod
    def new(cls, to: str) -> Attempt:
        """Create an attempt with a random state, nonce and verifier."""
        state, nonce, verifier = (secrets.token_urlsafe(32) for _ in range(3))
        return cls(state, nonce, verifier, to if is_own_place(to) else "/")

    @classmethod
    def of(cls, cookie: str) -> Attempt | None:
        """Parse the value of `cookie`, or return None if it is invalid."""
        words = [unquote(word) for word in cookie.split(".", 3)]
        return cls(*words) if len(words) == 4 and all(words) and is_own_place(words[3]) else None

    @property
    def cookie(self) -> str:
        """The attempt encoded as a cookie value."""
        return ".".join((self.state, self.nonce, self.verifier, quote(self.to)))


class People(Protocol):
    """An issuer that supports browser sign-in; see `Issuer`."""

    @property
    def place(self) -> str:
        """The issuer's display name, or "" if browser sign-in is not configured."""

    def way_there(self, attempt: Attempt) -> str:
        """Return the authorization URL to which the browser is redirected."""

    def exchanged(self, attempt: Attempt, code: str) -> str:
        """Exchange an authorization code for an ID token. Return "" if it is rejected."""


def is_own_place(to: str) -> bool:
    """Whether `to` is a local path that a browser cannot mistake for another server's URL."""
    return to.startswith("/") and not to.startswith(("//", "/\\")) and to.isprintable()


def way_there(options: IssuerOptions, there: Endpoints, attempt: Attempt) -> str:
    """Return the authorization URL for an attempt. Raises `Retry` until the issuer's endpoint is known."""
    if not is_protected(there.authorization):
        raise Retry("the issuer's authorization endpoint is not known yet; retry in a moment")
    digest = urlsafe_b64encode(sha256(attempt.verifier.encode()).digest()).rstrip(b"=").decode()
    asked = {
        "response_type": "code",
        "client_id": options.client_id,
        "redirect_uri": options.callback,
        "scope": " ".join(options.scopes),
        "state": attempt.state,
        "nonce": attempt.nonce,
        "code_challenge": digest,
        "code_challenge_method": "S256",
    }
    return f"{there.authorization}{'&' if '?' in there.authorization else '?'}{urlencode(asked)}"


def issuer_route(options: IssuerOptions) -> Route:
    """Return the proxy, CA file and allow-list for requests to the issuer."""
    return Route(options.proxy, options.ca_file, options.targets or None)


def exchanged(options: IssuerOptions, there: Endpoints, attempt: Attempt, code: str) -> str:
    """Exchange an authorization code for an ID token.

    Returns "" if the issuer rejects the code. Raises `DependencyError` if the issuer does not respond.
    """
    if not is_protected(there.token):
        raise Retry("the issuer's token endpoint is not known yet; retry in a moment")
    asked = {
        "grant_type": "authorization_code",
        "code": code,
        "redirect_uri": options.callback,
        "client_id": options.client_id,
        "code_verifier": attempt.verifier,
    }
    route = issuer_route(options)
    if not route.allows(there.token):
        raise DependencyError(f"{there.token} is not on the allow-list; add it to api.oidc.targets")
    headers = {"Accept": "application/json", "Content-Type": "application/x-www-form-urlencoded"}
    if options.client_secret and there.posts_secret:
        asked["client_secret"] = options.client_secret
    elif options.client_secret:
        del asked["client_id"]  # Okta rejects a request that names its client twice.
        pair = f"{quote_plus(options.client_id)}:{quote_plus(options.client_secret)}"
        headers["Authorization"] = f"Basic {b64encode(pair.encode()).decode()}"
    try:
        response = send(Request("POST", there.token, headers, urlencode(asked).encode()), route, _TIMEOUT_S, _LARGEST)
    except RequestFailed as error:
        raise DependencyError(f"the issuer is unreachable: {error}") from None
    if response.status in (400, 401, 403):
        log_refusal(f"the issuer's token endpoint answered {response.status}: {_error_in(response.body)}")
        return ""
    if not response.is_success:
        raise DependencyError(f"the issuer responded with {response.status}; retry in a moment")
    try:
        document = msgspec.json.decode(response.body, type=dict[str, object])
    except (ValueError, msgspec.MsgspecError) as error:
        reason = response.body_error or type(error).__name__
        raise DependencyError(f"the issuer's response cannot be read: {reason}") from None
    if not document.get("id_token"):
        log_refusal("the issuer sent no ID token; allow the scope openid for this client")
    return str(document.get("id_token", ""))


def log_refusal(reason: str) -> None:
    """Log why a sign-in failed, for the administrator. The user sees only a short message."""
    SERVICE_LOG.event("sign_in_refused", f"a sign-in failed: {reason[:500]}", "warning")


def _error_in(body: bytes) -> str:
    """The error code and description of RFC 6749, section 5.2. Nothing else in the body is logged."""
    try:
        document = msgspec.json.decode(body, type=dict[str, object])
    except ValueError, RecursionError, msgspec.MsgspecError:
        return "no error code"
    return ", ".join(str(document[name]) for name in ("error", "error_description") if name in document)
