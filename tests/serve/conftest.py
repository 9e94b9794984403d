"""Starts `finality serve` for a test, and removes its processes and topics afterwards."""

from __future__ import annotations

import time
from contextlib import closing
from functools import partial

import pytest

from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.setup.whole_namespace import topic_names
from finality.settings import load_context
from serve.served import OPTIONS, Served
from serve.team_site import TeamSite
from support.cases.running import finality
from support.released_source import start_released
from support.web.alert_receivers import WebhookServer


class Starter:
    """Starts `serve` with a configuration. Each site keeps its job index between starts."""

    def __init__(self, folder):
        self._folder = folder
        self._started = []
        self.configs = set()

    def __call__(self, config, *words, site="primary", source=None):
        """`source` is the unpacked source of an earlier release, which then runs in place of this checkout."""
        start = finality if source is None else partial(start_released, source)
        options = ("--site", site, "--index", str(self._folder / f"{site}.sqlite"), "--partitions", "2", *words)
        log = self._folder / f"serve-{len(self._started)}.log"
        self._started.append(start(log, config, "serve", *OPTIONS, *options))
        self.configs.add(config)
        return Served(self._started[-1])

    def kill_all(self):
        for process in self._started:
            process.kill()


@pytest.fixture
def serve(stack1, tmp_path):
    starter = Starter(tmp_path)
    yield starter
    starter.kill_all()
    for context in (load_context(str(config)) for config in starter.configs):
        for settings in (KafkaSettings.of(row.kafka) for row in context.sites.values()):
            client = open_admin(settings, "test")
            topics = topic_names(settings, f"{context.namespace}.")
            for future in client.delete_topics(topics, operation_timeout=10).values() if topics else ():
                future.exception(30)


@pytest.fixture
def teams(serve, stack1, kafka, tmp_path):
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as receiver:
        yield TeamSite(serve, stack1, kafka, receiver, tmp_path)
