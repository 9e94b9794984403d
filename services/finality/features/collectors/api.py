"""GET requests to one system's JSON API, with its credentials, rate limits and pagination links."""

from __future__ import annotations

import os
import re
import time
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import urlencode, urljoin, urlsplit

import msgspec

from finality.core.errors import DependencyError, UsageError
from finality.features.collectors.etag_cache import KeptPages
from finality.features.collectors.systems.base import Pause
from finality.formats.text_files import read_text_file
from finality.options import GITHUB_URL, CollectorOptions
from finality.outbound.http_messages import Request, RequestFailed, Response
from finality.outbound.proxy_and_tls import Route
from finality.outbound.request import send

MAX_PAGES = 1_000  # of one listing
_MAX_BYTES = 32 << 20  # of one response
_TIMEOUT_S = 30.0
_MAX_WAITS = 5  # for one request
_MAX_WAIT_S = 3_700.0  # GitHub's limits reset every hour.
_RESERVE = 0.1  # the share of a rate limit that is left to other users of the token
_NEXT = re.compile(r'<([^<>]*)>\s*;\s*rel="?next\b')
_ADVICE = {
    401: "check the token",
    403: "give the token read access",
    404: "check url and watch, and that the token has read access",
}


class NotFound(DependencyError):
    """The server answered 404."""


class TooLarge(DependencyError):
    """The response exceeds a limit, and would do so again."""


def token_of(name: str, options: CollectorOptions) -> str:
    """The token, or "" if none is configured. It is read each time, so that a rotated file needs no restart."""
    if options.token_file:
        setting = f"collectors.{name}.token_file {options.token_file}"
        try:
            token = read_text_file(options.token_file).strip()
        except OSError as error:
            raise UsageError(f"{setting} cannot be read: {error.strerror}") from None
        if not token.isascii():
            raise UsageError(f"{setting} is not ASCII text; put only the token there")
    else:
        token = os.environ.get(options.token_env, "").strip()
    if not token and (place := options.token_file or options.token_env):
        raise UsageError(f"collectors.{name}: {place} is empty or not set; put the token there")
    return token


class Api:
    """An API client. It requests only URLs below the configured one, so the token never reaches another server."""

    def __init__(
        self, name: str, options: CollectorOptions, pause: Pause, now: Callable[[], float] = time.time
    ) -> None:
        self._name = name
        self._options = options
        self._pause = pause
        self._now = now
        self.url = (options.url or GITHUB_URL).rstrip("/")
        self._route = Route(options.proxy, options.ca_file, (self.url,))
        self._resume_at = 0.0
        # GitHub does not count a 304 against the rate limit. The other systems' URLs change with every window.
        self._kept = KeptPages() if options.kind == "github" else None

    def get[T](self, path: str, query: Mapping[str, object], shape: type[T]) -> T:
        """Fetch and decode one JSON document. Raises `DependencyError`."""
        return self._document(self._address(path, query), shape)[0]

    def pages[T](self, path: str, query: Mapping[str, object], shape: type[T]) -> Iterator[T]:
        """Yield every page of a listing, following the Link header. Raises `DependencyError`."""
        url = self._address(path, query)
        for _ in range(MAX_PAGES):
            document, links = self._document(url, shape)
            yield document
            link = _NEXT.search(links)
            if link is None:
                return
            url = self._within(url, link[1])
        raise DependencyError(f"{path} has more than {MAX_PAGES} pages; shorten backfill")

    def _address(self, path: str, query: Mapping[str, object]) -> str:
        return f"{self.url}/{path}?{urlencode(query)}".removesuffix("?")

    def _within(self, url: str, link: str) -> str:
        target = urljoin(url, link)
        if not self._route.allows(target):
            raise DependencyError(f"{self.url} refers to a page outside that URL; set url to the server's public URL")
        return target

    def _document[T](self, url: str, shape: type[T]) -> tuple[T, str]:
        """A document and its Link header."""
        body, links = self._body(url)
        try:
            return msgspec.json.decode(body, type=shape), links
        except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError) as error:
            path = urlsplit(url).path
            raise DependencyError(f"GET {path} did not return the expected JSON ({error}); check url") from None

    def _body(self, url: str) -> tuple[bytes, str]:
        kept = self._kept.get(url) if self._kept else None
        response = self._response(url, {"If-None-Match": kept.etag} if kept else {})
        path = urlsplit(url).path
        if kept and response.status == 304:
            return kept.body(), response.headers.get("link", kept.link)
        if not response.is_success:
            advice = _ADVICE.get(response.status, "check the server")
            kind = NotFound if response.status == 404 else DependencyError
            raise kind(f"GET {path} returned status {response.status}; {advice}")
        if len(response.body) > _MAX_BYTES:
            raise TooLarge(f"the response to GET {path} is larger than {_MAX_BYTES >> 20} MiB")
        if response.body_error:
            raise DependencyError(f"the response to GET {path} is incomplete: {response.body_error}")
        links = response.headers.get("link", "")
        if self._kept:
            self._kept.keep(url, response.headers.get("etag", ""), links, response.body)
        return response.body, links

    def _response(self, url: str, condition: dict[str, str]) -> Response:
        """Send a GET request, waiting for rate limits and following redirects, such as that of a renamed repository."""
        for attempt in range(_MAX_WAITS):
            if (wait_s := self._resume_at - self._now()) > 0:
                self._pause(wait_s, f"the rate limit of {self.url} is used up")
            try:
                response = send(
                    Request("GET", url, self._headers() | condition), self._route, _TIMEOUT_S, _MAX_BYTES + 1
                )
            except RequestFailed as error:
                raise DependencyError(f"{self.url} is unreachable: {error}") from None
            wait_s = self._wait_s(response, attempt)
            self._resume_at = self._now() + min(wait_s, _MAX_WAIT_S) if wait_s else 0.0
            if response.status in (301, 302, 307, 308) and "location" in response.headers:
                url = self._within(url, response.headers["location"])
            elif response.status not in (403, 429, 503) or not wait_s:
                return response
        raise DependencyError(f"{self.url} answered {_MAX_WAITS} requests in a row with a rate limit or a redirect")

    def _wait_s(self, response: Response, attempt: int) -> float:
        """How long the server wants no further request. GitHub's headers start with `x-`, and GitLab's do not."""
        if not response.is_success and response.retry_after_s is not None:
            return max(response.retry_after_s, 1.0)
        remaining, limit, reset = (_number(response, f"ratelimit-{part}") for part in ("remaining", "limit", "reset"))
        if remaining is not None and reset is not None and remaining <= (limit or 0) * _RESERVE:
            return max(reset - self._now(), 0.0) + 1
        is_limited = response.status == 429 or (response.status == 403 and b"rate limit" in response.body[:1000])
        return 60.0 * 2**attempt if is_limited else 0.0

    def _headers(self) -> dict[str, Any]:
        headers = {"Accept": "application/json"}
        token = token_of(self._name, self._options)
        if token and self._options.user:
            headers["Authorization"] = "Basic " + b64encode(f"{self._options.user}:{token}".encode()).decode()
        elif token:
            headers["Authorization"] = f"Bearer {token}"
        return headers


def _number(response: Response, header: str) -> int | None:
    text = response.headers.get(f"x-{header}") or response.headers.get(header, "")
    return int(text) if text.isascii() and text.isdigit() and len(text) < 16 else None
