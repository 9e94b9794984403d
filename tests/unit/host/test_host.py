"""The host with stand-in components, each scenario in its own process: isolation, exit codes, draining and health."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from prometheus_client.parser import text_string_to_metric_families

from support.waiting import until

PROGRAM = """
import sys, threading, time
from math import inf
from pathlib import Path
from finality.core import errors
from finality.host.host import Host
from finality.host.runner import Policy, Runner
from finality.runtime.log_lines import open_lines
from finality.runtime.service_log import SERVICE_LOG

restarts = Path("restarts").exists()

class Part:
    def __init__(self, work):
        self.work, self.steps = work, 0
    def step(self):
        self.steps += 1
        time.sleep(0.01)
        self.work(self)
        return 0
    def metrics(self):
        return []
    def close(self):
        SERVICE_LOG.event("closed", "closed")

def works(part):
    if part.steps == 20:
        SERVICE_LOG.event("worked", "worked")

def waits(part=None):
    raise errors.Retry("no broker answers")

def fails(part):
    if Path("fail").exists():
        raise eval(sys.argv[1], vars(errors))

def start_all():
    builds = {
        "working": lambda: Part(works),
        "waiting": lambda: Part(waits),
        "starting": waits,
        "blocked": threading.Event().wait,
        "failing": lambda: Part(fails),
    }
    for name, build in builds.items():
        policy = Policy(inf, may_be_fenced=True, gates_readiness=name != "starting", restarts=restarts)
        policy = policy._replace(is_optional=Path("optional").exists())
        host.start(Runner({"service": name, "site": "a"}, build, policy))
    return Part(lambda part: None)

labels = {"service": "main", "site": "a"}
host = Host(open_lines(SERVICE_LOG, "json", "info", **labels))
try:
    host.run(Runner(labels, start_all, Policy(inf, is_main=True)), "127.0.0.1:0")
except errors.FinalityError as error:
    sys.exit(error.exit_code)
"""
BUILT = {"main", "working", "waiting", "failing"}


class Hosted:
    def __init__(self, folder, error):
        self.folder = folder
        with (folder / "log").open("wb") as log:
            self.process = subprocess.Popen([sys.executable, "-c", PROGRAM, error], cwd=folder, stderr=log)

    def lines(self, event):
        rows = [json.loads(row) for row in (self.folder / "log").read_text().splitlines() if row[:1] + row[-1:] == "{}"]
        return [row for row in rows if row["event"] == event]

    def services(self, event):
        return {row["service"] for row in self.lines(event)}

    def page(self, path):
        try:
            with urlopen(f"http://{self.lines('pages')[0]['address']}{path}", timeout=30) as answer:
                return answer.status, answer.read().decode()
        except HTTPError as error:
            return error.code, error.read().decode()

    def fail(self):
        (self.folder / "fail").touch()


@pytest.fixture
def hosted(tmp_path):
    made = []

    def start(error="None"):
        made.append(host := Hosted(tmp_path, error))
        until(lambda: host.services("worked") and len(host.services("waiting")) == 2, "work beside waiting components")
        until(lambda: host.services("running") == BUILT, "all components that can be built")
        return host

    yield start
    for host in made:
        host.process.kill()
        host.process.wait()


def test_waiting_components_stall_no_other_and_sigterm_drains_all(hosted):
    host = hosted()
    assert host.services("worked") == {"working"}
    assert host.services("waiting") == {"waiting", "starting"}
    assert host.page("/livez") == (200, "ok\n")
    reasons = "waiting: no broker answers; blocked: the service is starting\n"
    until(lambda: host.page("/readyz") == (503, reasons), "both reasons")
    text = host.page("/metrics")[1]
    assert text.count("# TYPE finality_ready ") == 1
    (ready,) = [row for row in text_string_to_metric_families(text) if row.name == "finality_ready"]
    assert {row.labels["service"] for row in ready.samples if row.value} == {"main", "working", "failing"}
    assert len(ready.samples) == 6

    host.process.send_signal(signal.SIGTERM)
    assert host.process.wait(60) == 0
    assert host.services("closed") == host.services("stopped") == BUILT


@pytest.mark.parametrize(("error", "code"), [("IntegrityFault('LOG_SHRUNK', 'gone')", 4), ("KeyError('bug')", 1)])
def test_a_fatal_error_drains_the_others_and_sets_the_exit_code(hosted, error, code):
    host = hosted(error)
    host.fail()
    assert host.process.wait(60) == code
    assert [(row["service"], row["exit_code"]) for row in host.lines("failed")] == [("failing", code)]
    assert host.services("closed") == BUILT


@pytest.mark.parametrize("error", ["IntegrityFault('LOG_SHRUNK', 'gone')", "UsageError('it is empty')"])
def test_no_error_of_an_optional_component_ends_the_process(hosted, tmp_path, error):
    (tmp_path / "optional").touch()
    host = hosted(error)
    host.fail()
    until(lambda: len(host.lines("running")) > len(BUILT) or host.process.poll() is not None, "a restart")
    assert host.process.poll() is None
    assert host.services("component_failed") == host.services("closed") == {"failing"}


def test_a_component_that_loses_its_role_does_not_end_the_process(hosted):
    host = hosted("Fenced('another site is active')")
    host.fail()
    until(lambda: host.services("stopped") and "failing" not in host.page("/metrics")[1], "the component to stop")
    assert host.services("stopped") == {"failing"}
    assert host.process.poll() is None


def test_a_component_that_may_restart_is_built_again_after_an_error(hosted, tmp_path):
    (tmp_path / "restarts").touch()
    host = hosted("KeyError('bug')")
    host.fail()
    until(lambda: len(host.lines("running")) > len(BUILT), "the restart")
    assert host.services("component_failed") == host.services("closed") == {"failing"}
    assert host.page("/livez")[0] == 200


def test_an_integrity_fault_is_fatal_even_in_a_component_that_may_restart(hosted, tmp_path):
    (tmp_path / "restarts").touch()
    host = hosted("IntegrityFault('LOG_SHRUNK', 'gone')")
    host.fail()
    assert host.process.wait(60) == 4


def test_a_damaged_cache_rebuilds_even_a_component_whose_other_errors_end_the_process(hosted):
    host = hosted("CacheDamaged('the file is damaged')")
    host.fail()
    (failure,) = until(lambda: host.lines("component_failed"), "the system alert")
    assert "the file is damaged" in failure["message"]
    (host.folder / "fail").unlink()
    until(lambda: [row["service"] for row in host.lines("running")].count("failing") > 1, "the second start")
    assert host.process.poll() is None
