"""A source topic is deleted and created again. Its offsets start at 0 again, and none of its events may be lost."""

from __future__ import annotations

import json
import signal

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from finality.kafka.client.connection import open_admin
from finality.kafka.client.group_reader import progress_of
from support.waiting import until


def send(here, topic, batch, count):
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    jobs = [f"default/canonical/default/run/{batch}-{number}" for number in range(count)]
    for job in jobs:
        producer.produce(
            topic, json.dumps({"job": job, "phase": "SUCCEEDED", "at": "1700000000000000000"}), partition=0
        )
    assert producer.flush(60) == 0
    return jobs


def recreate(here, topic):
    client = open_admin(here.kafka, "test")
    client.delete_topics([topic], operation_timeout=30)[topic].result(60)
    until(lambda: client.create_topics([NewTopic(topic, 2)])[topic].exception(60) is None, "the new topic")


def test_every_event_of_a_recreated_source_topic_is_processed(case) -> None:
    here = case(log_time="events", sources=("canonical",))
    topic = here.site.names.raw("canonical")
    group = here.site.names.group("ingest")
    ingest = here.launch("ingest")
    here.launch("reconciler")

    def arrive(jobs):
        def missing():
            here.watch.read()
            return [job for job in jobs if job not in here.watch.latest_outcomes]

        until(lambda: not missing(), lambda: f"{missing()}; {ingest}", timeout_s=45)
        until(lambda: progress_of(here.kafka, group, topic, 0).committed == len(jobs), "the committed offset")

    arrive(send(here, topic, "first", 10))
    recreate(here, topic)  # The new topic ends before ingest's position.
    arrive(send(here, topic, "shorter", 4))
    ingest.signal(signal.SIGSTOP)  # The new topic has passed ingest's position when ingest first sees it.
    recreate(here, topic)
    jobs = send(here, topic, "longer", 15)
    ingest.signal(signal.SIGCONT)
    arrive(jobs)
    assert "was deleted and created again" in ingest.output

    old_id = progress_of(here.kafka, group, topic, 0).topic_id
    ingest.stop()
    recreate(here, topic)
    jobs = send(here, topic, "late-commit", 20)
    late = Consumer({"bootstrap.servers": here.kafka.servers, "group.id": group})
    late.commit(offsets=[TopicPartition(topic, 0, 15, old_id)], asynchronous=False)  # as a slow process would
    late.close()
    ingest = here.launch("ingest")
    arrive(jobs)
