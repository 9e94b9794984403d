"""After an operator's slip or a partial failure, `finality serve` loses no report and says what is really wrong."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from confluent_kafka.admin import NewPartitions

from finality.core.names import Names
from finality.settings import load_context
from serve.own_topics import command
from serve.served import OPTIONS, Served, request, write_config
from support.cases.running import Running
from support.command import finality
from support.servers.proxy import FaultProxy, Mode
from support.waiting import until

pytestmark = pytest.mark.release
ONLY = ("--only", "ingest,reconciler,api")
JOB = "acme/canonical/prod/run/1"


@pytest.fixture
def skewed(serve, tmp_path):
    """Starts `serve` through `skewed_finality.py`."""
    started = []

    def start(config):
        program = [sys.executable, str(Path(__file__).with_name("skewed_finality.py")), "--config", str(config)]
        words = ["serve", *OPTIONS, *ONLY, "--index", str(tmp_path / "index"), "--partitions", "2"]
        started.append(Running("serve", [*program, *words], tmp_path / "serve.log", tmp_path))
        return Served(started[-1])

    yield start
    for process in started:
        process.kill()


def names_of(config):
    return Names.of(load_context(str(config)).namespace)


def test_missing_topics_give_503_and_exec_keeps_its_report(serve, stack1, kafka, tmp_path):
    config = write_config(tmp_path, stack1)
    site = serve(config, *ONLY)
    site.runs("ingest", "reconciler", "api")
    site.send(JOB, "RUNNING")
    names = names_of(config)
    kafka.delete(names.raw("canonical"))
    environment = {"FINALITY_URL": site.url, "FINALITY_SPOOL": str(tmp_path / "spool")}
    done = finality("exec", "--name", "backup", "--", "false", folder=tmp_path, **environment)
    assert "it will be sent in the background, or by the next call" in done.err
    assert names.raw("canonical") in site.logs("reports_not_stored")["message"]

    kafka.create(names.raw("canonical"), 1, {})
    until(lambda: finality("exec", "--flush", folder=tmp_path, **environment).code == 0, "the spool to be sent")
    until(lambda: "VIOLATED" in str(site.get("jobs?tenant=default")), "the outcome")

    kafka.delete(names.notes)
    status, text = request(f"{site.url}/api/v1/ping/backup/fail")
    assert status == 503, text


def test_partitions_that_were_added_to_the_input_topic_are_reported_and_left_empty(serve, stack1, kafka, tmp_path):
    config = write_config(tmp_path, stack1)
    site = serve(config, *ONLY)
    site.send(JOB, "FAILED")
    site.shows(JOB, "VIOLATED")
    site.process.stop()
    topic = names_of(config).topic("input")
    kafka.admin.create_partitions([NewPartitions(topic, 4)])[topic].result(30)

    site = serve(config, *ONLY)
    assert "has 4 partitions, but this installation uses only the first 2" in site.logs("partitions_unused")["message"]
    site.send(f"{JOB}0", "FAILED")
    site.shows(f"{JOB}0", "VIOLATED")


def test_site_reports_clock_skew_rejected_by_brokers_and_resumes(serve, skewed, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    serve.configs.add(config)
    site = skewed(config)
    site.runs("ingest", "reconciler", "api")
    (tmp_path / "ahead").touch()
    events = [{"job": f"{JOB}{'0' * number}", "phase": "FAILED"} for number in range(50)]
    assert request(f"{site.url}/api/v1/events/canonical", events)[0] == 202
    assert "this machine's clock is too far" in site.logs("waiting", service="ingest")["message"]
    assert "this machine's clock is too far" in site.page("/readyz")[1]
    (tmp_path / "ahead").unlink()
    site.shows(JOB, "VIOLATED")


def test_the_active_site_is_ready_while_its_standby_is_unreachable(serve, skewed, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    serve.configs.add(config)
    command(config, "setup", "apply", "--partitions", "2")
    with FaultProxy(0) as gone:
        gone.mode = Mode.REFUSE
        alone = tmp_path / "alone.toml"
        alone.write_text(config.read_text().replace(stack1.cluster("dr").bootstrap, f"127.0.0.1:{gone.port}"))
        site = skewed(alone)
        assert "dr cannot be read from primary" in site.logs("alert", alert="SITE_UNAVAILABLE")["message"]
        until(lambda: site.page("/readyz")[0] == 200, lambda: str(site.page("/readyz")), timeout_s=15)
        assert request(f"{site.url}/api/v1/ping/backup")[0] == 503, "The standby may hold tokens."
