"""Loads the URL in each line of its input in Chromium, and answers with a line of JSON about what that has cost.

It runs in the browser's environment, and its argument is the browser's path. A line is `[URL, SECONDS]`. The page stays
open for that long after it has been drawn, and only that time is measured. If it is zero, one load is measured. The
page then gets no stream of changed jobs, because it would refresh itself at a random time once that has connected.
"""

from __future__ import annotations

import json
import sys
import time
from collections import Counter
from typing import Any
from urllib.parse import urlsplit

from playwright.sync_api import Page, sync_playwright

_DRAWN = "#content:not(:has(> .loading))"
_QUIET_S = 0.3  # A page is complete if no request has been in flight for this long.
_TIMEOUT_S = 300


class _Traffic:
    """The requests of a page. The stream of changed jobs never ends, so only its bytes count."""

    def __init__(self, page: Page, is_live: bool) -> None:
        self.bytes_by_path: Counter[str] = Counter()
        self.requests_by_path: Counter[str] = Counter()
        self.failures: list[str] = []
        self._page = page
        self._paths: dict[str, str] = {}
        self._in_flight: set[str] = set()
        self._changed_s = time.monotonic()
        self._session = page.context.new_cdp_session(page)
        self._session.on("Network.requestWillBeSent", self._begin)
        self._session.on("Network.responseReceived", self._check)
        self._session.on("Network.dataReceived", self._count_stream)
        self._session.on("Network.loadingFinished", self._end)
        self._session.on("Network.loadingFailed", self._end)
        self._session.send("Network.enable")
        self._session.send("Network.setBlockedURLs", {"urls": [] if is_live else ["*/events/stream"]})
        self._session.send("Performance.enable", {"timeDomain": "threadTicks"})

    def await_quiet(self) -> None:
        """Wait until the page has all its data."""
        limit_s = time.monotonic() + _TIMEOUT_S
        while self._in_flight or time.monotonic() - self._changed_s < _QUIET_S:
            assert time.monotonic() < limit_s, [self._paths[one] for one in self._in_flight]
            self._page.wait_for_timeout(50)

    def browser_cpu_s(self) -> float:
        """The CPU time of the page's main thread, which runs its scripts and its layout."""
        metrics = self._session.send("Performance.getMetrics")["metrics"]
        return next(float(one["value"]) for one in metrics if one["name"] == "TaskDuration")

    def _begin(self, event: Any) -> None:
        path = urlsplit(event["request"]["url"]).path
        self._paths[event["requestId"]] = path
        self.requests_by_path[path] += 1
        if not path.endswith("/events/stream"):
            self._in_flight.add(event["requestId"])

    def _check(self, event: Any) -> None:
        if event["response"]["status"] >= 400:
            self.failures.append(f"{event['response']['status']} {event['response']['url']}")

    def _count_stream(self, event: Any) -> None:
        if event["requestId"] not in self._in_flight:
            self.bytes_by_path["stream"] += event["dataLength"]

    def _end(self, event: Any) -> None:
        if event["requestId"] in self._in_flight:
            self._in_flight.remove(event["requestId"])
            self.bytes_by_path[self._paths[event["requestId"]]] += round(event.get("encodedDataLength", 0))
            self._changed_s = time.monotonic()


def _visit(page: Page, url: str, open_s: float) -> dict[str, object]:
    traffic = _Traffic(page, is_live=open_s > 0)
    page.goto(url)
    page.wait_for_selector(_DRAWN)
    traffic.await_quiet()
    before_s = 0.0
    if open_s:
        page.wait_for_timeout(5_000)  # A page is refreshed once more when its stream has connected.
        traffic.await_quiet()
        traffic.bytes_by_path.clear()
        traffic.requests_by_path.clear()
        before_s = traffic.browser_cpu_s()
        print("{}", flush=True)
        page.wait_for_timeout(1_000 * open_s)
    return {
        "browser_s": traffic.browser_cpu_s() - before_s,
        "bytes_by_path": traffic.bytes_by_path,
        "requests_by_path": traffic.requests_by_path,
        "failures": traffic.failures,
        "menu": page.locator(".top nav a").evaluate_all("links => links.map(link => link.pathname)"),
    }


def main(program: str) -> None:
    """All pages share one cache. Before a page stays open, an empty object announces the start of that time."""
    with sync_playwright() as playwright:
        context = playwright.chromium.launch(executable_path=program, timeout=0).new_context(timezone_id="UTC")
        context.set_default_timeout(1_000 * _TIMEOUT_S)
        for line in sys.stdin:
            page = context.new_page()
            found = _visit(page, *json.loads(line))
            page.close()
            print(json.dumps(found), flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
