"""The client class. Each call goes to the active site, or to another one while that is unreachable."""

from __future__ import annotations

import re
import ssl
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from datetime import datetime
from typing import Any, Literal, TypeVar
from urllib.parse import quote, urlencode

import msgspec

from finality.api.documents import (
    ContractState,
    HistoryEntry,
    Job,
    JobPage,
    Rehearsal,
    Series,
    SeriesPage,
    SiteRow,
    Summary,
    Verdict,
)
from finality.api.http.limits import OPERATION_BODY
from finality.client.errors import NotEnded, Refused, Unavailable
from finality.client.http_transport import Server
from finality.client.job_change_stream import Changes
from finality.client.operations import Operations
from finality.client.site_selector import SiteSelector
from finality.core.errors import UsageError
from finality.features.causes.documents import CauseReport, Explanation
from finality.features.contracts.documents import Suggestions

T = TypeVar("T")
Wanted = Literal["", "SATISFIED", "VIOLATED", "EXPIRED", "CANCELLED", "UNPROVEN", "OPEN"]
_PAGE = 200  # The number of jobs in one request.
_LIMITED_S = 3_600.0  # the longest wait for a rate limit between two requests of one call
_BODY = 4_000_000  # The most bytes of events in one request. The API accepts twice that.
_VERIFY_S = 620.0  # The API times out after ten minutes.
_IN_KEYS = "-._~:@!$'()*+,;=/%"
_DOTS = re.compile(r"(?<![^/])\.{1,2}(?![^/])")


class _Accepted(msgspec.Struct):
    records: int


_REPORT_S = 300.0
_CHANGE_S = 3_900.0  # A change can wait for the partitions for an hour.


class Finality(Operations):
    """A client of the API, with one URL for each site: `Finality("https://one:8443", "https://two:8443", token=…)`.

    - `token`: a token from `finality api token add`.
    - `tls`: an SSL context, such as one that trusts your own CA.
    - `timeout`: seconds for each step of a connection.
    - `patience`: seconds for which `wait` and `changes` keep retrying while no site responds.
    - `on_stale`: receives the age in seconds of each response that the API could not refresh. By default, that is
      logged as a warning.

    A call raises `Refused` if the API rejects it, and `Unavailable` if no site responds. Threads may share a client.
    """

    def __init__(
        self,
        *urls: str,
        token: str = "",
        tls: ssl.SSLContext | None = None,
        timeout: float = 30.0,
        patience: float = 60.0,
        on_stale: Callable[[int], None] | None = None,
    ) -> None:
        if not urls:
            raise UsageError("specify the URL of the API, such as https://finality.example.com:8443")
        self._leader = SiteSelector([Server(url, token, tls, on_stale) for url in urls])
        self._timeout = timeout
        self._patience = patience

    def jobs(
        self,
        *,
        tenant: str = "",
        source: str = "",
        contract: str = "",
        outcome: Wanted = "",
        owing: bool | None = None,
        since: datetime | str = "",
        until: datetime | str = "",
        text: str = "",
        series: str = "",
        labels: Mapping[str, str] | None = None,
        order: Literal["change", "time"] = "change",
    ) -> Iterator[Job]:
        """Yield the jobs that match all filters, most recently changed first, fetching them page by page.

        `since` and `until` bound the end time, and need a time zone. `text` matches any part of the key, name, series
        or message. With `order="time"`, the newest by event time come first.
        """
        asked = {"tenant": tenant, "source": source, "contract": contract, "outcome": outcome, "text": text}
        asked |= {"owing": "" if owing is None else str(owing).lower(), "since": _time(since), "until": _time(until)}
        asked |= {"series": series, "order": "" if order == "change" else order}
        question: dict[str, Any] = {"limit": _PAGE, **{name: said for name, said in asked.items() if said}}
        question["label"] = [f"{name}={value}" for name, value in (labels or {}).items()]
        while True:
            page = self._ask(f"/jobs?{urlencode(question, doseq=True)}", JobPage)
            yield from page.jobs
            if page.next is None:
                return
            question["cursor"] = page.next

    def series(
        self,
        *,
        tenant: str = "",
        status: str = "",
        text: str = "",
        owner: str = "",
        labels: Mapping[str, str] | None = None,
        retired: bool = False,
    ) -> Iterator[Series]:
        """Yield the matching series (recurring jobs), most urgent first.

        `status` is failing, late, running or ok. `text` matches any part of the name.
        """
        pages = self.series_pages(tenant=tenant, status=status, text=text, owner=owner, labels=labels, retired=retired)
        for page in pages:
            yield from page.series

    def series_pages(
        self,
        *,
        tenant: str = "",
        status: str = "",
        text: str = "",
        owner: str = "",
        labels: Mapping[str, str] | None = None,
        retired: bool = False,
        page_size: int = _PAGE,
    ) -> Iterator[SeriesPage]:
        """Yield the matching series page by page.

        The first page also lists series that have a schedule but no run yet. Every earlier change of a contract or a
        setting is included.
        """
        question: dict[str, object] = {"tenant": tenant, "status": status, "text": text, "owner": owner}
        question |= {"limit": min(page_size, _PAGE), "latest": "true"}
        question |= {"label": list(map("=".join, (labels or {}).items())), "retired": str(retired).lower()}
        while True:
            page = self._ask(f"/series?{urlencode(question, doseq=True)}", SeriesPage)
            yield page
            if page.next is None:
                return
            question["cursor"] = page.next

    def contract_state(self, key: str) -> ContractState:
        """Return a job's requirements, actual values, delta and proof. Raises `Refused` (404) for an unknown key."""
        return self._ask(f"{_path(key)}/contract-state", ContractState)

    def history(self, key: str) -> list[HistoryEntry]:
        """Return every certified entry of a job, oldest first."""
        return self._ask(f"{_path(key)}/history", list[HistoryEntry])

    def explain(self, key: str, drift_threshold_ms: int = 500) -> Explanation:
        """The graph of what led to a job's outcome, with its critical path and any scheduling drift."""
        return self._ask(f"{_path(key)}/explanation?drift_threshold_ms={drift_threshold_ms}", Explanation)

    def causes(
        self,
        *,
        tenant: str = "",
        source: str = "",
        contract: str = "",
        series: str = "",
        since: str = "",
        until: str = "",
        drift_threshold_ms: int = 500,
    ) -> CauseReport:
        """Return what the runs that missed their contract have in common.

        `since` and `until` are ISO 8601 with a time zone.
        """
        filters = {"tenant": tenant, "source": source, "contract": contract, "series": series}
        question = {**filters, "since": since, "until": until, "drift_threshold_ms": str(drift_threshold_ms)}
        return self._ask(f"/causes?{urlencode({name: text for name, text in question.items() if text})}", CauseReport)

    def report(
        self, kind: str = "json", *, tenant: str = "", contract: str = "", since: str = "", until: str = ""
    ) -> Iterator[bytes]:
        """Yield a compliance report in chunks. `kind` is `json`, `html`, `csv` or `runs-csv`.

        `since` and `until` are ISO 8601 with a time zone.
        """
        question = {"format": kind, "tenant": tenant, "contract": contract, "since": since, "until": until}
        path = f"/report?{urlencode({name: text for name, text in question.items() if text})}"
        with ExitStack() as stack:
            answer = self._leader.ask(lambda server: stack.enter_context(server.opened(path, _REPORT_S)))
            while part := answer.read(2**16):
                yield part

    def preview_contracts(self, text: str, history: str = "30d") -> Rehearsal:
        """Evaluate the contracts of a YAML text on stored runs, and compare the outcomes. Nothing is applied."""
        body = msgspec.json.encode({"contract": text, "history": history})
        return self._ask("/contracts/dry-run", Rehearsal, _REPORT_S, "POST", body)

    def suggest_contracts(self, history: str = "30d", *, tenant: str = "", zone: str = "") -> Suggestions:
        """Return one suggested contract for each series, derived from its stored runs. Nothing is applied."""
        question = urlencode({"history": history, "tenant": tenant, "zone": zone})
        return self._ask(f"/contracts/suggestions?{question}", Suggestions, _REPORT_S)

    def verify(self, key: str) -> Verdict:
        """Have the API recompute the job's partition with an independent implementation. This may take minutes."""
        return self._ask(f"{_path(key)}/verify", Verdict, max(self._timeout, _VERIFY_S), "POST")

    def summary(self) -> Summary:
        """Return the current problems, the outcomes of the last 24 hours, and the status of the sites."""
        return self._ask("/summary", Summary)

    def sites(self) -> list[SiteRow]:
        """Return the status of each site."""
        return self._ask("/sites", list[SiteRow])

    def send(self, events: Mapping[str, Any] | Iterable[Mapping[str, Any]], source: str = "canonical") -> int:
        """Send events in a format from docs/sources, and return their number once Kafka has stored them.

        After an error, all of them may be sent again, because duplicates change nothing. Many events need several
        requests. After the first request, the client waits whenever it reaches a rate limit.
        """
        sent = 0
        lines: list[bytes] = []
        size = 0
        for event in [events] if isinstance(events, Mapping) else events:
            line = msgspec.json.encode(event)
            if lines and size + len(line) > _BODY:
                sent += self._send_in_turn(source, lines, sent)
                lines = []
                size = 0
            lines.append(line)
            size += len(line) + 1
        return sent + (self._send_in_turn(source, lines, sent) if lines else 0)

    def changes(self, place: str = "") -> Changes:
        """Return a stream of the jobs that change from now on, or from the `place` of an earlier stream."""
        return Changes(self._leader, place, self._patience)

    def wait(self, key: str, timeout: float = 3600.0, every: float = 2.0) -> ContractState:
        """Wait until a job has any outcome, and return its state. The job need not have started yet.

        `every` is the polling interval in seconds. Raises `NotEnded` after `timeout` seconds.
        """
        began = answered = time.monotonic()
        while True:
            pause = every
            try:
                state = self.contract_state(key)
                if state.final:
                    return state
                answered, said = time.monotonic(), f"is {state.phase or 'open'}, without an outcome"
            except Refused as error:
                if error.status != 404:
                    raise
                answered = time.monotonic()
                said = "is unknown: no event has reported it, or the token does not have permission to see it"
            except Unavailable as error:
                if time.monotonic() - answered > self._patience:
                    raise
                pause, said = max(every, error.retry_after), f"cannot be queried: {error}"
            left = began + timeout - time.monotonic()
            if left <= 0:
                raise NotEnded(f"after {timeout:g} s {key} {said}")
            time.sleep(min(pause, left))

    def call(
        self, path: str, fields: Mapping[str, Any], kind: type[T], *, site: str = "", read_only: bool = False
    ) -> T:
        """Run the operation at a path below `/api/v1`, and decode its result as `kind`. Waits while the API is busy."""
        target = f"{path}?{urlencode({'site': site})}" if site else path
        timeout = max(self._timeout, _REPORT_S if read_only else _CHANGE_S)
        deadline = time.monotonic() + self._patience
        body = _encoded(fields)
        if len(body) > OPERATION_BODY:
            raise UsageError(f"the request is larger than {OPERATION_BODY // 10**6} MB; send fewer documents at once")
        while True:
            try:
                return self._leader.ask(lambda one: _read(one, one.ask(target, timeout, "POST", body), kind), read_only)
            except Refused as error:
                if error.status in (404, 405) and not error.command_exit_code:
                    raise Refused(404, f"the API has no operation {path}; check its URL, or upgrade it") from None
                raise
            except Unavailable as error:
                if error.status != 429 or time.monotonic() + error.retry_after > deadline:
                    raise
                time.sleep(max(1.0, error.retry_after))

    def request(self, method: str, path: str, kind: type[T], body: object = None, timeout: float = 0.0) -> T:
        """Send any request to a path below `/api/v1`, and decode the response as `kind`."""
        content = None if body is None else _encoded(body)
        return self._leader.ask(
            lambda server: _read(
                server, server.ask(path, max(timeout, self._timeout), method, content) or b"null", kind
            ),
            method == "GET",
        )

    def _ask(self, path: str, kind: type[T], timeout: float = 0.0, method: str = "GET", body: bytes | None = None) -> T:
        return self._leader.ask(lambda one: _read(one, one.ask(path, timeout or self._timeout, method, body), kind))

    def _send_in_turn(self, source: str, lines: list[bytes], sent: int) -> int:
        """Send one batch, and wait out a rate limit unless it is the first.

        A caller who started over after each 429 would spend the whole limit on the first batch every time.
        """
        deadline = time.monotonic() + _LIMITED_S
        while True:
            try:
                return self._send(source, lines)
            except Unavailable as error:
                if not sent or error.status != 429 or time.monotonic() + error.retry_after > deadline:
                    raise
                time.sleep(max(1.0, error.retry_after))

    def _send(self, source: str, lines: list[bytes]) -> int:
        path = f"/events/{quote(source, safe='')}"
        body = b"\n".join(lines)

        def ask(server: Server) -> int:
            answer = server.ask(path, self._timeout, "POST", body, "application/x-ndjson")
            return _read(server, answer, _Accepted).records

        return self._leader.ask(ask)


def _encoded(body: object) -> bytes:
    try:
        return msgspec.json.encode(body)
    except UnicodeError:
        raise UsageError("an argument or a file name is not valid UTF-8; correct it") from None


def _read(server: Server, answer: bytes, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(answer, type=kind)
    except msgspec.DecodeError as error:
        raise Refused(200, f"{server.url} did not return a valid Finality response: {error}") from None


def _path(key: str) -> str:
    """Return a job's path. The key's `%` is encoded again, and `..` becomes `%2E%2E` to survive normalisation."""
    encoded = _DOTS.sub(lambda dots: "%2E" * len(dots[0]), quote(key, safe=_IN_KEYS))
    return f"/jobs/{encoded.replace('%', '%25')}"


def _time(moment: datetime | str) -> str:
    return moment.isoformat() if isinstance(moment, datetime) else moment
