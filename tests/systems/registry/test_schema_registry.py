"""Existing topics with Avro, Protobuf and JSON Schema records, from a real producer and a real registry."""

from __future__ import annotations

import random
import signal
import time
from contextlib import contextmanager

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets
from finality.lab.proxy import FaultProxy, Mode
from serve.own_topics import all_jobs, apply_source, command, records_of
from serve.served import write_config
from support.cases.running import finality
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until

SITE = ("ingest", "reconciler", "projector", "api", "validator")
EACH = 1_500
OUTCOMES = ("SATISFIED", "SATISFIED", "VIOLATED")


def registry_table(port):
    return f'[topics.registries.default]\nurl = "http://127.0.0.1:{port}/apis/ccompat/v6"\n'


def test_each_format_is_read_and_a_registry_outage_pauses_only_its_topics(registry, serve, stack1, kafka, tmp_path):
    topics = {form: kafka.create(f"jobs-{fresh_name()}", 1, {}) for form in ("avro", "protobuf", "json-schema")}
    runs = records_of(0, 3)
    proto = [{**run, "ts": "2026-05-04T03:02:01.500Z", "rows": 2**40} for run in runs]
    for form, records in (("avro", runs), ("protobuf", proto), ("json-schema", runs)):
        registry.produce(stack1.primary.bootstrap, topics[form], form, records)
    kafka.fill(topics["avro"], [b"not Avro", b"\0\0\1\0\0unknown schema"])
    with FaultProxy(registry.port) as proxy:
        proxy.mode = Mode.REFUSE
        more = f'[topics.allow]\nacme = ["jobs-*"]\n{registry_table(proxy.port)}'
        config = write_config(tmp_path, stack1, more=more)
        site = serve(config)
        site.runs(*SITE)
        for form, topic in topics.items():
            apply_source(config, form, f"topics: [{topic}], format: {form}, metrics: {{rows: rows}}")
        site.shows("acme/json-schema/default/job/r2", "VIOLATED")
        for form in ("avro", "protobuf"):
            assert "schema registry default" in site.logs("topic_paused", topic=topics[form])["message"]
        paused = {topics["avro"], topics["protobuf"]}  # A rebalance for a new Source clears the gauge for a moment.
        until(lambda: {row["topic"] for row, _ in site.metric("finality_topic_paused")} == paused, "both to pause")
        assert command(config, "dead-letters", "list", "--json").document["total"] == 0

        proxy.mode = Mode.CALM
        wanted = {f"acme/{form}/default/job/r{number}": OUTCOMES[number] for form in topics for number in range(3)}
        until(lambda: all_jobs(site) == wanted, lambda: f"{all_jobs(site)}; {site.process}")
        assert site.metric("finality_topic_paused") == []
        letters = until(
            lambda: (found := command(config, "dead-letters", "list", "--json").document)["total"] == 2 and found,
            "two dead letters",
        )["letters"]
        assert [(row["code"], row["source"]["topic"]) for row in letters] == [
            ("BAD_ENCODING", topics["avro"]),
            ("UNKNOWN_SCHEMA", topics["avro"]),
        ]
        shown = command(config, "jobs", "show", "acme/protobuf/default/job/r0", "--json").out
        assert str(2**40) in shown
        suggested = command(config, "sources", "suggest", "--topic", topics["avro"]).out
        assert "format: avro" in suggested
        assert "id: job_id" in suggested


@contextmanager
def failed_over(serve, stack, config, primary):
    """The second site after a forced failover, while the first one and its broker are down."""
    made = command(config, "api", "token", "add", "--name", "me", "--role", "admin", "--tenant", "*", "--json")
    primary.process.kill()
    broker = stack.brokers("primary")[0]
    broker.kill()
    try:
        dr = serve(config, site="dr")
        dr.token = made.document["token"]
        dr.logs("running", service="standby")  # A failover is refused until the new site has a voter.
        finality(
            config.with_name("takeover.log"), config, "site", "takeover", "--forced", "--accept-fork"
        ).assert_exits(0)
        yield dr
    finally:
        broker.start(deadline_s=120)


def test_each_job_counts_once_despite_kills_new_versions_and_a_forced_failover(registry, serve, stack1, tmp_path):
    """The Source gives each version's jobs a kind of their own, so a record read under both would be two jobs."""
    servers = stack1.cluster("dr").bootstrap  # To the sites, this is another cluster.
    other = KafkaCase(KafkaSettings.of({"bootstrap.servers": servers}))
    topic = other.create(f"jobs-{fresh_name()}", 3, {})
    more = f'[topics.allow]\nacme = ["events:jobs-*"]\n[topics.clusters.events]\n"bootstrap.servers" = "{servers}"\n'
    config = write_config(tmp_path, stack1, ("primary", "dr"), more + registry_table(registry.port))
    primary = serve(config, "--only", "reconciler,api")
    dr = serve(config, site="dr")
    primary.runs("reconciler", "api")
    dr.runs("ingest", "ingest from primary", "copier", "standby", "projector", "api", "validator")
    spec = f"topics: [{topic}], cluster: events, format: avro"
    drawn = random.Random(37)
    sent = 0

    def send(form):
        nonlocal sent
        registry.produce(servers, topic, form, records_of(sent, EACH))
        sent += EACH

    def start_ingest():
        return finality(tmp_path / f"ingest-{sent}.log", config, "run", "ingest")

    def kill_while_reading(ingest):
        known = len(all_jobs(primary))
        until(lambda: len(all_jobs(primary)) > known, lambda: f"more jobs; {ingest}")
        time.sleep(drawn.random() / 5)
        ingest.kill()

    ingest = start_ingest()
    try:
        apply_source(config, "runs", f"{spec}, kind: one")
        send("avro")
        kill_while_reading(ingest)
        send("evolved-avro")  # These records are unread when the mapping changes, and still belong to the first one.
        first = sent
        starts = apply_source(config, "runs", f"{spec}, kind: two, labels: {{zone: zone}}")["starts"]["events"]
        assert list(starts.values()) == [list(end_offsets(other.settings, topic).values())]
        ingest = start_ingest()
        send("evolved-avro")
        kill_while_reading(ingest)
        ingest = start_ingest()
        until(lambda: len(all_jobs(dr)) == sent, lambda: f"{sent} jobs at the standby; {ingest}")

        dr.process.kill()  # The primary commits offsets for the next records, but never replicates their events.
        send("avro")
        until(lambda: len(all_jobs(primary)) == sent, lambda: f"{sent} jobs at the primary; {ingest}")
        ingest.signal(signal.SIGTERM)
        ingest.assert_exits(0)
    finally:
        ingest.kill()
    with failed_over(serve, stack1, config, primary) as dr:
        send("evolved-avro")
        kinds = ["one"] * first + ["two"] * (sent - first)
        wanted = {f"acme/runs/default/{kind}/r{number}": OUTCOMES[number % 3] for number, kind in enumerate(kinds)}
        until(lambda: all_jobs(dr) == wanted, lambda: f"{len(all_jobs(dr))} of {sent} jobs; {dr.process}")
        assert dr.get("jobs?label=zone=z1&limit=1")["jobs"]
        reread = sum(value for _, value in dr.metric("finality_topic_records_total"))
        assert 2 * EACH <= reread < 3 * EACH, "the new site resumes near the end of its own log"
    assert command(config, "dead-letters", "list", "--json").document["total"] == 0
    command(config, "verify", "--site", "dr")
    other.delete(topic)
