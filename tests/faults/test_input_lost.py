"""Retention overtakes the reconciler and the projector while ingest keeps running."""

from __future__ import annotations

import json

from confluent_kafka import Producer

from finality.kafka.alerts_topic import read_alerts
from finality.kafka.client.read_to_end import end_offsets
from finality.site.dead_letters import letters_of
from support.servers.aging import age, mark
from support.waiting import until

JOB = "default/canonical/default/run/"


def send(here, *values):
    """Send records, and wait until ingest has appended them."""
    before = here.events()
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    for value in values:
        producer.produce(here.site.names.raw("canonical"), value, partition=0)
    assert producer.flush(60) == 0
    until(lambda: here.events() >= before + len(values), "ingest")


def events(name, count, phase="SUCCEEDED"):
    return [
        json.dumps({"job": f"{JOB}{name}-{number}", "phase": phase, "at": "1700000000000000000"})
        for number in range(count)
    ]


def outcomes(here):
    here.watch.read()
    return sorted(job.removeprefix(JOB) for job, said in here.watch.latest_outcomes.items() if said)


def test_voters_of_fold_version_4_agree_after_an_accepted_loss(case):
    here = case(log_time="events", sources=("canonical",), voters=("r1", "r2"), fold_version=4, partitions=1)
    here.launch("ingest")
    voters = [here.launch("reconciler", "--replica", name, "--lease-ms", "1000") for name in here.voters]
    send(here, *events("early", 3), *events("open", 1, "RUNNING"), b"\xff day one")
    until(lambda: any(b'"kind":"rejected"' in row.value for row in here.records("log", 0)), "the first entries")
    for voter in voters:
        voter.stop()
    send(here, *events("lost", 5))
    old = mark(here.site)
    send(here, *events("retained", 2), b"\xff day eight")  # Their session names a lost record as its predecessor.

    age(here.site, 8, old)
    refused = here.launch("reconciler")
    refused.assert_exits(4)
    assert f"offsets 0 to {old[here.site.names.topic('input'), 0] - 1}" in refused.output
    here.finality("site", "accept-loss").assert_exits(0)
    here.launch("reconciler", "--replica", "r1", "--lease-ms", "1000").wait_for_line("ready")
    end = end_offsets(here.kafka, here.site.names.topic("input"))[0]
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    producer.produce(here.site.names.raw("canonical"), events("open", 1)[0], partition=0)
    assert producer.flush(60) == 0
    until(lambda: end_offsets(here.kafka, here.site.names.topic("input"))[0] > end, "an event after the loss")
    here.launch("reconciler", "--replica", "r2", "--lease-ms", "1000")  # It starts later, and must compute the same.
    wanted = ["early-0", "early-1", "early-2", "open-0", "retained-0", "retained-1"]
    until(lambda: outcomes(here) == wanted, lambda: str(outcomes(here)))
    until(
        lambda: any(b'"topic":"input:primary:1"' in row.value for row in here.records("log", 0)), "the loss in the log"
    )
    assert not [told for told in read_alerts(here.kafka, here.site.names).values() if told.alert.name == "QUARANTINED"]

    here.launch("projector")  # The site's first one: the bytes of the first dead letter are gone.
    until(lambda: [letter.value for letter in letters_of(here.site)] == [b"", b"\xff day eight"], "both dead letters")
    expired = next(iter(letters_of(here.site)))
    assert "retention deleted the record" in expired.fault["detail"]
    replay = here.finality("dead-letters", "replay", expired.place)
    replay.assert_exits(1)
    assert "send the event again" in replay.output
