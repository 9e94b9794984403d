"""`compose.yaml` with its witness loses the active site under load, and no command is typed.

HTTP producers report to each API, and a Kafka producer follows a DNS name that moves with the health check.
"""

from __future__ import annotations

import json
import re
import shutil
import time
from contextlib import ExitStack, suppress

import pytest

from finality.settings import load_context
from serve.served import request
from support.engine.project import HOST, Project, running
from support.tree import ROOT
from support.unattended import OutcomeTable, Reporter
from support.waiting import until
from support.workloads.network import inside_network

pytestmark = pytest.mark.release

URLS = {"primary": "http://127.0.0.1:8080", "dr": "http://127.0.0.1:8081"}
PRIMARY = ("ingest", "r1", "r2", "r3", "projector", "copier-primary", "validator", "api")
SERVERS = ("kafka-primary", "valkey-primary")
PARTITIONS = 4
TIMEOUT_S = 400
PRODUCER = """
import itertools, json, time
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": "kafka-active:9092", "log_level": 0})
for number in itertools.count():
    job = f"default/canonical/kafka/run/{number}"
    event = json.dumps({"job": job, "phase": "SUCCEEDED", "at": time.time()})
    producer.produce("finality.raw.canonical", event, job, on_delivery=lambda error, _, job=job: error or print(job))
    producer.poll(0)
    time.sleep(0.1)
"""


def with_witness(source, folder):
    """Enable the table [failover] in a copy of a shipped configuration."""
    copy = folder / source.name
    copy.write_text(re.sub(r"(?m)^# (\[failover\]|witness = )", r"\1", source.read_text()))
    copy.chmod(0o644)
    return copy


class Network:
    """Changes which networks the containers are on."""

    def __init__(self, engine):
        self._engine = engine
        self._left = []

    def cut_primary_off(self):
        for service in (*PRIMARY, *SERVERS):
            self._leave("dr" if service in ("validator", "api") else "link", service)
        for service in ("witness", "validator-dr", "api-dr"):
            self._leave("primary", service)

    def heal(self):
        for network, service in self._left:
            self._engine.sh(f"docker network connect --alias {service} finality_{network} finality-{service}-1")

    def point_name_at(self, site):
        """Move the name `kafka-active`, which only the Kafka producer resolves."""
        other = "dr" if site == "primary" else "primary"
        self._engine.run(f"docker network disconnect --force producers finality-kafka-{other}-1")
        self._engine.sh(
            f"docker network connect --alias kafka-active --alias kafka-{site} producers finality-kafka-{site}-1"
        )

    def _leave(self, network, service):
        self._engine.sh(f"docker network disconnect finality_{network} finality-{service}-1")
        self._left.append((network, service))


def active_sites():
    found = []
    for site, url in URLS.items():
        with suppress(OSError):
            found += [site] if request(f"{url}/api/v1/health/active")[0] == 200 else []
    assert len(found) < 2
    return found


@pytest.mark.parametrize("fault", ["killed", "cut off"])
def test_the_standby_takes_over_and_the_old_site_rejoins(engine, tmp_path, fault):
    settings = with_witness(ROOT / "deploy/compose/finality.toml", tmp_path)
    host = with_witness(HOST, tmp_path)
    project = Project(engine, config=host, is_patient=False, COMPOSE_SETTINGS=str(settings), COMPOSE_PROFILES="witness")
    network = Network(engine)
    with inside_network(engine.network), running(project), ExitStack() as ending:
        made = project.finality(
            "api", "token", "add", "--name", "jobs", "--role", "producer", "--tenant", "*", "--json"
        )
        project.compose("--profile witness --profile api up --wait")
        until(lambda: active_sites() == ["primary"], "the first backing", timeout_s=TIMEOUT_S)
        engine.sh("docker network create producers")
        ending.callback(engine.run, "docker network rm producers")
        for site in URLS:
            ending.callback(engine.run, f"docker network disconnect --force producers finality-kafka-{site}-1")
        network.point_name_at("primary")
        start = (
            'docker run --detach --name producer --network producers --entrypoint python3 "$FINALITY_IMAGE" -uc "$CODE"'
        )
        engine.sh(start, CODE=PRODUCER)
        ending.callback(engine.run, "docker rm --force producer")
        reporter = Reporter(URLS, made.document["token"])
        ending.callback(reporter.stop)
        table = OutcomeTable({name: row.kafka for name, row in load_context(str(host)).sites.items()})
        ending.callback(table.stop)

        def await_flow(since_s):
            return until(
                lambda: table.recovery_s(reporter.sent_at_s, since_s, PARTITIONS), "outcomes", timeout_s=TIMEOUT_S
            )

        def produced():
            return engine.sh("docker logs producer").split()

        await_flow(time.monotonic())
        until(produced, "the Kafka producer")
        if fault == "killed":
            for service in ("r1", "r2", "r3", "ingest", "standby"):  # A rolling upgrade must cause no failover.
                project.compose(f"up --detach --wait --no-deps --force-recreate {service}")
            await_flow(time.monotonic())
            assert active_sites() == ["primary"]
            project.compose(f"kill {' '.join((*PRIMARY, *SERVERS))}")
        else:
            network.cut_primary_off()
        until(lambda: active_sites() == ["dr"], "the failover", timeout_s=TIMEOUT_S)
        network.point_name_at("dr")
        await_flow(time.monotonic())
        count = len(produced())
        until(lambda: len(produced()) > count + 50, "the Kafka producer at dr", timeout_s=TIMEOUT_S)
        if fault == "killed":
            project.compose("--profile witness --profile api up --detach --no-deps " + " ".join((*SERVERS, *PRIMARY)))
        else:
            assert request(f"{URLS['primary']}/api/v1/health/accepting")[0] == 503
            assert "not_backed" in project.compose("logs r1")
            network.heal()

        def status():
            return project.finality("site", "status", "--json")

        until(lambda: status().code == 0, lambda: json.dumps(status().document)[:3000], timeout_s=TIMEOUT_S)
        assert [(row["role"], row["generation"]) for row in status().document["sites"]] == [
            ("standby", 2),
            ("active", 1),
        ]
        await_flow(time.monotonic())
        reporter.stop()
        assert {job.split("/")[2] for job in reporter.acknowledged} == set(URLS)
        table.await_all(reporter.acknowledged | dict.fromkeys(produced(), "SATISFIED"))


def test_with_a_user_for_each_service_the_old_site_asks_for_permissions(engine, tmp_path):
    settings = str(with_witness(ROOT / "deploy/compose/finality.toml", tmp_path))
    secrets = ROOT / ".finality" / "secured"
    overlay = "deploy/compose/secured/compose.yaml"
    project = Project(engine, overlay, config=secrets / "host.toml", is_patient=False, COMPOSE_PROFILES="witness")

    def await_log(service, text):
        until(lambda: text in project.compose(f"logs {service}"), f"{text} from {service}", timeout_s=TIMEOUT_S)

    with ExitStack() as ending:
        if secrets.exists():
            ending.callback(engine.sh, "deploy/compose/secured/make")
        else:
            ending.callback(shutil.rmtree, secrets, ignore_errors=True)
        engine.sh("deploy/compose/secured/make", COMPOSE_SETTINGS=settings)
        ending.enter_context(running(project))
        await_log("validator", "alerts_begin")
        project.do("site", "pause", "--for", "1s")
        project.compose("kill kafka-primary")
        await_log("validator-dr", "alerts_begin")
        project.start("kafka-primary")
        await_log("r1", "primary cannot become the standby, because it could not create its new topics")
