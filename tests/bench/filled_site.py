"""A local site with a month of imported runs and a morning of failures, and what work adds to its CPU time."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterable
from itertools import batched
from pathlib import Path
from random import Random
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from bench.bench_builds import Build
from bench.measured_site import LocalSite, cpu_s_of_family
from serve.served import request
from support.waiting import until
from support.wide_site import contract_documents, half_days, run_events

_SECOND = 10**9
_HOUR = 3_600 * _SECOND
_FAILING = 0.15  # the share of the series that have an open alert
_RECOVERED = 0.25  # the share whose alert has ended
_AT_ONCE = 5_000
_BUSY = 0.1  # A site that uses this share of a core has not caught up.
_TIMEOUT_S = 3_000.0


class Cost(NamedTuple):
    """The CPU time of a command or of a page's thread in the browser, and the site's share. Only a page has bytes."""

    client_s: float
    server_s: float
    wire_bytes: int = 0

    @property
    def total_s(self) -> float:
        """The client's and the site's CPU time."""
        return self.client_s + self.server_s


class FilledSite(LocalSite):
    """A folder that was filled in the last five hours is used as it is. Its next slots are due after that time.

    The series are `load-0` and so on. The first ones are failing, and the last ones have recovered.
    """

    def __init__(self, folder: Path, build: Build, series: int) -> None:
        super().__init__(folder, build)
        self.series = series
        self._idle_rate = 0.0

    def fill(self, seed: int) -> None:
        """Apply a contract for each series, import its runs, and wait for the alerts about the live ones."""
        self.await_start()
        mark = self.folder / "filled"
        if mark.exists():
            assert time.time() - mark.stat().st_mtime < 5 * 3_600, f"{self.folder} is too old. Remove it."
            return
        dice = Random(seed)
        next_slot_ns = (time.time_ns() // _HOUR + 7) * _HOUR
        documents = contract_documents(self.series, time.gmtime(next_slot_ns // _SECOND).tm_hour)
        for document in documents:
            document["spec"]["alerts"] = {"groupBy": "series"}
        self.apply(documents)
        for _, events in half_days(self.series, next_slot_ns, dice):
            self._send(events)
        failing = range(round(self.series * _FAILING))
        recovered = range(round(self.series * (1 - _RECOVERED)), self.series)
        self._run(recovered, dice, ago_s=1_500, failure_rate=1)
        self._await_alerts("job-alerts", len(recovered))
        self._run(recovered, dice, ago_s=1_000, failure_rate=0)
        self._await_alerts("job-alerts?ended=true", len(recovered))
        self._run(failing, dice, ago_s=500, failure_rate=1)
        self._await_alerts("job-alerts", len(failing))
        mark.touch()

    def rest(self, seconds: float = 30) -> None:
        """Wait until the site is idle, and measure what it uses then. Some of its work repeats every 30 seconds."""
        until(
            lambda: self._measure_idle(5) < _BUSY and self._measure_idle(seconds) < _BUSY,
            "an idle site",
            timeout_s=_TIMEOUT_S,
        )

    def charge[T](self, work: Callable[[], T]) -> tuple[T, float]:
        """Return the result of `work`, and the CPU seconds that the site has used meanwhile beyond its idle rate."""
        began_s = time.monotonic()
        before_s = cpu_s_of_family(self.pid)
        result = work()
        return result, cpu_s_of_family(self.pid) - before_s - self._idle_rate * (time.monotonic() - began_s)

    def get(self, path: str) -> Any:
        """The API's response, or None if it has none yet."""
        status, text = request(f"{self.url}/api/v1/{path}")
        assert status in (200, 503), text
        return json.loads(text) if status == 200 else None

    def failed_run(self) -> str:
        """The key of the live run of `load-0`."""
        return str(self.get("jobs?tenant=t0&series=load-0&order=time&limit=1")["jobs"][0]["key"])

    def _measure_idle(self, seconds: float) -> float:
        before_s = cpu_s_of_family(self.pid)
        time.sleep(seconds)
        self._idle_rate = (cpu_s_of_family(self.pid) - before_s) / seconds
        return self._idle_rate

    def _run(self, numbers: range, dice: Random, ago_s: int, failure_rate: float) -> None:
        start_ns = time.time_ns() - ago_s * _SECOND
        self._send(one for number in numbers for one in run_events(number, start_ns, dice, failure_rate, False))

    def _send(self, events: Iterable[dict[str, Any]]) -> None:
        for batch in batched(events, _AT_ONCE, strict=False):
            body = "\n".join(map(json.dumps, batch)).encode()
            until(lambda body=body: self._is_accepted(body), "the site to accept events", timeout_s=_TIMEOUT_S)

    def _is_accepted(self, body: bytes) -> bool:
        headers = {"Content-Type": "application/x-ndjson"}
        try:
            urlopen(Request(f"{self.url}/api/v1/events/canonical", body, headers), timeout=300).close()
        except HTTPError as error:
            if error.code not in (429, 503):
                raise
            return False
        return True

    def _await_alerts(self, path: str, count: int) -> None:
        def has_all() -> bool:
            time.sleep(2)
            return len(self.get(path) or ()) >= min(count, 500)  # The API lists 500 ended alerts.

        until(has_all, f"{count} alerts in {path}", timeout_s=_TIMEOUT_S)
