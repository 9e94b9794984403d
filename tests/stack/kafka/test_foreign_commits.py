"""Reading the offsets of a group whose client commits a text beside each of them, as Kafka Streams does."""

from __future__ import annotations

import socket
import struct
from contextlib import closing

from finality.kafka.group_offsets import TRANSLATED, Commit, GroupOffsets
from support.servers.kafka_case import fresh_name


def commit_like_java(servers, group, topic, texts):
    """Commit offset 1 in each partition with an OffsetCommit request of version 2, whose texts have no terminator."""

    def string(content):
        return struct.pack(">h", len(content)) + content

    request = struct.pack(">hhi", 8, 2, 1) + string(b"test") + string(group.encode()) + struct.pack(">i", -1)
    request += string(b"") + struct.pack(">qi", -1, 1) + string(topic.encode()) + struct.pack(">i", len(texts))
    request += b"".join(struct.pack(">iq", partition, 1) + string(text) for partition, text in enumerate(texts))
    host, _, port = servers.rpartition(":")
    with socket.create_connection((host, int(port)), 60) as connection, connection.makefile("rb") as answers:
        connection.sendall(struct.pack(">i", len(request)) + request)
        answer = answers.read(struct.unpack(">i", answers.read(4))[0])
    assert answer[-2:] == bytes(2), "the error code"


def test_a_foreign_text_is_ignored_and_a_marker_is_kept(kafka):
    texts = [b"AgAAAZQ1" * count for count in (1, 2, 3, 5)] + [b"x" * length for length in (12, 20, 28)]
    topic = kafka.topic(len(texts) + 1)
    group = fresh_name()
    wanted = {(topic, partition): Commit(1) for partition in range(len(texts))}
    wanted[topic, len(texts)] = Commit(5, TRANSLATED)
    with closing(GroupOffsets(kafka.settings, group)) as offsets:
        offsets.read([topic], [0])  # This waits for the group's coordinator.
        offsets.move(wanted)
        commit_like_java(kafka.settings.servers, group, topic, texts)
        for _ in range(100):
            assert offsets.read([topic], range(len(wanted))) == wanted
