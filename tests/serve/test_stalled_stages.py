"""On real servers, the watchdog rebuilds a stage whose clients are stuck, and reports one that stays blocked."""

import sys
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import read_to_end
from finality.settings import load_context
from serve.served import OPTIONS, Served
from support.cases.running import Running
from support.command import finality
from support.servers.faulty_link import OBSERVER, FaultKind, LinkFault, linked_stack
from support.servers.kafka_case import fresh_name
from support.waiting import until

pytestmark = pytest.mark.release
STUCK = (sys.executable, str(Path(__file__).with_name("stuck_clients.py")))


@pytest.fixture(scope="module")
def linked(tmp_path_factory):
    with linked_stack(tmp_path_factory.mktemp("linked")) as (stack, links):
        yield stack, links["primary-1"]


@pytest.fixture
def served(linked, tmp_path):
    stack, link = linked
    config = tmp_path / "finality.toml"
    config.write_text(
        f'namespace = "{fresh_name()}"\n[watchdog]\ntimeout = "15s"\n[sites.primary]\n'
        f'kafka = {{"bootstrap.servers" = "{stack.primary.advertised}"}}\nredis = {{url = "{stack.redis_url}"}}\n'
    )
    command = [*STUCK, "--config", str(config), "serve", *OPTIONS, "--partitions", "1"]
    process = Running("serve", command, tmp_path / "serve.log", tmp_path)
    served = Served(process)
    served.context = load_context(str(config))
    served.command = command
    try:
        served.send("acme/canonical/prod/first/1", "SUCCEEDED")
        served.shows("acme/canonical/prod/first/1", "SATISFIED")
        yield served
    finally:
        process.kill()
        link.fail(None)


def published(served):
    kafka = KafkaSettings.of(served.context.sites["primary"].kafka)
    records = read_to_end(kafka, f"{served.context.namespace}.outcomes", 0, isolation="read_committed")
    return [record.key.decode() for record in records if record.key]


def test_a_blocked_projector_is_rebuilt_and_then_fails_the_status_until_it_publishes_again(served, linked, tmp_path):
    def status():
        return finality("--config", served.context.path, "site", "status", folder=tmp_path)

    _, link = linked
    until(lambda: published(served), "the first outcome")
    link.fail(LinkFault(FaultKind.BLACK_HOLE, client="outcomes.sink"))
    served.send("acme/canonical/prod/blocked/1", "FAILED")
    assert "writing outcomes partition 0" in served.logs("stalled", stage="projector")["message"]
    served.logs("component_stalled")
    until(lambda: "COMPONENT_STALLED: the projector" in status().err, "the alert in the site's status")
    assert status().code == 1

    link.fail(None)
    served.logs("failure_resolved")
    until(lambda: status().code == 0, "a healthy status")
    assert published(served) == ["acme/canonical/prod/first/1", "acme/canonical/prod/blocked/1"]
    assert {line["stage"] for line in served.events("stalled")} == {"projector"}


def test_the_status_fails_right_after_a_restart_while_the_projector_cannot_write(served, linked, tmp_path):
    def status():
        return finality("--config", served.context.path, "site", "status", folder=tmp_path)

    _, link = linked
    until(lambda: published(served), "the first outcome")
    served.process.stop()
    link.fail(LinkFault(FaultKind.BLACK_HOLE, client="outcomes.sink"))
    restarted = Served(Running("serve", served.command, tmp_path / "restarted.log", tmp_path))
    try:
        restarted.logs("recovered")
        done = status()
        assert done.code == 1, done
        assert "the projector" in done.err, done
        link.fail(None)
        until(lambda: status().code == 0, lambda: f"a healthy status; {status()}")
    finally:
        restarted.process.kill()


def test_ingest_resumes_although_the_shared_admin_client_stays_stuck(served, linked, tmp_path):
    stack, _ = linked
    (tmp_path / "stick").touch()
    until(lambda: not (tmp_path / "stick").exists(), "the stuck client")

    # Another member takes some source partitions for a moment. To get them back, ingest must describe their topics.
    namespace = served.context.namespace
    options = {
        "bootstrap.servers": stack.primary.advertised,
        "client.id": OBSERVER,
        "group.id": f"{namespace}.ingest",
        "partition.assignment.strategy": "cooperative-sticky",
        "enable.auto.commit": False,
    }
    with closing(Consumer(options)) as member:
        member.subscribe([f"^{namespace}[.]raw[.].+"])
        until(member.assignment, "a rebalance", lambda: member.poll(0.1))

    served.logs("waiting", service="ingest")
    served.send("acme/canonical/prod/later/1", "FAILED")
    served.shows("acme/canonical/prod/later/1", "VIOLATED")
    assert served.events("component_stalled") == []
