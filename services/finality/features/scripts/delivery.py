"""Sends reports to the API through the spool. A failure becomes a warning, never an exception."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any
from urllib.parse import urlencode

from finality.features.scripts.api_endpoint import MAX_URLS, ApiEndpoint, urls_in
from finality.features.scripts.background import Background
from finality.features.scripts.spool import MAX_AGE_S, MAX_REPORTS, Spool, default_folder

__all__ = ["Delivery"]

_BATCH = 100
_TIMEOUT_S = 10.0
_HEAD_START_S = 0.5
_INVALID = (400, 413)  # Sending the report again cannot help.


class Delivery:
    """Stores reports in the spool and sends them to the API.

    `trouble` says why the last attempt failed. `warnings` describe the reports that were lost.

    A spooled report must reach only its own installation and tenant. It is therefore sent only by a process that has
    the same token and tenant, or whose list of URLs shares a URL with the writer's and that has the same tenant or,
    without a tenant, the same token.
    """

    def __init__(self, url: str, token: str, tenant: str) -> None:
        query = f"?{urlencode({'tenant': tenant})}" if tenant else ""
        self._urls = [f"{one}/api/v1/script-runs{query}" for one in urls_in(url)]
        self._token = token
        owners = [(token, tenant)] * bool(token) + [(one, "" if tenant else token) for one in self._urls[:MAX_URLS]]
        self.spool = Spool(default_folder(), *(hashlib.sha256(ascii(one).encode()).hexdigest()[:16] for one in owners))
        self._unstored: dict[Path, bytes] = {}
        self.trouble = ""
        self.spool_trouble = ""
        self.warnings: list[str] = []

    def add(self, report: dict[str, Any]) -> None:
        """Store a report in the spool, or in memory if the spool is unusable."""
        body = json.dumps(report).encode()
        try:
            self.spool.add(body)
            if dropped := self.spool.trim():
                limits = f"{MAX_REPORTS} reports for {MAX_AGE_S // 86_400} days"
                self.warnings.append(f"dropped {dropped} unsent reports, because the spool keeps at most {limits}")
        except OSError as error:
            self.spool_trouble = error.strerror or type(error).__name__
            self._unstored[self.spool.folder / f"unstored-{report['phase']}"] = body

    def flush(self) -> bool:
        """Send all waiting reports, oldest first, and return whether none is left."""
        for _ in range(MAX_REPORTS // _BATCH + 2):
            waiting = self.spool.oldest(_BATCH) | self._unstored
            if not waiting:
                break
            if not self._send(waiting):
                return False
        return True

    def _send(self, reports: dict[Path, bytes]) -> bool:
        status, detail = self._post(list(reports.values()))
        if status in _INVALID and len(reports) > 1:
            return all(self._send({path: body}) for path, body in reports.items())
        if status in _INVALID:
            self.warnings.append(f"Finality rejected a report: {detail}")
        elif status != 202:
            self.trouble = detail
            return False
        for path in reports:
            if self._unstored.pop(path, None) is None:
                self.spool.remove(path)
        return True

    def _post(self, reports: Sequence[bytes]) -> tuple[int, str]:
        """Post the reports to each site in turn until one handles them.

        A failed site may never respond, so the next request starts after half a second without waiting for it.
        """
        if len(self._urls) == 1:
            return self._post_to(self._urls[0], reports)
        if len(self._urls) > MAX_URLS:
            return 0, f"FINALITY_URL can list at most {MAX_URLS} URLs"
        results: SimpleQueue[tuple[int, str]] = SimpleQueue()
        unasked, failures = list(self._urls), list[tuple[int, str]]()

        def ask(url: str) -> None:
            result = 0, "the request failed unexpectedly"
            try:
                result = self._post_to(url, reports)
            finally:
                results.put(result)

        while len(failures) < len(self._urls):
            if unasked:
                Background(partial(ask, unasked.pop(0)))
            with suppress(Empty):
                result = results.get(timeout=_HEAD_START_S)
                if result[0] in (202, *_INVALID):
                    return result
                failures.append(result)
        return 0, "; ".join(dict.fromkeys(detail for _, detail in failures))

    def _post_to(self, url: str, reports: Sequence[bytes]) -> tuple[int, str]:
        """Post the reports to one URL.

        Return the status, or 0 without a response, and a description without credentials.
        """
        try:
            endpoint = ApiEndpoint(url, self._token, "finality-exec")
            status, detail, _ = endpoint.post(b"[" + b",".join(reports) + b"]", _TIMEOUT_S)
        except ValueError:
            return 0, "FINALITY_URL must look like https://HOST:PORT, and FINALITY_TOKEN must be one word"
        if not status:
            return 0, f"cannot reach {endpoint.host}: {detail}"
        if status < 300:
            return status, f"unexpected HTTP {status}; check FINALITY_URL"
        # A 400 without a problem document comes from something else, such as a TLS port that got plain HTTP.
        return (status if detail else 0), f"HTTP {status}: {detail or 'check FINALITY_URL'}"
