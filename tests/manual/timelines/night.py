"""Plays all stories side by side on the real services, in the virtual time of the simulated company."""

from __future__ import annotations

import json
import re
import shlex
import tempfile
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

from manual.timelines.story import Step, Story
from promises.configuration import Setup
from promises.receivers import Receiver
from promises.virtual.installation import VirtualInstallation
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product

_DAY = "2026-05-04"
_TENANT = "acme"
_FIRST_MINUTE = "03:00"
_REPORT_S = 1  # A step happens this long after its minute has begun.
_LOOK_S = 58  # By then, the default settle time has passed and its messages have been sent.
_QUIET_MINUTES = 3  # The night continues this long after its last step, so that no late message is overlooked.


class Minute(NamedTuple):
    """What a story's columns showed at the end of a minute, and the titles of its messages in that minute."""

    at: str
    cells: list[str]
    messages: list[str]


def play(stories: dict[str, Story]) -> dict[str, list[Minute]]:
    """Return every minute of each story. The calling process cannot use the product afterwards."""
    load_product()
    analyse_routes_lazily()
    begin_s = _seconds(_FIRST_MINUTE)
    end_s = max(_seconds(step.at) for story in stories.values() for step in story.steps) + 60 * _QUIET_MINUTES
    minutes: dict[str, list[Minute]] = {name: [] for name in stories}
    with tempfile.TemporaryDirectory() as folder:
        night = _Night(Path(folder), begin_s)
        night.apply_contracts([item for story in stories.values() for item in story.contracts.items()])
        for minute_s in range(begin_s, end_s + 1, 60):
            minute = f"{minute_s // 3600 % 24:02}:{minute_s // 60 % 60:02}"
            night.wait_until(minute_s + _REPORT_S)
            for story in stories.values():
                if step := story.step_at(minute):
                    night.perform(story, step)
            night.wait_until(minute_s + _LOOK_S)
            for name, story in stories.items():
                cells = [night.cell(column, story) for column in story.columns]
                minutes[name].append(Minute(minute, cells, night.take_messages(story)))
            assert not night.titles, f"These messages belong to no story: {night.titles}"
    return minutes


def _seconds(minute: str) -> int:
    return int(datetime.fromisoformat(f"{_DAY}T{minute}Z").timestamp())


def _job_key(series: str, number: int) -> str:
    return f"{_TENANT}/canonical/prod/run/{series}-{number}"


class _Night:
    """One site with a Slack webhook, and the action `rerun`."""

    def __init__(self, folder: Path, begin_s: int) -> None:
        company = SimpleNamespace(seed=1, begin=begin_s, quiet="", faults=[])
        setup = Setup([Receiver("chat", _TENANT, kind="slack")], ("rerun",), skips_idle_time=True)
        self._site = VirtualInstallation(company, folder, False, setup)
        self._site.serve = self._serve
        self._responses: dict[str, Any] = {}
        self._request_ids: list[str] = []
        self.titles: list[str] = []
        _, output = self._site.command("api", "token", "add", "--name=me", "--role=admin", "--tenant=acme", "--json")
        self._token = json.loads(output)["token"]
        self._site.wait(30)

    def apply_contracts(self, specs: list[tuple[str, str]]) -> None:
        for series, spec in specs:
            text = (
                "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\n"
                f"metadata: {{name: {series}, tenant: {_TENANT}}}\n"
                f"spec: {{selector: {{series: {series}}}, {spec.removeprefix('{')}\n"
            )
            self._request("PUT", "contracts", {"text": text})

    def wait_until(self, time_s: int) -> None:
        assert self._site.now() <= time_s, "The earlier steps took too long."
        self._site.wait(time_s - self._site.now())
        self._responses.clear()

    def perform(self, story: Story, step: Step) -> None:
        if step.command:
            code, output = self._site.command(*shlex.split(step.command))
            assert code == 0, output
        if step.report:
            self._request("POST", "events/canonical", self._event(story, step.report))

    def cell(self, column: str, story: Story) -> str:
        read = {
            "Outcome": self._outcome,
            "Status": self._status,
            "Verdicts": self._verdicts,
            "Requests": self._request_count,
        }[column]
        if len(story.contracts) == 1:
            return read(story.first_series)
        return ", ".join(f"`{series}`: {read(series)}" for series in story.contracts if read(series))

    def take_messages(self, story: Story) -> list[str]:
        names = re.compile(rf"\b({'|'.join(story.contracts)})\b")
        own = [title for title in self.titles if names.search(title)]
        self.titles = [title for title in self.titles if title not in own]
        return own

    def _event(self, story: Story, report: dict[str, Any]) -> dict[str, Any]:
        event = {"series": story.first_series, **report}
        event["job"] = _job_key(event["series"], event.pop("run"))
        for field in event.keys() & {"created", "start", "end"}:
            event[field] = f"{_DAY}T{event[field]}:00Z"
        if event.pop("is_rerun", False):
            event["labels"] = {"finality.dev/order": self._request_ids[-1]}
        return event

    def _outcome(self, series: str) -> str:
        """The outcome of the series' first run."""
        jobs = [job for job in self._get("jobs")["jobs"] if job["key"] == _job_key(series, 1)]
        return "".join(f"`{job['outcome']}`" if job["outcome"] else "open" for job in jobs)

    def _status(self, series: str) -> str:
        return "".join(f"`{row['status']}`" for row in self._get("series")["series"] if row["name"] == series)

    def _verdicts(self, series: str) -> str:
        rows = [row for row in self._get("report")["contracts"] if row["contract"] == series]
        return ", ".join(f"{count} `{name}`" for row in rows for name, count in row["runs"].items() if count)

    def _request_count(self, series: str) -> str:
        """Only one story has an action."""
        return str(len(self._request_ids) or "")

    def _get(self, path: str) -> Any:
        """The stories share each response until time passes."""
        if path not in self._responses:
            self._responses[path] = self._request("GET", path)
        return self._responses[path]

    def _request(self, method: str, path: str, document: Any = None) -> Any:
        body = b"" if document is None else json.dumps(document).encode()
        status, response = self._site.request(method, f"/api/v1/{path}", self._token, body)
        assert 200 <= status < 300, (path, status, response)
        return json.loads(response)

    def _serve(self, url: str, headers: dict[str, str], body: bytes) -> tuple[int, bytes]:
        if url.endswith("/receivers/chat"):
            self.titles.append(json.loads(body)["text"].partition("\n")[0].replace("`", ""))
        elif url.endswith("/actions/rerun"):
            self._request_ids.append(json.loads(body)["FINALITY_ORDER"])
        return 200, b""
