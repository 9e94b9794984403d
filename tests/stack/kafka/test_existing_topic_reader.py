"""The reader of existing topics on a real broker."""

from __future__ import annotations

from finality.core.errors import Retry
from finality.kafka.client.external_topic_reader import ExistingTopicReader
from finality.kafka.client.group_reader import KafkaGroupReader, committed_offset
from finality.kafka.client.read_to_end import describe
from support.waiting import until


def test_the_starting_offset_of_a_quiet_partition_is_committed_after_a_refusal(kafka, monkeypatch):
    topic = kafka.topic(1)
    refused = []
    commit = KafkaGroupReader.commit
    kafka.fill(topic, [b"old", b"old"])

    def refuse_once(reader, offsets):
        if offsets and not refused:
            refused.append(offsets)
            raise Retry("the group is rebalancing")
        commit(reader, offsets)

    monkeypatch.setattr(KafkaGroupReader, "commit", refuse_once)
    reader = ExistingTopicReader(kafka.settings, topic, lambda *_: 2, lambda *place: place[2], lambda *_: None)
    try:
        reader.want([topic])
        until(lambda: reader.poll(10, 0.1) or refused, "the first commit")
        assert reader.poll(10, 0.1) == []
        assert committed_offset(kafka.settings, topic, topic, describe(kafka.settings, topic)[0], 0) == 2
    finally:
        reader.close()
