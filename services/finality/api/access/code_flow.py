"""Sign-in at an OpenID Connect issuer: the browser goes there, comes back with a code, and that is exchanged here.

What belongs together is kept by the browser, in a cookie for ten minutes, so any process of the API can end what
another one began. The code is of no use without the secret in that cookie (PKCE), and the token that comes for it must
repeat a word of this very attempt.

Source: OpenID Connect Core 1.0, section 3.1; RFC 7636 (PKCE); RFC 9700, section 4.7 (the attempt's own words).
"""

from __future__ import annotations

import secrets
from base64 import b64encode, urlsafe_b64encode
from hashlib import sha256
from typing import NamedTuple, Protocol
from urllib.parse import quote, quote_plus, unquote, urlencode

import msgspec

from finality.core.errors import DependencyError, Retry
from finality.outbound.messages import Request, RequestFailed
from finality.outbound.request import send
from finality.outbound.route import Route
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import IssuerOptions, is_protected

__all__ = ["Attempt", "Endpoints", "People", "exchanged", "is_own_place", "issuer_route", "log_refusal", "way_there"]

_TIMEOUT_S = 10.0
_LARGEST = 1_000_000


class Endpoints(NamedTuple):
    """Addresses of an issuer, "" where it names none."""

    authorization: str
    token: str
    posts_secret: bool = False  # The token endpoint takes the client secret only in the form.


class Attempt(NamedTuple):
    """One attempt to sign in. state: comes back with the code; nonce: in the token. verifier: PKCE. to: the page that
    was asked for."""

    state: str
    nonce: str
    verifier: str
    to: str

    @classmethod
    def new(cls, to: str) -> Attempt:
        """With fresh words."""
        state, nonce, verifier = (secrets.token_urlsafe(32) for _ in range(3))
        return cls(state, nonce, verifier, to if is_own_place(to) else "/")

    @classmethod
    def of(cls, cookie: str) -> Attempt | None:
        """What `cookie` gave."""
        words = [unquote(word) for word in cookie.split(".", 3)]
        return cls(*words) if len(words) == 4 and all(words) and is_own_place(words[3]) else None

    @property
    def cookie(self) -> str:
        """As the browser keeps it."""
        return ".".join((self.state, self.nonce, self.verifier, quote(self.to)))


class People(Protocol):
    """An issuer where people sign in, see `Issuer`."""

    @property
    def place(self) -> str:
        """Its name for people, "" where nobody signs in there."""

    def way_there(self, attempt: Attempt) -> str:
        """Where the browser is sent."""

    def exchanged(self, attempt: Attempt, code: str) -> str:
        """The token for a code, "" where it is refused."""


def is_own_place(to: str) -> bool:
    """A path of our own pages, and nothing that a browser takes for another server's address."""
    return to.startswith("/") and not to.startswith(("//", "/\\")) and to.isprintable()


def way_there(options: IssuerOptions, there: Endpoints, attempt: Attempt) -> str:
    """Where the browser is sent. Raises `Retry` until the issuer has said where that is."""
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
    """How the issuer's endpoints are reached."""
    return Route(options.proxy, options.ca_file, options.targets or None)


def exchanged(options: IssuerOptions, there: Endpoints, attempt: Attempt, code: str) -> str:
    """The ID token for a code, "" where the issuer refuses it. Raises `DependencyError` where it does not answer."""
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
    """Tell the administrator why a sign-in failed. The user sees only a short message."""
    SERVICE_LOG.event("sign_in_refused", f"a sign-in failed: {reason[:500]}", "warning")


def _error_in(body: bytes) -> str:
    """The error code and description of RFC 6749, section 5.2. Nothing else in the body is logged."""
    try:
        document = msgspec.json.decode(body, type=dict[str, object])
    except (ValueError, RecursionError, msgspec.MsgspecError):
        return "no error code"
    return ", ".join(str(document[name]) for name in ("error", "error_description") if name in document)
