"""HTTP for targets: only addresses on the list, no redirects, bounded answers, and a record without secrets.

In a rehearsal what would change something is told and not sent.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from finality.outbound.messages import InvalidRequest, PossiblySent, Request, RequestFailed
from finality.outbound.request import send
from finality.outbound.route import Route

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


class Http:
    """allowed: URL prefixes. route: the configured proxy and CAs; by default there are none. ca_file: the only CAs to
    trust for this target, in place of the route's. told: each request that changes something, as people read it."""

    def __init__(
        self,
        allowed: Sequence[str],
        timeout_s: float,
        is_rehearsal: bool = False,
        ca_file: str = "",
        route: Route | None = None,
    ) -> None:
        self.told: list[str] = []
        self.is_rehearsal = is_rehearsal
        self._timeout_s = timeout_s
        self._route = (route or Route())._replace(allowed=tuple(allowed))
        if ca_file:
            self._route = self._route._replace(ca_file=ca_file, system_cas=False)
            try:
                self._route.tls_context()
            except OSError as error:
                raise Refused(f"authority {ca_file} cannot be used: {error}") from None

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
        if not self._route.allows(url):
            raise Refused(f"{url} is not on the list: add its beginning to actions.targets in the configuration")

    def _send(self, method: str, url: str, headers: Mapping[str, str], body: Any, done: Sequence[int] = ()) -> Answer:
        self._require(url)
        data = None if body is None else msgspec.json.encode(body)
        usual = {"Accept": "application/json"}
        if data is not None:
            usual["Content-Type"] = "application/json"
        try:
            response = send(Request(method, url, {**usual, **headers}, data), self._route, self._timeout_s, _LARGEST)
        except InvalidRequest as error:
            raise Refused(str(error)) from None
        except RequestFailed as error:
            raise Away(str(error), is_unsure=isinstance(error, PossiblySent)) from None
        if response.is_success and response.body_error:
            raise Away(response.body_error, is_unsure=True)
        found = Answer(response.status, response.body)
        if response.is_success or found.status in done:
            return found
        if found.status in (408, 425, 429) or found.status >= 500:
            raise Away(found.text, response.retry_after_s or 0, found.status >= 500)
        raise Refused(found.text)
