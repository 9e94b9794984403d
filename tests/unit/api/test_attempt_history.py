"""The API, its exports and its streams carry the attempts that a certified entry lists."""

from __future__ import annotations

import csv
import json
from contextlib import closing
from unittest.mock import Mock

import grpc
import msgspec
import pytest

from finality.api.change_feed import ChangeFeed
from finality.api.stream.outcome_bloom_filter import OutcomeFilter
from finality.api.stream.server import SERVICE, Streamed, StreamServer, message
from finality.client import Attempt, ContractState, Job
from finality.index.run_merging import decode_run
from finality.index.write_index import Change
from finality.runtime.telemetry.http_endpoints import Address
from support.api.rerun_chain import CHAIN, RerunChain
from support.api.retried_runs import ERROR, MANY, RETRIED, SINGLE, retried_runs

RESULTS = [(1, "FAILED", "VIOLATED", False), (2, "SUCCEEDED", "VIOLATED", True), (3, "CANCELLED", "CANCELLED", False)]


@pytest.fixture
def case(tmp_path):
    with closing(retried_runs(tmp_path)) as made:
        made.read()
        yield made


def results(attempts):
    return [(one.number, one.phase, one.result, one.decides) for one in attempts]


def test_the_state_of_a_run_lists_its_attempts(case):
    with case.client() as client:
        bodies = {key: client.get(f"/api/v1/jobs/{key}/contract-state").content for key in (SINGLE, RETRIED, MANY)}
    states = {key: msgspec.json.decode(body, type=ContractState) for key, body in bodies.items()}
    assert results(states[RETRIED].attempt_history) == RESULTS
    assert states[RETRIED].attempt_history[1] == Attempt(
        number=2,
        phase="SUCCEEDED",
        started="2027-01-15T08:10:00Z",
        ended="2027-01-15T08:12:00Z",
        result="VIOLATED",
        decides=True,
        missed="2027-01-15T08:12:00Z",
        unmet={"metrics.accuracy": "0.5"},
        message="",
        error="",
        rerun="",
    )
    assert states[RETRIED].attempt_history[0].error.startswith("KeyError: '<b>id'")
    assert [one.number for one in states[MANY].attempt_history] == [1, *range(4, 14)]
    assert b"attempt_history" not in bodies[SINGLE]
    assert not states[SINGLE].attempt_history


def test_the_list_and_its_exports_have_the_same_attempts(case):
    with case.client() as client:
        listed = client.get("/api/v1/jobs").json()["jobs"]
        lines = map(json.loads, client.get("/api/v1/jobs.ndjson").text.splitlines())
        rows = csv.DictReader(client.get("/api/v1/jobs.csv").text.splitlines())
    attempts = {job["key"]: job.get("attempt_history") for job in listed}
    assert attempts[SINGLE] is None
    assert results(msgspec.convert(attempts[RETRIED], list[Attempt])) == RESULTS
    assert {job["key"]: job.get("attempt_history") for job in lines} == attempts
    assert {row["key"]: json.loads(row["attempt_history"] or "null") for row in rows} == attempts


def test_an_attempt_names_its_rerun(tmp_path):
    with closing(RerunChain(tmp_path)) as chain, chain.case.client() as client:
        state = client.get(f"/api/v1/jobs/{CHAIN}/contract-state").json()
    assert [one["rerun"] for one in state["attempt_history"]] == ["", *chain.reruns]


def test_grpc_has_the_attempts_in_a_job_and_in_the_stream(case):
    server = StreamServer(Streamed(case.jobs, case.changes, OutcomeFilter()), case, Address("127.0.0.1", 0))
    with closing(server), grpc.insecure_channel(str(server.address)) as channel:
        request = message("JobRequest")
        get_job = channel.unary_unary(f"/{SERVICE}/GetJob", request.SerializeToString, message("Job").FromString)
        job = get_job(request(key=RETRIED), timeout=60)
        assert results(job.attempt_history) == RESULTS
        assert job.attempt_history[1].unmet == {"metrics.accuracy": "0.5"}
        assert ERROR in job.attempt_history[0].message
        assert not get_job(request(key=SINGLE), timeout=60).attempt_history

        request = message("WatchRequest")
        watch = channel.unary_stream(f"/{SERVICE}/Watch", request.SerializeToString, message("Update").FromString)
        head = next(watch(request(), timeout=60)).resume
        updates = watch(request(resume=head.rpartition(":")[0] + ":0"), timeout=60)
        assert next(one for update in updates for one in update.jobs if one.key == RETRIED) == job


def test_the_live_stream_hides_the_attempts_messages_of_a_redacted_run(case):
    entry = case.history(RETRIED, 0)[1][-1]
    feed = ChangeFeed(lambda: frozenset({RETRIED}))
    feed.changes = Mock(streams=1)
    feed.written([Change(0, entry.number, 1, decode_run(entry.entry), entry.entry, None)], {0: entry.number}, 1)
    (job,) = feed.changes.tell.call_args.args[0]
    sent = msgspec.json.encode(job)
    assert b"KeyError" not in sent
    assert results(msgspec.json.decode(sent, type=Job).attempt_history) == RESULTS
