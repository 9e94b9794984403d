"""Ingest while brokers die.

Kafka's own VerifiableProducer writes to a source topic meanwhile. It says which values the brokers acknowledged, and
where. Each of them must be in the input exactly once, after acceptance and the dropping of repeats. They are no job
events, so they go in as rejected records with their bytes.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from finality.core.records import Coordinate
from finality.kafka.client.read_to_end import describe
from finality.lab.stack import Stack
from finality.verify import CheckFailure, check_sent
from support.cases.case_fixtures import case_with_broker_restart
from support.cases.fault_case import Case
from support.cases.running import Running
from support.cases.workload import SOURCE
from support.servers.kafka_programs import jars_of, java_command
from support.waiting import until

TOOL = "org.apache.kafka.tools.VerifiableProducer"


@pytest.fixture
def whole(stack3: Stack, tmp_path: Path) -> Iterator[Case]:
    """A case on three brokers, all of which are running when it is over."""
    with case_with_broker_restart(stack3, tmp_path, log_time="events") as here:
        yield here


def _acknowledged(producer: Running) -> list[dict[str, Any]]:
    """What the tool said of each value that was acknowledged: value, partition, offset."""
    lines = producer.output.splitlines()
    return [json.loads(line) for line in lines if '"producer_send_success"' in line and line.endswith("}")]


@pytest.mark.parametrize(
    ("values", "rate", "deaths"),
    [(5_000, 400, 1), pytest.param(100_000, 1_000, 6, marks=pytest.mark.release)],
)
def test_every_value_that_was_acknowledged_is_in_the_input_once(
    whole: Case, stack3: Stack, tmp_path: Path, values: int, rate: int, deaths: int
) -> None:
    here = whole
    topic = whole.site.names.raw(SOURCE)
    members = [here.launch("ingest"), here.launch("ingest")]
    settings = tmp_path / "producer.properties"
    settings.write_text("retries=100\n")  # On a busy machine, most values can be in flight when the broker dies.
    options = {"topic": topic, "max-messages": values, "throughput": rate, "acks": -1, "command-config": settings}
    words = [word for name, value in options.items() for word in (f"--{name}", str(value))]
    command = java_command(jars_of("tools"), tmp_path, TOOL, "--bootstrap-server", stack3.primary.bootstrap, *words)
    producer = Running("VerifiableProducer", command, tmp_path / "producer.log")

    def supervise() -> None:
        for place, member in enumerate(members):
            if member.code is not None:
                assert member.code == 3, f"{member} ended"
                members[place] = here.launch("ingest")

    def has_acknowledged(count: int) -> bool:
        assert producer.code is None or count <= len(_acknowledged(producer)), f"{producer} ended"
        return len(_acknowledged(producer)) >= count

    for death in range(deaths):
        wanted = values * (death + 1) // (deaths + 2)
        until(lambda: has_acknowledged(wanted), lambda: f"{wanted} values; {producer}", supervise)  # noqa: B023
        until(here.is_in_sync, "three replicas in sync", supervise)
        broker = stack3.brokers()[death % 3]
        broker.kill()
        more = min(len(_acknowledged(producer)) + values // (deaths + 2) // 2, values * 9 // 10)  # it may be far ahead
        until(lambda: has_acknowledged(more), lambda: f"values without {broker.name}; {producer}", supervise)  # noqa: B023
        broker.start(deadline_s=120)
    until(lambda: producer.code is not None, lambda: f"the end of {producer}", supervise, timeout_s=600)
    rows = _acknowledged(producer)
    assert len(rows) > values // 2
    topic_id, partitions = describe(here.kafka, topic)
    sent = {
        (topic_id, partition): [
            (Coordinate(record.offset, 0), record.value or b"") for record in here.records(f"raw.{SOURCE}", partition)
        ]
        for partition in range(partitions)
    }
    total = sum(map(len, sent.values()))

    def judged() -> tuple[list[CheckFailure], Counter[str]]:
        return check_sent(sent, {partition: here.records("input", partition) for partition in range(2)})

    until(lambda: judged()[0] == [], lambda: f"{judged()[0][:3]}; {members[0]}", supervise)
    here.stop()
    findings, dropped = judged()
    assert findings == []
    there = {(place[1], at.offset): value for place, records in sent.items() for at, value in records}
    assert [row for row in rows if there.get((row["partition"], row["offset"])) != row["value"].encode()] == []
    print(f"{len(rows)} of {values} values acknowledged, {total} written; dropped {dict(dropped)}")
