"""Sends HTTP requests to one API URL, using only the standard library.

Proxies are configured as for `urllib.request`, with `https_proxy`, `no_proxy` and so on. Redirects are never followed,
so the token is sent only to the configured server.
"""

from __future__ import annotations

import http.client
import logging
import ssl
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import urlsplit
from urllib.request import HTTPRedirectHandler, HTTPSHandler, Request, build_opener

import msgspec

from finality.api.documents import INCOMPLETE_HEADER, STALE_HEADER, Problem
from finality.client.errors import Refused, Unavailable
from finality.core.errors import UsageError
from finality.features.scripts.api_endpoint import default_tls

_MAX_ERROR = 1_000_000  # The most bytes that are read of an error response.
_NONE: Mapping[str, str] = {}
_PASSING = (429, 500, 502, 503, 504)  # These statuses are transient.


class _NoRedirects(HTTPRedirectHandler):
    def redirect_request(self, *_: Any, **__: Any) -> None:
        """Do not follow the redirect, so that it is raised as an HTTP error."""


class Server:
    """The API at one URL. Raises `UsageError` for an invalid URL or token."""

    def __init__(
        self, url: str, token: str, tls: ssl.SSLContext | None, on_stale: Callable[[int], None] | None = None
    ) -> None:
        self._on_stale = on_stale or _log_stale
        self._has_warned = False
        self.url = _checked(url)
        self._headers = {"Accept": "application/json", "User-Agent": "finality-client"}
        if token := token.strip():
            if not (token.isascii() and token.isprintable() and " " not in token):
                raise UsageError(
                    "the token contains invalid characters; use it exactly as 'finality api token add' printed it"
                )
            self._headers["Authorization"] = f"Bearer {token}"
        # Loading the system's certificates takes longer than a whole request, so only an HTTPS URL does it.
        secure = [HTTPSHandler(context=tls or default_tls())] if self.url[:6].lower() == "https:" else []
        self._opener = build_opener(_NoRedirects(), *secure)

    def ask(
        self, path: str, timeout: float, method: str = "GET", body: bytes | None = None, media: str = "application/json"
    ) -> bytes:
        """Request a path below `/api/v1`, and return the response body.

        `timeout` applies to each step of the connection. Raises `Refused` or `Unavailable`.
        """
        headers = {"Content-Type": media} if body is not None else {}
        with self.opened(path, timeout, method, body, headers) as answer:
            content: bytes = answer.read()
        return content

    def health(self, timeout: float) -> bytes:
        """Return the body of the health check if the API accepts reports, and otherwise b""."""
        try:
            return self.ask("/health/accepting", timeout)
        except (Refused, Unavailable):
            return b""

    @contextmanager
    def opened(
        self,
        path: str,
        timeout: float,
        method: str = "GET",
        body: bytes | None = None,
        headers: Mapping[str, str] = _NONE,
    ) -> Iterator[http.client.HTTPResponse]:
        """Like `ask`, but yield the open response for streaming."""
        request = Request(f"{self.url}/api/v1{path}", body, {**self._headers, **headers}, method=method)
        try:
            with self._opener.open(request, timeout=timeout) as answer:
                self._report_age(answer.headers.get(STALE_HEADER))
                self._warn_if_incomplete(answer.headers.get(INCOMPLETE_HEADER))
                yield answer
        except HTTPError as error:
            with error:
                # The missing object may have been created since the API's data went stale.
                if error.code in (400, 404):
                    self._report_age(error.headers.get(STALE_HEADER))
                raise self._refused(error) from None
        except URLError as error:
            unreachable = Unavailable(f"{self.url} cannot be reached: {_reason(error.reason)}")
            unreachable.was_sent = False
            raise unreachable from None
        except (OSError, http.client.HTTPException) as error:
            raise Unavailable(f"the connection to {self.url} was interrupted: {_reason(error)}") from None

    def _report_age(self, header: str | None) -> None:
        if header and header.isascii() and header.isdecimal():
            self._on_stale(int(header[:9]))

    def _warn_if_incomplete(self, reason: str | None) -> None:
        if reason and reason.isprintable() and not self._has_warned:
            self._has_warned = True
            logging.getLogger("finality.client").warning("the results may be incomplete, because %s", reason[:200])

    def _refused(self, error: HTTPError) -> Refused | Unavailable:
        said = Problem(title="", status=error.code)
        try:
            said = msgspec.json.decode(error.read(_MAX_ERROR), type=Problem)
            detail = said.detail or said.title
        # The response came from a proxy or another intermediary.
        except (msgspec.DecodeError, OSError, http.client.HTTPException):
            detail = f"{self.url}: {http.client.responses.get(error.code, 'not a Finality response')}"
        if 300 <= error.code < 400:
            detail = f"{self.url} redirects to {error.headers.get('Location', '')[:200]!r}; use that URL directly"
        found: Refused | Unavailable
        if error.code in _PASSING:
            wait = error.headers.get("Retry-After", "")
            found = Unavailable(detail, error.code, float(wait) if wait.isdecimal() and wait.isascii() else 0.0)
            found.was_sent, found.exit_code = error.code != 429, said.exit_code or found.exit_code
        else:
            found = Refused(error.code, detail)
            found.command_exit_code = said.exit_code
        for line in said.notes:
            found.add_note(line)
        return found


def stale_text(age_s: int) -> str:
    """Return the warning about a response that the API could not refresh."""
    minutes, seconds = divmod(age_s, 60)
    age = f"{minutes}m{seconds}s" if minutes else f"{seconds}s"
    return f"the API cannot refresh its data, so this answer is from {age} ago; check 'finality site status'"


def _log_stale(age_s: int) -> None:
    logging.getLogger("finality.client").warning("%s", stale_text(age_s))


def _checked(url: str) -> str:
    """Validate a URL, and return it without a final slash. Errors omit the URL, which may contain a password."""
    try:
        parts = urlsplit(url)
        is_good = parts.scheme in ("http", "https") and bool(parts.hostname) and (parts.port or 1) > 0
    except ValueError:
        is_good = False
    if not is_good or not url.isascii() or not url.isprintable() or " " in url:
        raise UsageError("the API URL is not valid; use a URL such as https://finality.example.com:8443")
    if parts.username or parts.password or parts.query or parts.fragment:
        raise UsageError(
            f"the API URL for {parts.hostname} must not contain credentials, a query or a fragment; pass the token "
            "separately"
        )
    return url.rstrip("/")


def _reason(error: object) -> str:
    return str(getattr(error, "strerror", None) or error or type(error).__name__)
