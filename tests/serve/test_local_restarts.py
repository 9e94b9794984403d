"""`finality serve --local` restarts a server that has died, and leaves alone a stack that an operator has stopped."""

from __future__ import annotations

import signal
import time

import pytest

from finality.lab.stack.server_process import ServerProcess, recorded
from serve.served import OPTIONS, Served, request
from support.cases.running import Running
from support.command import finality
from support.forking.product import COMMAND
from support.servers.environments import clean_variables
from support.waiting import until

pytestmark = pytest.mark.release
BEFORE = "acme/canonical/prod/nightly/1"
AFTER = "acme/canonical/prod/nightly/2"


def test_dead_servers_are_restarted_with_backoff_until_the_stack_is_stopped(tmp_path):
    home = tmp_path / ".finality/stack/local"
    command = [*COMMAND, "serve", "--local", *OPTIONS]
    site = Served(Running("serve", command, tmp_path / "serve.log", tmp_path, clean_variables()))
    try:
        site.send(BEFORE, "FAILED")
        site.shows(BEFORE, "VIOLATED")
        for count, name in enumerate(("redis", "redis", "primary-1"), 1):
            assert ServerProcess(name, home).signal(signal.SIGKILL)
            until(lambda count=count: len(site.events("server_restarted")) == count, lambda: str(site.process))
        event = {"job": AFTER, "phase": "SUCCEEDED"}
        until(lambda: request(f"{site.url}/api/v1/events/canonical", event)[0] == 202, "Kafka to accept an event")
        site.shows(AFTER, "SATISFIED")
        assert BEFORE in finality("jobs", "list", folder=tmp_path).out

        assert finality("stack", "down", "--name", "local", folder=tmp_path).code == 0
        time.sleep(3)  # The watcher looks twice a second, and would log a death at once.
        assert recorded(home) == []
        deaths = [(line["server"], line["delay_s"]) for line in site.events("server_died")]
        assert deaths == [("redis", 1), ("redis", 2), ("primary-1", 1)]
    finally:
        site.process.kill()
        until(lambda: not recorded(home), "the guard to stop Kafka and Redis")
