"""Today's services beside a voter of an older release. Both votes are needed, so any difference stops the site."""

from __future__ import annotations

import json

import pytest
from confluent_kafka import Producer

from finality.kafka.alerts_topic import read_alerts
from support.released_source import LAST_RELEASE, start_released, unpack_source
from support.waiting import until

RELEASE = "7594eb5"
JOB = "acme/canonical/prod/nightly/"


@pytest.fixture
def released_voter(tmp_path, request):
    """Starts the voter r2 from that release's source, with today's packages."""
    source = unpack_source(getattr(request, "param", RELEASE), tmp_path)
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


def refusal(here, *words):
    command = here.finality(*words)
    until(lambda: command.code is not None, lambda: f"the end of {command}")
    assert command.code in (1, 2), command
    return command.output


@pytest.mark.release
def test_a_site_stays_on_version_2_until_its_last_old_voter_is_upgraded(case, released_voter, tmp_path):
    here = case(voters=("r1", "r2"), sources=("canonical",), fold_version=2, digest_every=10, partitions=1)
    here.finality("run", "ingest")
    new = here.finality("run", "reconciler", "--replica", "r1")
    old = released_voter(here.config)
    finish(here, "mixed")
    assert "r2" in refusal(here, "site", "fold", "3")
    assert "finality site fold 3" in refusal(here, "jobs", "close", JOB + "mixed-0")
    assert "finality site fold 3" in refusal(here, "jobs", "limit", "acme", "10")
    contract = tmp_path / "by-series.json"
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "by-series"}}
    contract.write_text(json.dumps({**head, "spec": {"selector": {"series": "etl"}}}))
    assert "finality site fold 3" in refusal(here, "contracts", "apply", str(contract))

    until(lambda: here.marker(0), "a saved state")
    for voter in (new, old):
        voter.stop()
    new = here.finality("run", "reconciler", "--replica", "r1")
    old = released_voter(here.config)
    until(lambda: "1 from the state" in old.output, lambda: f"the start of {old}")  # It reads what r1 has saved.
    finish(here, "restarted")

    old.stop()
    upgraded = here.finality("run", "reconciler", "--replica", "r2")
    until(lambda: "recovered" in upgraded.output, lambda: f"the start of {upgraded}")
    here.finality("site", "fold", "3").assert_exits(0)
    here.finality("contracts", "apply", str(contract)).assert_exits(0)
    finish(here, "switched")
    assert not [told for told in read_alerts(here.kafka, here.site.names).values() if told.alert.name == "QUARANTINED"]
    here.finality("verify").assert_exits(0)
    late = released_voter(here.config)
    until(lambda: late.code is not None, lambda: f"the end of {late}")
    assert late.code == 2
    assert "install a newer release" in late.output


def send(here, *events):
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    for event in events:
        producer.produce(here.site.names.raw("canonical"), json.dumps(event), partition=0)
    assert producer.flush(60) == 0


def outcome_of(here, job):
    here.watch.read()
    return here.watch.latest_outcomes.get(job, ("", ""))[1]


@pytest.mark.release
@pytest.mark.parametrize("released_voter", ["5c6b0b2b"], indirect=True)
def test_a_site_on_version_3_switches_with_open_jobs(case, released_voter, tmp_path):
    here = case(voters=("r1", "r2"), sources=("canonical",), fold_version=3, digest_every=10, partitions=1)
    here.finality("run", "ingest")
    here.finality("run", "reconciler", "--replica", "r1")
    old = released_voter(here.config)
    finish(here, "mixed")
    contract = tmp_path / "train.json"
    history = tmp_path / "history.ndjson"
    head = {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": "StatefulJob",
        "metadata": {"name": "train", "tenant": "acme"},
    }
    spec = {"selector": {"series": "train"}, "targetState": {"metrics": {"loss": "< 1"}}, "settle": "none"}
    contract.write_text(json.dumps({**head, "spec": spec}))
    here.finality("contracts", "apply", str(contract)).assert_exits(0)
    start = {"phase": "RUNNING", "at": 1_700_000_000, "series": "train", "metrics": {"loss": 0.2}}
    end = {"phase": "SUCCEEDED", "at": 1_700_000_060, "metrics": {"loss": "NaN"}}
    send(here, {"job": JOB + "open", **start}, {"job": JOB + "before", **start}, {"job": JOB + "before", **end})
    until(lambda: outcome_of(here, JOB + "before") == "SATISFIED", "the outcome under version 3")
    history.write_text("\n".join(json.dumps({"job": JOB + "imported", **event}) for event in (start, end)))
    replay = ("replay", "--source", "canonical", "--history", str(history))
    assert "finality site fold 4" in refusal(here, *replay)
    assert "r2" in refusal(here, "site", "fold", "4")
    status = here.finality("site", "status")
    until(lambda: "Fold version 4 corrects" in status.output, lambda: f"the advice of {status}")

    old.stop()
    upgraded = here.finality("run", "reconciler", "--replica", "r2")
    until(lambda: "recovered" in upgraded.output, lambda: f"the start of {upgraded}")
    here.finality("site", "fold", "4").assert_exits(0)
    here.finality(*replay).assert_exits(0)
    send(here, {"job": JOB + "open", **end})
    until(
        lambda: {outcome_of(here, JOB + name) for name in ("open", "imported")} == {"UNPROVEN"},
        lambda: f"the new outcomes in {list(here.watch.latest_outcomes.items())[-3:]}",
    )
    shown = here.finality("jobs", "show", JOB + "imported", "--json")
    until(lambda: "HISTORY" in shown.output, lambda: f"the mark in {shown}")
    assert not [told for told in read_alerts(here.kafka, here.site.names).values() if told.alert.name == "QUARANTINED"]
    here.finality("verify").assert_exits(0)


@pytest.mark.parametrize(
    ("released_voter", "version"),
    [pytest.param("13ee16f7", 4, marks=pytest.mark.release), (LAST_RELEASE, 5)],
    indirect=["released_voter"],
)
def test_a_release_agrees_on_its_fold_version_and_reads_the_saved_state(case, released_voter, version, tmp_path):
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
