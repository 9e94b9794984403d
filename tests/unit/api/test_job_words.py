"""What the API derives from a run for people: it reads like a message, and a redaction hides it."""

import json
from contextlib import closing
from types import SimpleNamespace

import msgspec
import pytest

from finality.api.change_feed import ChangeFeed
from finality.api.http.job_responses import job_of_change
from finality.api.operations.monitors import _past_miss
from support.api.api_case import ApiCase
from support.api.written_runs import change_of_entry, run_entry
from support.histories.borg_history import EncodedEvent

JOB = "acme/canonical/prod/run/1"
TEXT = {"message": "KeyError: PRIVATE", "labels": {"host": "PRIVATE"}, "url": "https://example.com/PRIVATE"}


def streamed(entry, redacted):
    jobs = []
    feed = ChangeFeed(lambda: frozenset(redacted))
    feed.changes = SimpleNamespace(streams=1, tell=lambda told, *_: jobs.extend(told))
    feed.written([change_of_entry(entry, 1)], {}, 1)
    return jobs[0]


def test_a_stream_hides_all_that_is_derived_from_redacted_text():
    entry = run_entry("1", 0, "VIOLATED", **TEXT)
    assert streamed(entry, []).error == "KeyError: PRIVATE"
    job = streamed(entry, [entry["job"]])
    assert job.error == "[redacted]"
    assert b"PRIVATE" not in msgspec.json.encode(job)


@pytest.fixture
def case(tmp_path):
    event = {"job": JOB, "series": "load", "phase": "FAILED", "at": "1772000000000000000", **TEXT}
    case = ApiCase(tmp_path, [EncodedEvent(JOB.encode(), json.dumps(event, sort_keys=True).encode())], 1)
    with closing(case):
        case.read()
        yield case


@pytest.mark.parametrize(
    "path",
    [
        "jobs",
        "jobs.csv",
        "jobs.ndjson",
        f"jobs/{JOB}/contract-state",
        "series",
        "series/detail?tenant=acme&name=load",
        "causes?tenant=acme",
    ],
)
def test_no_document_from_the_index_has_redacted_text(case, path):
    with case.client() as client:
        assert "PRIVATE" in client.get(f"/api/v1/{path}").text
        case.jobs.redacted = lambda: frozenset([JOB])
        answer = client.get(f"/api/v1/{path}")
    assert answer.status_code == 200
    assert "PRIVATE" not in answer.text


def test_the_preview_of_a_monitor_has_no_redacted_text(case):
    split = SimpleNamespace(split_by=("host",))
    assert "PRIVATE" in _past_miss(case.jobs.job(JOB).run, split).what
    case.jobs.redacted = lambda: frozenset([JOB])
    assert _past_miss(case.jobs.job(JOB).run, split).what == "host=[redacted]: failed: [redacted]"


def test_job_describes_unmet_terms_as_notifications_do():
    terms = {"delta": {"runTime": "UNMET"}, "expected": {"runTime": "<= 5m"}, "actual": {"runTime": "6m41s316ms"}}
    entry = run_entry("1", 0, "VIOLATED", phase="SUCCEEDED", due=True, **terms)
    assert job_of_change(change_of_entry(entry, 1)).unmet == ["ran 7 min; the contract allows 5 min"]


def test_the_released_columns_of_the_export_keep_their_places(case):
    with case.client() as client:
        header = client.get("/api/v1/jobs.csv").text.splitlines()[0]
    assert ",labels,message,url,group,state,time,duration_s,attempts,metrics,parent,advice,excuse," in header
