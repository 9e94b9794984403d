"""A running `finality serve`, and what a user can see of it: its log, its health endpoints and its API."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from prometheus_client.parser import text_string_to_metric_families

from finality.lab.stack import Stack
from support.cases.running import Running
from support.servers.kafka_case import fresh_name
from support.waiting import until

OPTIONS = ("--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--log-format", "json")


def write_config(folder: Path, stack: Stack, sites: tuple[str, ...] = ("primary",), more: str = "") -> Path:
    """A configuration with a namespace that has no topics yet."""
    text = f'namespace = "{fresh_name()}"\n'
    for site in sites:
        text += f'[sites.{site}]\nkafka = {{"bootstrap.servers" = "{stack.cluster(site).bootstrap}"}}\n'
        text += f'redis = {{url = "{stack.redis_urls[site]}"}}\n'
    (folder / "finality.toml").write_text(text + more)
    return folder / "finality.toml"


def request(url: str, body=None, token: str = "") -> tuple[int, str]:
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    try:
        with urlopen(Request(url, None if body is None else json.dumps(body).encode(), headers), timeout=60) as answer:
            return answer.status, answer.read().decode()
    except HTTPError as error:
        return error.code, error.read().decode()


class Served:
    """Wraps a process that was started with `OPTIONS`."""

    def __init__(self, process: Running) -> None:
        self.process = process
        self.token = ""

    def events(self, event: str, **fields) -> list[dict[str, Any]]:
        """The log lines of an event that have these fields."""
        lines = [json.loads(line) for line in self.process.output.splitlines() if line[:1] + line[-1:] == "{}"]
        return [line for line in lines if line["event"] == event and fields.items() <= line.items()]

    def logs(self, event: str, meanwhile=None, **fields) -> dict[str, Any]:
        """Wait for such a line."""

        def found():
            code = self.process.code
            lines = self.events(event, **fields)
            assert lines or code is None, f"{self.process} exited with {code}"
            return lines

        return until(found, lambda: f"{event} {fields} from {self.process}", meanwhile)[-1]

    @property
    def url(self) -> str:
        return self.logs("listening", service="api")["address"].replace("0.0.0.0", "127.0.0.1")

    def page(self, path: str) -> tuple[int, str]:
        return request(f"http://{self.logs('pages')['address']}{path}")

    def metric(self, name: str) -> list[tuple[dict[str, str], float]]:
        lines = [line for line in self.page("/metrics")[1].splitlines() if line.startswith(name)]
        families = text_string_to_metric_families("\n".join(lines))
        return [(row.labels, row.value) for family in families for row in family.samples if row.name == name]

    def components(self) -> set[str]:
        """The components that have been started, by their metrics."""
        return {
            " from ".join(filter(None, (row["service"], row.get("origin")))) for row, _ in self.metric("finality_ready")
        }

    def runs(self, *components: str, meanwhile=None) -> None:
        """Wait until exactly these components run and the process is ready."""

        def is_so() -> bool:
            assert self.process.code is None, f"{self.process} exited with {self.process.code}"
            return self.components() == {"serve", *components} and self.page("/readyz")[0] == 200

        until(is_so, lambda: f"{components}: {self.components()}, {self.page('/readyz')}, {self.process}", meanwhile)

    def get(self, path: str):
        """The JSON response, or None while the API does not have it."""
        status, text = request(f"{self.url}/api/v1/{path}", token=self.token)
        assert status in (200, 404, 503), text
        return json.loads(text) if status == 200 else None

    def status(self, path: str) -> int:
        """The HTTP status of a request to the API."""
        return request(f"{self.url}/api/v1/{path}", token=self.token)[0]

    def send(self, job: str, phase: str, **fields) -> None:
        event = {"job": job, "phase": phase, **fields}
        assert request(f"{self.url}/api/v1/events/canonical", event, self.token) == (202, '{"records":1}')

    def shows(self, job: str, outcome: str) -> None:
        """Wait until the API lists the job with this outcome."""

        def outcomes():
            page = self.get(f"jobs?tenant={job.partition('/')[0]}")
            return {row["key"]: row["outcome"] for row in page["jobs"]} if page else {}

        until(lambda: outcomes().get(job) == outcome, lambda: f"{job} to be {outcome}: {outcomes()}, {self.process}")
