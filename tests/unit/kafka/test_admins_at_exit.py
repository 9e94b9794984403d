"""A process exits cleanly while an admin client is still open and has unanswered requests."""

from __future__ import annotations

import socket
import subprocess
import sys

import pytest

# The C library's exit handler keeps the process alive for a second after the interpreter has gone.
PRELUDE = """
import ctypes, sys, threading, time
from confluent_kafka import TopicCollection
from finality.kafka.client.connection import KafkaSettings, open_admin

libc = ctypes.CDLL(None)
getattr(libc, "__cxa_atexit")(libc.usleep, ctypes.c_void_p(1_000_000), None)
settings = KafkaSettings.of({"bootstrap.servers": sys.argv[1]})
admin = open_admin(settings, "test")

def in_background(work):
    threading.Thread(target=work, args=(admin,), daemon=True).start()
"""
UNANSWERED = """
for tenths in range(1, 50):
    admin.describe_topics(TopicCollection(["input"]), request_timeout=tenths / 10)
in_background(lambda kept: time.sleep(60))
"""
STILL_ASKING = """
def ask(client):
    while True:
        client.describe_topics(TopicCollection(["input"]), request_timeout=0.5)
        time.sleep(0.001)

in_background(ask)
time.sleep(0.1)
"""
STILL_OPENING = """
def open_more(client):
    kept = []
    while True:
        kept.append(open_admin(settings, "test"))
        kept[-1].describe_topics(TopicCollection(["input"]), request_timeout=0.5)
        time.sleep(0.02)

in_background(open_more)
time.sleep(0.1)
"""
STILL_WAITING = """
def wait_for_answers(client):
    answers = [client.describe_topics(TopicCollection(["input"]), request_timeout=n / 10) for n in range(1, 50)]
    for answer in answers:
        error = answer["input"].exception()
        assert error.args[0].name() == "_TIMED_OUT", error

in_background(wait_for_answers)
time.sleep(0.1)
"""
CASES = {"unanswered": UNANSWERED, "asking": STILL_ASKING, "opening": STILL_OPENING, "waiting": STILL_WAITING}


@pytest.mark.parametrize("case", CASES)
def test_process_exits_cleanly_with_pending_admin_requests(case):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        command = [sys.executable, "-c", PRELUDE + CASES[case], address]
        ended = subprocess.run(command, check=False, capture_output=True, text=True, timeout=120)
    assert ended.returncode == 0
    assert ended.stderr == ""
