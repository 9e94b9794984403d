"""A site in containers, the outside systems that it calls, and one job for each optional service."""

from __future__ import annotations

import json
import subprocess
import sys
import time
from contextlib import suppress

import httpx

from support.systems.ci_stand_ins import JenkinsApi
from support.waiting import until
from support.web.raw_servers import RawServer, response
from support.workloads.relay import Relay

TIMEOUT_S = 240
# gRPC connects from pooled threads, which can be in another network namespace. A new process has none of those.
_QUERY_SCALER = """
import sys, grpc
from finality.features.scaling.keda_server import message
asked = message("GetMetricsRequest")(scaledObjectRef={"scalerMetadata": {"fleet": "workers"}})
channel = grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)])
answer = channel.unary_unary("/externalscaler.ExternalScaler/GetMetrics")(asked.SerializeToString(), timeout=60)
print(message("GetMetricsResponse").FromString(answer).metricValues[0].metricValue)
"""


def settings_for(url):
    """The tables that make the services call `OutsideSystems` at this URL."""
    return f"""
[collectors.ci]
kind = "jenkins"
url = "{url}"
interval = "2s"

[alerts.receivers.own]
kind = "alertmanager"
url = "{url}"
"""


class OutsideSystems:
    """One server that is a Jenkins for GET requests, and accepts every POST. It listens at an address of the host."""

    def __init__(self, host, port):
        self.jenkins = JenkinsApi()
        self._server = RawServer()
        self.jenkins.builds["etl"] = []
        self._server.reply = lambda request: self.jenkins(request) if request.method == "GET" else response(200, b"{}")
        self._relay = Relay((host, port), lambda: ("127.0.0.1", self._server.port))

    def posts(self):
        """The path and the body of each POST request, as one line each."""
        return "\n".join(f"{row.target} {row.body.decode()}" for row in self._server.received if row.method == "POST")

    def close(self):
        self._relay.close()
        self._server.close()


class DeployedSite:
    """url: of the API. logs: gives what a failed wait reports."""

    def __init__(self, url, token, logs):
        self.url = url
        self.token = token
        self.logs = logs

    def request(self, method, path, body=None):
        """The JSON response, or None while the API is unreachable, is catching up or does not know the token yet."""
        headers = {"Authorization": f"Bearer {self.token}"}
        with suppress(httpx.TransportError):
            url = self.url + (path if path.startswith("/") else f"/api/v1/{path}")
            answer = httpx.request(method, url, json=body, headers=headers, trust_env=False, timeout=60)
            assert answer.is_success or answer.status_code in (401, 503), answer.text
            return answer.json() if answer.is_success else None
        return None

    def wait(self, condition, what):
        return until(condition, lambda: f"{what}\n{self.logs()}", lambda: time.sleep(1), TIMEOUT_S)

    def send(self, key, phase, **fields):
        self.wait(lambda: self.request("POST", "events/canonical", {"job": key, "phase": phase, **fields}), "the API")

    def job(self, part, **wanted):
        """Wait for a job that has this text in its key or name, and these values."""

        def found():
            rows = (self.request("GET", "jobs?limit=100") or {"jobs": []})["jobs"]
            rows = [row for row in rows if part in row["key"] or part == row["display_name"]]
            return next((row for row in rows if wanted.items() <= row.items()), None)

        return self.wait(found, f"the job {part} with {wanted}")

    def collects_a_build(self, outside):
        build = {"number": 1, "url": "job/etl/1/", "result": "SUCCESS", "building": False, "duration": 1}
        outside.jenkins.builds["etl"] = [build | {"timestamp": time.time_ns() // 10**6}]
        self.job("/jenkins/", phase="SUCCEEDED")

    def alerts_on_a_failure(self, outside):
        self.send("default/canonical/shop/run/alerted", "FAILED", series="alerted-series")
        self.wait(lambda: "alerted-series" in outside.posts(), "the job alert")

    def grows_a_fleet(self, scaler):
        """The fleet `workers` starts with one worker."""
        for number in range(6):
            self.send(f"default/canonical/shop/run/busy-{number}", "RUNNING")

        def size():
            done = subprocess.run([sys.executable, "-c", _QUERY_SCALER, scaler], capture_output=True, check=False)
            assert done.returncode == 0, done.stderr.decode()
            return int(done.stdout)

        self.wait(lambda: size() > 1, "the scaler to ask for more workers")

    def archives_its_log(self, finality):
        """finality: runs a command line in the archiver's container, and returns its output."""

        def records():
            streams = json.loads(finality("archive status --json || true") or "{}").get("streams", ())
            return sum(row["log_records"] for stream in streams for row in stream["partitions"])

        before = self.wait(records, "the first records in the archive")  # The command fails until there are some.
        self.send("default/canonical/shop/run/archived", "FAILED")
        self.wait(lambda: records() > before, "more records in the archive")
