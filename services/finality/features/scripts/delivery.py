"""Sends reports to the API through the spool. A failure becomes a warning, never an exception."""

from __future__ import annotations

import hashlib
import json
from contextlib import suppress
from functools import partial
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any
from urllib.parse import urlencode

from finality.features.scripts.api_endpoint import MAX_URLS, ApiEndpoint, urls_in
from finality.features.scripts.background import Background
from finality.features.scripts.site_order import SiteOrder
from finality.features.scripts.spool import MAX_REPORTS, Spool, default_folder, has_key

_REPORTS = "script-runs"
_BATCH = 100
_TIMEOUT_S = 10.0
_HEAD_START_S = 0.5
_GAP_S = 6.0  # The site records an outage of this length as a gap.
_INVALID = (400, 413)  # Sending the report again cannot help.
_DENIED = (401, 403)
_UNKNOWN_RUN = "Finality has no earlier run {}, so this retry counts as a separate run; check --name and --retry"


class Delivery:
    """Stores reports in the spool and sends them to the API.

    `trouble` says why the last attempt failed. `warnings` describe lost reports and unknown runs. `keeps_output`
    says whether the API keeps the output of runs, and is None until it has accepted a report.

    A spooled report must reach only its own installation and tenant. It is therefore sent only by a process that has
    the same token and tenant, or whose list of URLs shares a URL with the writer's and that has the same tenant or,
    without a tenant, the same token.

    A report that was written without a token is also sent by any process that has a token and shares a URL with the
    writer. That request specifies the report's own tenant, or else `default`, so that the token cannot change it.
    """

    def __init__(self, url: str, token: str, tenant: str) -> None:
        self._url = url
        self._token = token
        self._order = SiteOrder([partial(_health, one) for one in urls_in(url)[:MAX_URLS]])
        self.tenant = tenant
        self.spool = Spool(default_folder(), *_keys(url, token, tenant))
        self._unstored: dict[Path, bytes] = {}
        self._job = ""  # The API reads no body after it has rejected the token, so the URL names the job.
        self._status = 0  # of the last failed request
        self._denied: dict[str, str] = {}  # by tenant: why its reports without a token were not accepted
        self.trouble = ""
        self.spool_trouble = ""
        self.warnings: list[str] = []
        self.keeps_output: bool | None = None

    def add(self, report: dict[str, Any]) -> None:
        """Store a report in the spool, or in memory if the spool is unusable."""
        self._job = report.get("name", "")
        body = json.dumps({**report, **self.spooled_fields()}).encode()
        try:
            self.spool.add(body)
        except OSError as error:
            self.spool_trouble = error.strerror or type(error).__name__
            self._unstored[self.spool.folder / f"unstored-{report['phase']}"] = body

    def spooled_fields(self) -> dict[str, str]:
        """Return the fields that the API ignores, but that a later process with a token needs."""
        return {"tenant": self.tenant} if self.tenant and not self._token else {}

    def flush(self) -> bool:
        """Send all waiting reports, oldest first, and return whether none is left that this process may send."""
        is_sent = self._send_all()
        self.trim()
        return is_sent

    def trim(self) -> None:
        """Keep the spool within its limit. Call it only after an attempt to send."""
        if dropped := self.spool.trim():
            self.warnings.append(f"dropped {dropped} unsent reports, because the spool keeps at most {MAX_REPORTS}")

    @property
    def is_denied(self) -> bool:
        """Whether the API has rejected the token, so that another attempt with it cannot help."""
        return self._status in _DENIED

    def _send_all(self) -> bool:
        for tenant, reports in self.written_without_token(self.spool).items():
            batches = (dict(reports[start : start + _BATCH]) for start in range(0, len(reports), _BATCH))
            if not all(self._send(batch, tenant) for batch in batches):
                if self._status != 403:
                    return False
                self._denied[tenant] = self.trouble
                self.trouble = ""
        for _ in range(MAX_REPORTS // _BATCH + 2):
            waiting = self.spool.oldest(_BATCH) | self._unstored
            if not waiting:
                break
            if not self._send(waiting, self.tenant):
                return False
        return True

    def may_be_short_outage(self) -> bool:
        """Whether `flush` has failed in an outage that may end before the site records it as a gap.

        Without a gap, the site would take a report that stays in the spool for a missed start or ending.
        """
        return (not self._status or self._status >= 500) and self.spool.waiting_s() < _GAP_S

    def outlook(self, has_sender: bool) -> str:
        """Say what will happen to a report that was added and could not be sent."""
        if self.spool_trouble:
            return f"it is lost, because the spool {self.spool.folder} is unusable: {self.spool_trouble}"
        if has_sender:
            return "it will be sent in the background, or by the next call with the same settings"
        if not self.is_denied:
            return "it will be sent by the next call with the same settings that reaches Finality"
        if not self._token:
            return f"it will be sent by the next call that has a token for the tenant {self.tenant or 'default'}"
        if self.tenant:
            return f"it will be sent by the next call that specifies the tenant {self.tenant} and has a token for it"
        return "it stays in the spool, but a call with another token will not send it"

    def remedy(self) -> str:
        """Say what the user can do after `flush` has failed."""
        if not self.is_denied:
            return "try again later"
        whose = f" for the tenant {self.tenant}" if self.tenant else ""
        return f"set FINALITY_TOKEN to a valid token{whose} that may send reports"

    def left_behind(self) -> list[str]:
        """Describe the spooled reports that this process may not send. Call it after `flush`."""
        try:
            others = len(self.spool.others())
        except OSError as error:
            return [
                f"the reports in {self.spool.folder} were not sent, because that spool is unusable: {error.strerror}"
            ]
        lines = []
        for tenant, reports in self.written_without_token(self.spool).items():
            others -= len(reports)
            if tenant in self._denied:
                lines.append(
                    f"{self._staying(len(reports))} ({self._denied[tenant]}); "
                    f"run 'finality exec --flush' with a token for the tenant {tenant}"
                )
        if others > 0:
            lines.append(
                f"{self._staying(others)} for another token, tenant or URL; "
                "run 'finality exec --flush' with the same FINALITY_TOKEN, --tenant and FINALITY_URL as each job"
            )
        return lines

    def _staying(self, count: int) -> str:
        return f"{count} {'report stays' if count == 1 else 'reports stay'} in the spool {self.spool.folder}"

    def written_without_token(self, spool: Spool) -> dict[str, list[tuple[Path, bytes]]]:
        """Return the files that other processes spooled for this installation without a token, by tenant."""
        found: dict[str, list[tuple[Path, bytes]]] = {}
        with suppress(OSError):
            for path, body in spool.others().items() if self._token else ():
                tenant = _tenant_in(body)
                if has_key(path, _keys(self._url, "", tenant)):
                    found.setdefault(tenant or "default", []).append((path, body))
        return found

    def _send(self, reports: dict[Path, bytes], tenant: str) -> bool:
        status, detail = self.post(_REPORTS, tenant, b"[" + b",".join(reports.values()) + b"]")
        if status in _INVALID and len(reports) > 1:
            return all(self._send({path: body}, tenant) for path, body in reports.items())
        if status in _INVALID:
            self.warnings.append(f"Finality rejected a report: {detail}")
        elif status != 202:
            self._status = status
            self.trouble = detail
            return False
        for path in reports:
            if self._unstored.pop(path, None) is None:
                self.spool.remove(path)
        return True

    def post(self, route: str, tenant: str, body: bytes) -> tuple[int, str]:
        """Post to each site, the active one first, until one handles the request. The result is that of `_post_to`.

        A failed site may never respond, so the next request starts after half a second without waiting for it.
        """
        urls = _urls(self._url, tenant, route, self._job if route == _REPORTS else "")
        if len(urls) == 1:
            return self._post_to(urls[0], route, body)
        if len(urls) > MAX_URLS:
            return 0, f"FINALITY_URL can list at most {MAX_URLS} URLs"
        results: SimpleQueue[tuple[int, str]] = SimpleQueue()
        unasked = [urls[place] for place in self._order.places()]
        failures = list[tuple[int, str]]()

        def ask(url: str) -> None:
            result = 0, "the request failed unexpectedly"
            try:
                result = self._post_to(url, route, body)
            finally:
                results.put(result)

        while len(failures) < len(urls):
            if unasked:
                Background(partial(ask, unasked.pop(0)))
            with suppress(Empty):
                result = results.get(timeout=_HEAD_START_S)
                if result[0] in (202, *_INVALID):
                    return result
                failures.append(result)
        denial = next((status for status, _ in failures if status in _DENIED), 0)
        return denial, "; ".join(dict.fromkeys(detail for _, detail in failures))

    def _post_to(self, url: str, route: str, body: bytes) -> tuple[int, str]:
        """Post to one URL.

        Return the status, or 0 without a response, and a description without credentials.
        """
        try:
            endpoint = ApiEndpoint(url, self._token, "finality-exec")
            status, detail, answer = endpoint.post(body, _TIMEOUT_S)
        except ValueError:
            return 0, "FINALITY_URL must look like https://HOST:PORT, and FINALITY_TOKEN must be one word"
        if not status:
            return 0, f"cannot reach {endpoint.host}: {detail}"
        if status == 202 and route == _REPORTS:
            self.keeps_output = b'"keeps_output":true' in answer
            self.warnings += [_UNKNOWN_RUN.format(name) for name in _unknown_runs(answer)]
        if status < 300:
            return status, f"unexpected HTTP {status}; check FINALITY_URL"
        # A 400 without a problem document comes from something else, such as a TLS port that got plain HTTP.
        return (status if detail else 0), f"HTTP {status}: {detail or 'check FINALITY_URL'}"


def _health(url: str, timeout_s: float) -> bytes:
    return ApiEndpoint(f"{url}/api/v1/health/accepting", "", "finality-exec").post(None, timeout_s).body


def _unknown_runs(answer: bytes) -> list[str]:
    try:
        return [name for name in json.loads(answer)["unknown_runs"] if name.isprintable()]
    except (ValueError, LookupError, TypeError, AttributeError):
        return []


def _urls(url: str, tenant: str, route: str = _REPORTS, job: str = "") -> list[str]:
    fields = {name: value for name, value in (("tenant", tenant), ("job", job)) if value}
    query = f"?{urlencode(fields)}" if fields else ""
    return [f"{one}/api/v1/{route}{query}" for one in urls_in(url)]


def _keys(url: str, token: str, tenant: str) -> list[str]:
    """Return the spool keys of a process. They must not change, because they are in the names of stored files."""
    owners = [(token, tenant)] if token else []
    owners += [(one, "" if tenant else token) for one in _urls(url, tenant)[:MAX_URLS]]
    return [hashlib.sha256(ascii(one).encode()).hexdigest()[:16] for one in owners]


def _tenant_in(report: bytes) -> str:
    """Return the tenant that `add` has stored in a report, or ""."""
    with suppress(ValueError, LookupError, TypeError, RecursionError):
        tenant = json.loads(report)["tenant"]
        if isinstance(tenant, str) and tenant.isprintable():
            return tenant
    return ""
