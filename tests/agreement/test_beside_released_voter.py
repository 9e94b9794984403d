"""Today's services beside a voter of the last release. Both votes are needed, so any difference stops the site."""

from __future__ import annotations

import json

import pytest
from confluent_kafka import Producer

from finality.kafka.alerts_topic import read_alerts
from support.released_source import LAST_RELEASE, start_released, unpack_source
from support.waiting import until

JOB = "acme/canonical/prod/nightly/"


@pytest.fixture
def released_voter(tmp_path):
    """Starts the voter r2 from that release's source, with today's packages."""
    source = unpack_source(LAST_RELEASE, tmp_path)
    started = []

    def start(config):
        log = tmp_path / f"old-{len(started)}.log"
        started.append(start_released(source, log, config, "run", "reconciler", "--replica", "r2"))
        return started[-1]

    yield start
    for voter in started:
        voter.kill()


def finish(here, name, count=40):
    """Send jobs with and without a time, and wait for their outcomes."""
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    jobs = [f"{JOB}{name}-{number}" for number in range(count)]
    for number, job in enumerate(jobs):
        event = {
            "job": job,
            "phase": "FAILED",
            "labels": {"zone": "a"},
            "series": name,
            "message": "exit code 1",
            **({"at": 4_000_000_000} if number % 2 else {}),
        }
        producer.produce(here.site.names.raw("canonical"), json.dumps(event))
    assert producer.flush(60) == 0

    def are_decided():
        here.watch.read()
        return all(here.watch.latest_outcomes.get(job) == ("FAILED", "VIOLATED") for job in jobs)

    until(are_decided, lambda: f"the outcomes of {name}: {read_alerts(here.kafka, here.site.names)}")


def send(here, *events):
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    for event in events:
        producer.produce(here.site.names.raw("canonical"), json.dumps(event), partition=0)
    assert producer.flush(60) == 0


def outcome_of(here, job):
    here.watch.read()
    return here.watch.latest_outcomes.get(job, ("", ""))[1]


@pytest.mark.parametrize("version", [pytest.param(5, marks=pytest.mark.release), 6])
def test_the_last_release_agrees_and_reads_the_saved_state(case, released_voter, version, tmp_path):
    here = case(voters=("r1", "r2"), sources=("canonical",), fold_version=version, digest_every=10, partitions=1)
    here.finality("run", "ingest")
    new = here.finality("run", "reconciler", "--replica", "r1")
    old = released_voter(here.config)
    finish(here, "mixed")
    history = tmp_path / "history.ndjson"
    history.write_text(json.dumps({"job": JOB + "imported", "phase": "FAILED", "at": 1_700_000_000}))
    here.finality("replay", "--source", "canonical", "--history", str(history)).assert_exits(0)
    until(lambda: outcome_of(here, JOB + "imported") == "VIOLATED", "the outcome of the imported run")
    send(here, {"job": JOB + "open", "phase": "RUNNING"})

    old.stop()
    upgraded = here.finality("run", "reconciler", "--replica", "r2")
    finish(here, "upgraded")
    until(lambda: here.marker(0), "a saved state")
    for voter in (new, upgraded):
        voter.stop()
    here.finality("run", "reconciler", "--replica", "r1")
    old = released_voter(here.config)
    until(lambda: "1 from the state" in old.output, lambda: f"the start of {old}")
    send(here, {"job": JOB + "open", "phase": "FAILED"})
    until(lambda: outcome_of(here, JOB + "open") == "VIOLATED", "the outcome of the run that was open")
    finish(here, "rolled-back")
    assert not [told for told in read_alerts(here.kafka, here.site.names).values() if told.alert.name == "QUARANTINED"]
    here.finality("verify").assert_exits(0)
