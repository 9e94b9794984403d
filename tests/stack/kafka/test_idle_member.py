"""A group member that has lost its session can become idle and active again. librdkafka could abort the process."""

import os
import signal
import subprocess
import sys

import pytest

from support.servers.kafka_case import fresh_name

PROGRAM = """
import os, signal, subprocess, sys, time
from contextlib import suppress
from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.group_reader import KafkaGroupReader

servers, group, prefix, idle_topic, broker, first = sys.argv[1:]
settings = KafkaSettings.of({"bootstrap.servers": servers})
reader = KafkaGroupReader(settings, group, prefix, (), session_ms=6_000, is_quick=True, idle_topic=idle_topic)


def spend(seconds, is_idle):
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        with suppress(FinalityError):
            reader.idle() if is_idle else reader.poll(10, 0)
        time.sleep(0.02)


while not reader.poll(10, 0.1):
    pass
is_idle = first == "idle"
spend(2, is_idle)
# The session and the cached metadata expire, and the request with which the member joins again gets no answer.
subprocess.run(["sh", "-c", f"kill -STOP {os.getpid()}; sleep 16; kill -STOP {broker}; kill -CONT {os.getpid()}"])
spend(1, is_idle)
for _ in range(4):
    is_idle = not is_idle
    reader.rejoin() if is_idle else None
    spend(0.2, is_idle)
os.kill(int(broker), signal.SIGCONT)
reader.rejoin()
while True:
    with suppress(FinalityError):
        if reader.poll(10, 0.1):
            break
reader.close()
"""


@pytest.mark.release
@pytest.mark.parametrize("first", ["active", "idle"])
def test_a_member_without_a_session_changes_its_role_and_reads_again(kafka, broker_pid, first):
    source = kafka.topic()
    kafka.fill(source, [b"event"])
    words = (kafka.settings.servers, fresh_name(), source[:-1], kafka.topic(), str(broker_pid), first)
    try:
        done = subprocess.run([sys.executable, "-c", PROGRAM, *words], capture_output=True, timeout=120, check=False)
    finally:
        os.kill(broker_pid, signal.SIGCONT)
    assert done.returncode == 0, done.stderr
