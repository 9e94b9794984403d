"""Contracts, Sources and tokens survive takeovers whose command died, and then a restore."""

from __future__ import annotations

import json
import time

import pytest

from finality.core.interfaces import ActiveSite
from finality.features.actions.request_store import pause_of
from finality.features.topics.apply import read_catalog
from finality.kafka.notes_topic import read_notes
from finality.kafka.send_command import read_control
from finality.settings import load_context
from finality.site.open_site import open_site
from finality.site.takeover.epoch_command import order
from serve.own_topics import all_jobs, apply_source, command, records_of, without_standby
from serve.served import request, write_config
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until

pytestmark = pytest.mark.release
CONTRACT = """\
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly, tenant: acme}
spec: {selector: {source: canonical}, targetState: {phase: SUCCEEDED}, deadline: %s}
"""


def read_a_source_that_missed_the_standby(config, site, topic):
    """Only the second record is written after the Source was applied."""
    kafka = KafkaCase(site.kafka)
    producer = kafka.appender(kafka.create(topic, 1, {}))
    for number, record in enumerate(records_of(0, 2)):
        if number:
            with without_standby(config) as alone:
                apply_source(alone, "runs", f"topics: [{topic}], start: latest")
        producer.append(0, None, json.dumps(record).encode(), ())
        producer.flush(30)
    producer.close()


def test_contracts_sources_and_tokens_survive_failover_and_restore(serve, stack1, tmp_path):
    topic = fresh_name()
    config = write_config(tmp_path, stack1, ("primary", "dr"), f'[topics.allow]\nacme = ["{topic}"]\n')
    primary = serve(config)
    context = load_context(str(config))
    primary.logs("alerts_begin")
    first, second = (open_site(context, name) for name in ("primary", "dr"))
    read_a_source_that_missed_the_standby(config, second, topic)
    dr = serve(config, site="dr")
    until(lambda: not read_catalog(context).current()[0].version.unreached, lambda: f"the offsets: {dr.process}")
    dr.logs("running", replica="r1")

    order(first, ActiveSite(2, "dr", 1))  # This is all that a command does before it is killed.
    dr.logs("alerts_begin")
    assert [key.rpartition("/")[2] for key in until(lambda: all_jobs(dr), "the Source's job")] == ["r1"]
    for deadline, *words in (("1h", "contracts", "apply"), ("2h", "rollouts", "start", "--history", "none")):
        (tmp_path / "contract.yaml").write_text(CONTRACT % deadline)
        command(config, *words, "contract.yaml")

    def trail():
        rows = command(config, "audit", "--json").document["changes"]
        return [row for row in rows if row["kind"] in ("contract", "rollout")]

    before = trail()
    until(lambda: read_control(first.kafka, first.names).last == (2, 2), "the commands at the standby")
    dr.process.kill()
    order(first, ActiveSite(3, "primary", 1), "killed")
    until(lambda: len(primary.events("alerts_begin")) == 2, lambda: f"the failover: {primary.process}")
    assert "nightly" in command(config, "contracts", "list").out
    assert "running" in command(config, "rollouts", "status").out
    assert trail() == before
    assert len(before) == 2
    assert_restorable(serve, stack1, config)


def assert_restorable(serve, stack, config):
    words = ("api", "token", "add", "--name", "producer", "--role", "operator", "--tenant", "acme", "--json")
    token = command(config, *words).document["token"]
    archive = config.with_name("archive")
    serve.kill_all()
    config.write_text(f'{config.read_text()}[archive]\nlocation = "archive"\n')
    command(config, "archive", "write", "--once")
    config.with_name("new").mkdir()
    target = write_config(config.with_name("new"), stack)
    command(target, "archive", "restore", "--location", archive)
    restored = serve(target)
    restored.token = token
    assert request(f"{restored.url}/api/v1/jobs")[0] == 401
    restored.send("acme/other/prod/nightly/1", "FAILED")
    restored.shows("acme/other/prod/nightly/1", "VIOLATED")
    site = open_site(load_context(str(target)), "primary")
    assert pause_of(read_notes({site.name: site.kafka}, site.names)[0], time.time_ns()) is not None
    assert read_control(site.kafka, site.names).restored_at > 0

    restored.logs("alerts_begin")
    second = serve(target, "--only", "validator", "--index", str(target.with_name("second.sqlite")))
    second.logs("validator_waiting")
    assert second.events("alerts_begin") == []
    restored.process.stop()
    second.logs("alerts_begin")
