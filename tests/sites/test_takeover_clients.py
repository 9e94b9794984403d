"""Programs that know nothing of Finality move to another site as the page on takeovers says: nothing is lost to them,
and nothing comes twice."""

from __future__ import annotations

import json
from collections.abc import Callable

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from support.cases.site_case import SiteCase
from support.waiting import until

PHASES = ("RUNNING", "SUCCEEDED")


class Reader:
    """Reads outcomes with a plain consumer, and remembers the last index of each partition beside its results."""

    def __init__(self) -> None:
        self.last: dict[str, int] = {}
        self.jobs: list[str] = []

    def read(self, servers: str, topic: str, wanted: set[str]) -> None:
        """From the beginning of the topic, until it knows all that is wanted."""
        config = {"bootstrap.servers": servers, "group.id": "dashboard", "isolation.level": "read_committed"}
        consumer = Consumer(config)
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(2)])

        def look() -> None:
            for message in consumer.consume(500, 0.2):
                headers = dict(message.headers() or ())
                partition = headers["fn-partition"].decode()
                index = int(headers["fn-index"])
                if message.error() is None and index > self.last.get(partition, 0):
                    self.last[partition] = index
                    if headers["ce_type"] == b"dev.finality.outcome.v1":
                        self.jobs.append(json.loads(message.value())["job"])

        until(lambda: wanted <= set(self.jobs), lambda: f"{len(wanted - set(self.jobs))} outcomes at {servers}", look)
        consumer.close()


def send(servers: str, topic: str, jobs: list[str]) -> None:
    """A producer tells how jobs went."""
    producer = Producer({"bootstrap.servers": servers})
    for job in jobs:
        for at, phase in enumerate(PHASES):
            event = {"job": job, "phase": phase, "at": str(1_800_000_000_000_000_000 + at)}
            producer.produce(topic, json.dumps(event), job)
    assert producer.flush(60) == 0


@pytest.mark.parametrize("kind", ["planned", "forced"])
def test_producers_and_consumers_switch_sites_without_loss(sites: Callable[..., SiteCase], kind: str) -> None:
    here = sites(sources=("canonical",))
    first = here.site
    second = here.dr
    topic = first.names.raw("canonical")
    outcomes = first.names.topic("outcomes")
    near = [here.launch("reconciler", "--lease-ms", "1000"), here.launch("ingest"), here.launch("projector")]
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    here.launch("projector", "--site", "dr")
    jobs = [f"default/canonical/x/run/{number}" for number in range(90)]
    reader = Reader()
    send(first.kafka.servers, topic, jobs[:30])
    reader.read(first.kafka.servers, outcomes, set(jobs[:30]))
    if kind == "forced":
        until(lambda: not here.differences(), "the copy")  # so that the reader saw nothing behind the fork
        for service in near:
            service.kill()
        here.take_over("--forced", "--fenced", "killed")
    else:
        here.take_over("--planned")
    send(first.kafka.servers, topic, jobs[30:60])  # it has not heard of the move yet
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    here.finality("run", "ingest", "--site", "dr")
    send(second.kafka.servers, topic, jobs[60:])
    reader.read(second.kafka.servers, outcomes, set(jobs))
    assert sorted(reader.jobs) == sorted(jobs)
