"""A real Kafka Streams application in `outputs.sync_groups` moves to the other site, and raises no system alert."""

from __future__ import annotations

import os
from contextlib import contextmanager
from pathlib import Path

import pytest

from finality.settings import load_context
from serve.own_topics import command
from serve.served import write_config
from support.cases.running import Running
from support.servers.kafka_programs import jars_of
from support.waiting import until

pytestmark = pytest.mark.release


def test_a_streams_application_is_synchronized_without_an_alert(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    namespace = load_context(str(config)).namespace
    config.write_text(f'{config.read_text()}[outputs]\nsync_groups = ["{namespace}"]\n')
    command(config, "setup", "apply", "--partitions", "2")
    primary = serve(config)
    dr = serve(config, site="dr")
    until(lambda: primary.page("/readyz")[0] == 200, "the site")

    @contextmanager
    def application(site):
        java = [
            "java",
            "-cp",
            os.pathsep.join(map(str, jars_of("streams"))),
            str(Path(__file__).with_name("PrintKeys.java")),
        ]
        words = [stack1.cluster(site).bootstrap, namespace, rf"^{namespace}\.outcomes(\.g[0-9]+)?$"]
        process = Running("Kafka Streams", [*java, *words], tmp_path / f"streams-{site}.log", tmp_path)
        try:
            yield process
        finally:
            process.kill()

    def read_by(process, prefix):
        jobs = [f"acme/canonical/prod/run/{prefix}-{number}" for number in range(10)]
        for job in jobs:
            primary.send(job, "FAILED")
        until(lambda: all(f"key {job}" in process.output for job in jobs), lambda: f"the outcomes at {process}")

    with application("primary") as first:
        read_by(first, "before")
        rounds = set()

        def note_round():
            rounds.update(at_s for _, at_s in dr.metric("finality_group_synced_timestamp_seconds"))

        until(lambda: len(rounds) > 8 or dr.events("group_not_synced"), "eight rounds of the sync", note_round)
    assert primary.events("group_not_synced") + dr.events("group_not_synced") == []
    with application("dr") as second:
        read_by(second, "after")
        assert "before" not in second.output
