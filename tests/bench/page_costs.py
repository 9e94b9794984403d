"""What the pages of the dashboard cost when Chromium loads them from a filled site."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

import msgspec

from bench.filled_site import Cost, FilledSite
from serve.served import request
from support.servers.environments import clean_variables, programs_of
from support.web.chromium import chromium

_OPEN_S = 60
_CHANGE_EVERY_S = 2
_FURTHER_PAGES = {
    "/series": "/series?tenant=t0&name=load-0",
    "/contract": "/contract?tenant=t0&name=load-0",
    "/, searched": "/?text=load-1&label=team%3Dteam-3",
    "/jobs, searched": "/jobs?text=refused&label=team%3Dteam-3",
    "/alerts, searched": "/alerts?text=refused",
    "/alerts, ended": "/alerts?state=ended",
}


class Visit(msgspec.Struct):
    """An answer of `page_loads.py`. The bytes include the headers. `menu` has the paths in the page's header."""

    browser_s: float
    bytes_by_path: dict[str, int]
    requests_by_path: dict[str, int]
    failures: list[str]
    menu: list[str]


class Browser:
    """Chromium at one site. It has the scripts and styles in its cache, like that of a daily user."""

    def __init__(self, site: FilledSite) -> None:
        self._site = site
        self._cached: set[str] = set()
        command = [str(programs_of("browser") / "python"), "-P", str(Path(__file__).with_name("page_loads.py"))]
        pipe = subprocess.PIPE
        self._process = subprocess.Popen([*command, chromium()], stdin=pipe, stdout=pipe, env=clean_variables())
        menu = self.visit("/").menu
        self.pages = {path: path for path in menu} | _FURTHER_PAGES
        self.pages["/jobs/KEY"] = f"/jobs/{quote(site.failed_run())}"

    def visit(self, path: str) -> Visit:
        """Load a page, and close it."""
        self._ask(path, 0)
        return self._answer()

    def load(self, name: str) -> Cost:
        """Load one of `pages` after a job has changed, so that the server has no response from an earlier round."""
        path = self.pages[name]
        if name not in self._cached:
            self._cached.add(name)
            self.visit(path)
        self._change_job()
        time.sleep(1)
        return self._cost(lambda: self.visit(path))

    def open_overview(self) -> Cost:
        """What the overview adds to a minute in which a job changes every two seconds."""
        _, unwatched_s = self._site.charge(self._change_jobs)
        self._ask("/", _OPEN_S)
        self._line()

        def watched() -> Visit:
            self._change_jobs()
            return self._answer()

        cost = self._cost(watched)
        return cost._replace(server_s=cost.server_s - unwatched_s)

    def close(self) -> None:
        """End the browser."""
        self._process.communicate(timeout=60)

    def _cost(self, work: Callable[[], Visit]) -> Cost:
        visit, server_s = self._site.charge(work)
        assert not visit.failures, visit.failures
        return Cost(visit.browser_s, server_s, sum(visit.bytes_by_path.values()))

    def _change_job(self) -> None:
        assert request(f"{self._site.ping_url}/heartbeat")[0] < 300

    def _change_jobs(self) -> None:
        began_s = time.monotonic()
        for passed_s in range(0, _OPEN_S, _CHANGE_EVERY_S):
            self._change_job()
            time.sleep(max(0, began_s + passed_s + _CHANGE_EVERY_S - time.monotonic()))

    def _ask(self, path: str, open_s: int) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(msgspec.json.encode([self._site.url + path, open_s]) + b"\n")
        self._process.stdin.flush()

    def _answer(self) -> Visit:
        return msgspec.json.decode(self._line(), type=Visit)

    def _line(self) -> bytes:
        assert self._process.stdout is not None
        return self._process.stdout.readline()
