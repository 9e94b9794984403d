"""A team's own JSON topics under `finality serve`: from `sources apply` to dead letters, gaps and removal."""

from __future__ import annotations

import json
import time
from datetime import UTC, datetime

import pytest

from finality.kafka.client.read_to_end import end_offsets
from serve.own_topics import all_jobs, apply_source, command, records_of, write_source
from serve.served import request, write_config
from support.servers.kafka_case import fresh_name
from support.waiting import until

pytestmark = pytest.mark.release


def send(kafka, topic, first, count, **changes):
    kafka.fill(topic, [json.dumps(record | changes).encode() for record in records_of(first, count)])


def ids(site, source):
    return sorted(key.rpartition("/")[2] for key in all_jobs(site) if key.startswith(f"acme/{source}/"))


def has(site, source, *wanted):
    until(lambda: ids(site, source) == sorted(wanted), lambda: f"{wanted}, not {ids(site, source)}; {site.process}")


def test_sources_read_existing_topics_without_a_restart(serve, stack1, kafka, tmp_path):
    team = f"team-{fresh_name()}"
    old, latest, timed, lineage = (kafka.create(f"{team}.{name}", 1, {}) for name in ("p-eu", "new", "timed", "own"))
    config = write_config(tmp_path, stack1, more=f'[topics.allow]\nacme = ["{team}.*"]\n')
    config.write_text(f"max_source_lag_s = 2\n{config.read_text()}")
    for topic in (old, latest, timed):
        send(kafka, topic, 0, 2)
    site = serve(config)
    site.runs("ingest", "reconciler", "projector", "api", "validator")
    since = datetime.now(UTC).isoformat()
    send(kafka, timed, 2, 1)

    refused = command(config, "sources", "apply", write_source(config, "spy", "topics: [hr.salaries]"), code=2)
    assert "tenant acme may not read topic hr.salaries" in refused.err
    assert apply_source(config, "payments", f"topicPattern: '{team}.p-*'")["topics"] == [old]
    twice = command(config, "sources", "apply", write_source(config, "twice", f"topics: [{old}]"), code=2)
    assert "acme/payments also reads" in twice.err
    assert not apply_source(config, "payments", f"topicPattern: '{team}.p-*'")["changed"]
    apply_source(config, "latest", f"topics: [{latest}], start: latest")
    apply_source(config, "timed", f"topics: [{timed}], start: '{since}'")
    builtin = tmp_path / "own.yaml"
    builtin.write_text(
        "apiVersion: finality.dev/v1alpha1\nkind: Source\nmetadata: {name: own, tenant: acme}\n"
        f"spec: {{topics: [{lineage}], builtin: canonical}}\n"
    )
    command(config, "sources", "apply", "-f", builtin)
    kafka.fill(lineage, [b'{"job": "acme/canonical/prod/run/1", "phase": "FAILED"}'])
    send(kafka, latest, 2, 1)
    send(kafka, kafka.create(f"{team}.p-us", 1, {}), 5, 1)  # A topic that appears later is read from its start.
    has(site, "payments", "r0", "r1", "r5")
    has(site, "latest", "r2")
    has(site, "timed", "r2")
    has(site, "canonical", "1")

    assert request(f"{site.url}/api/v1/events/timed", records_of(3, 2)) == (202, '{"records":2}')
    has(site, "timed", "r2", "r3", "r4")
    correct_a_mapping_and_replay(site, config, kafka, latest)
    remove_and_apply_again(site, config, kafka, timed, f"topics: [{timed}]")
    lose_records_to_retention(site, serve, config, kafka, old)
    assert "version 3" in command(config, "sources", "show", "timed").out
    for topic in (old, latest, timed, lineage, f"{team}.p-us"):
        kafka.delete(topic)


def correct_a_mapping_and_replay(site, config, kafka, topic):
    send(kafka, topic, 3, 1, job_id=None, run="renamed")
    send(kafka, topic, 4, 1, status="PAUSED")
    assert "'PAUSED'" in site.logs("unmapped_value", source="acme/latest")["message"].replace("status ", "")
    listed = until(
        lambda: command(config, "dead-letters", "list", "--topic", topic, "--json").document["letters"], "it"
    )
    assert [row["source"] for row in listed] == [{"topic": topic, "partition": 0, "offset": 3}]
    assert "still rejected" in command(config, "dead-letters", "replay", "--all", code=1).err
    apply_source(config, "latest", f"topics: [{topic}], start: latest", ident="[job_id, run]")
    command(config, "dead-letters", "replay", "--topic", topic)
    assert "already replayed" in command(config, "dead-letters", "replay", "--all", code=1).err
    has(site, "latest", "r2", "r4", "renamed")
    assert all_jobs(site)["acme/latest/default/job/r4"] != "SATISFIED"
    assert end_offsets(kafka.settings, topic) == {0: 5}, "Finality never writes to the topic"


def remove_and_apply_again(site, config, kafka, topic, spec):
    command(config, "sources", "remove", "timed", "--tenant", "acme")
    send(kafka, topic, 6, 1)
    until(lambda: request(f"{site.url}/api/v1/events/timed", {})[0] == 404, "the removal to reach the API")
    time.sleep(2)
    assert ids(site, "timed") == ["r2", "r3", "r4"]
    apply_source(config, "timed", spec)
    has(site, "timed", "r2", "r3", "r4", "r6")


def lose_records_to_retention(site, serve, config, kafka, topic):
    site.process.stop()
    send(kafka, topic, 10, 3)
    kafka.cut(topic, 0, 4)
    site = serve(config)
    assert f"finality sources close-gap {topic} 0" in site.logs("topics_unread")["message"]
    until(lambda: any(topic in row["message"] for row in site.events("source_behind")), "the Source to be behind")
    gap = command(config, "sources", "close-gap", topic, "0", "--json").document
    assert (gap["closed"], gap["since"], gap["upto"]) == (True, 2, 4)
    has(site, "payments", "r0", "r1", "r5", "r12")
