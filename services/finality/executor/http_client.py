"""HTTP for targets: only addresses on the list, no redirects, bounded answers, and a record without secrets.

In a rehearsal what would change something is told and not sent.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping, Sequence
from http.client import HTTPException, InvalidURL
from typing import Any, NamedTuple
from urllib.error import HTTPError, URLError
from urllib.request import HTTPRedirectHandler, HTTPSHandler, ProxyHandler, Request, build_opener

import msgspec

from finality import __version__
from finality.runtime.allowed_address import is_allowed

__all__ = ["Answer", "Away", "Http", "Refused"]

_LARGEST = 1_000_000
_SHOWN = 300  # characters of an answer that are kept


class Away(Exception):
    """The target does not answer, or asks for patience. after_s: for how long, 0 = it does not say.
    is_unsure: it may have done what was asked all the same."""

    def __init__(self, text: str, after_s: float = 0, is_unsure: bool = False) -> None:
        super().__init__(text)
        self.after_s = after_s
        self.is_unsure = is_unsure


class Refused(Exception):
    """The target will not do it, however often it is asked."""


class Answer(NamedTuple):
    """status 0: a rehearsal. text: the beginning of the body."""

    status: int
    body: bytes

    @property
    def document(self) -> Any:
        """The JSON in it; an empty object where there is none."""
        try:
            return msgspec.json.decode(self.body)
        except msgspec.DecodeError:
            return {}

    @property
    def text(self) -> str:
        """For people."""
        said = self.body.decode("utf-8", "replace").strip()
        return f"{self.status} {said[:_SHOWN]}".strip() if self.status else "not sent"


class _Stays(HTTPRedirectHandler):
    def redirect_request(self, *_: object) -> None:
        """Nobody is sent elsewhere, with a token."""


class Http:
    """allowed: beginnings of addresses. ca_file: further authorities, "" = those of the machine. told: each request
    that changes something, as people read it."""

    def __init__(self, allowed: Sequence[str], timeout_s: float, is_rehearsal: bool = False, ca_file: str = "") -> None:
        self.told: list[str] = []
        self.is_rehearsal = is_rehearsal
        self._allowed = allowed
        self._timeout_s = timeout_s
        try:
            context = ssl.create_default_context(cafile=ca_file or None)
        except (OSError, ssl.SSLError) as error:
            raise Refused(f"authority {ca_file} cannot be used: {error}") from None
        self._opener = build_opener(_Stays, ProxyHandler({}), HTTPSHandler(context=context))

    def ask(self, method: str, url: str, headers: Mapping[str, str], body: Any = None) -> Answer:
        """A request that changes nothing, such as a sign-in. Raises `Away` and `Refused`."""
        return self._send(method, url, headers, body)

    def change(
        self, method: str, url: str, headers: Mapping[str, str], body: Any = None, done: Sequence[int] = ()
    ) -> Answer:
        """A request that does something. done: statuses by which the target says that it was done before.

        Raises `Away`; `Refused` for every other answer that is no success.
        """
        text = "" if body is None else f" {msgspec.json.encode(body).decode()[:_SHOWN]}"
        self.told.append(f"{method} {url}{text}")
        if self.is_rehearsal:
            self._require(url)
            return Answer(0, b"")
        return self._send(method, url, headers, body, done)

    def _require(self, url: str) -> None:
        if not is_allowed(url, self._allowed):
            raise Refused(f"{url} is not on the list: add its beginning to actions.targets in the configuration")

    def _send(self, method: str, url: str, headers: Mapping[str, str], body: Any, done: Sequence[int] = ()) -> Answer:
        self._require(url)
        data = None if body is None else msgspec.json.encode(body)
        usual = {"User-Agent": f"finality/{__version__}", "Accept": "application/json"}
        if data is not None:
            usual["Content-Type"] = "application/json"
        request = Request(url, data, {**usual, **headers}, method=method)
        try:
            with self._opener.open(request, timeout=self._timeout_s) as answer:
                return Answer(answer.status, answer.read(_LARGEST))
        except HTTPError as error:
            found = Answer(error.code, error.read(_LARGEST))
            if error.code in done:
                return found
            if error.code in (408, 425, 429) or error.code >= 500:
                after = error.headers.get("Retry-After", "")
                raise Away(found.text, float(after) if after.isdigit() else 0, error.code >= 500) from None
            raise Refused(found.text) from None
        except URLError as error:  # before the whole request was sent
            raise Away(str(error.reason)) from None
        except (InvalidURL, ValueError):  # its text may hold a token
            raise Refused("a header or the address holds a character that HTTP cannot carry there") from None
        except (HTTPException, OSError) as error:
            raise Away(str(error) or type(error).__name__, is_unsure=True) from None
