"""A site is stopped for longer than retention. It continues by itself, or after the one command that it names."""

from __future__ import annotations

import json
from collections import Counter

import pytest
from confluent_kafka import Producer

from finality.core.results.output_record import index_of
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.retention.output_progress import read_progress
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import write_config
from support.command import finality
from support.servers.aging import age
from support.waiting import until

pytestmark = pytest.mark.release
JOB = "acme/canonical/prod/nightly/"


class Consumer:
    """Collects what a consumer of the outcomes would have received across retention."""

    def __init__(self, site):
        self._site = site
        self.records = {}

    def outcomes(self):
        for partition in range(2):
            for record in read_to_end(
                self._site.kafka, self._site.names.topic("outcomes"), partition, isolation="read_committed"
            ):
                self.records[partition, record.offset] = (partition, index_of(record.headers), json.loads(record.value))
        return [
            (partition, index, row["job"].removeprefix(JOB))
            for partition, index, row in self.records.values()
            if "job" in row
        ]

    def jobs(self):
        return Counter(job for _, _, job in self.outcomes())


def test_a_site_starts_again_after_eight_days(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)

    def run(*words):
        return finality("--config", config, *words, folder=tmp_path)

    first = serve(config)
    first.send(JOB + "done", "SUCCEEDED")
    first.send(JOB + "open", "RUNNING")
    site = open_site(load_context(str(config)), "primary")
    consumer = Consumer(site)
    until(lambda: consumer.jobs() == {"done": 1}, "the first outcome")
    first.shows(JOB + "open", "")
    first.process.stop()
    idle = run("site", "status")
    assert idle.code == 1
    assert "no voter is running" in idle.err
    assert "no loss to accept" in run("site", "accept-loss").err

    age(site, 8)  # After a clean shutdown, nothing that was deleted is needed.
    second = serve(config)
    second.send(JOB + "open", "FAILED")
    until(lambda: consumer.jobs() == {"done": 1, "open": 1}, lambda: f"{consumer.jobs()}; {second.process}")
    assert run("site", "status").code == 0

    until(lambda: any(row.end > 0 for row in read_progress(site.kafka, site.names).values()), "the projector's report")
    second.send(JOB + "unsaved", "FAILED")
    second.send(JOB + "unsaved-open", "RUNNING")
    until(lambda: consumer.jobs()["unsaved"], "an outcome that no saved state covers")
    until(lambda: second.get("jobs?text=unsaved-open")["jobs"], "an open job that no saved state covers")
    second.process.kill()
    consumer.outcomes()
    producer = Producer({"bootstrap.servers": site.kafka.servers})
    producer.produce(site.names.raw("canonical"), json.dumps({"job": JOB + "unread", "phase": "FAILED"}), partition=0)
    assert producer.flush(60) == 0

    age(site, 8)
    refused = serve(config)
    refused.process.assert_exits(4)
    assert "finality site accept-loss" in refused.process.output
    listed = run("site", "accept-loss", "--dry-run", "--json").document
    assert (listed["accepted"], bool(listed["input"]), bool(listed["sources"])) == (False, True, True)
    assert "events that were not processed are lost" in run("site", "accept-loss").out
    assert "no loss to accept" in run("site", "accept-loss").err

    third = serve(config)
    third.send(JOB + "unsaved", "FAILED")  # The producer repeats an event whose outcome was certified.
    third.send(JOB + "unsaved-open", "SUCCEEDED")
    third.shows(JOB + "unsaved-open", "UNPROVEN")  # Its ending has no time, so a lost report may be the later one.
    third.shows(JOB + "unsaved", "VIOLATED")
    until(lambda: consumer.jobs()["unsaved-open"], "the last outcome")
    entries = Counter(job for _, _, job in set(consumer.outcomes()))  # Consumers drop repeats by index.
    assert entries == {"done": 1, "open": 1, "unsaved": 1, "unsaved-open": 1}
    assert run("verify").code == 0
