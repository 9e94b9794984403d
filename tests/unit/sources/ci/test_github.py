"""GitHub's words, each with its phase; what the command `gh` prints; and endings whose dates are of another day."""

from __future__ import annotations

import json
from typing import Any

import pytest

from finality.core.event import Event
from finality.sources.base import Reading, SourceSettings
from finality.sources.github.source import GitHub
from finality.sources.reading.times import iso
from support.records.mapped_files import DATA, event_orderings
from support.records.reduce_events import reduce_events
from support.records.sourced import MappingResult, map_record

SOURCE = GitHub(SourceSettings())
RUN = "default/github/default/run/"
JOB = "default/github/default/job/"


def mapped(body: Any) -> MappingResult:
    value = json.dumps(body).encode()
    assert SOURCE.looks_like(value, ())
    return map_record(SOURCE, Reading(value))


def job(**fields: Any) -> Event:
    """A job of the API."""
    base = {"id": 7, "run_id": 1, "run_attempt": 1, "created_at": "2026-05-04T10:00:00Z", "name": "deploy"}
    (event,) = mapped({"workflow_job": base | fields}).events
    return event


@pytest.mark.parametrize(
    ("status", "conclusion", "phase", "reason"),
    [
        ("requested", None, "PENDING", ""),
        ("queued", None, "PENDING", ""),
        ("pending", None, "PENDING", ""),
        ("waiting", None, "PAUSED", ""),
        ("in_progress", None, "RUNNING", ""),
        ("IN_PROGRESS", None, "RUNNING", ""),
        ("completed", "success", "SUCCEEDED", ""),
        ("COMPLETED", "SUCCESS", "SUCCEEDED", ""),
        ("completed", "neutral", "SUCCEEDED", "NEUTRAL"),
        ("completed", "failure", "FAILED", "ERROR"),
        ("completed", "timed_out", "FAILED", "TIMEOUT"),
        ("completed", "startup_failure", "FAILED", "STARTUP_FAILURE"),
        ("completed", "cancelled", "CANCELLED", ""),
        ("completed", "skipped", "SKIPPED", ""),
        ("completed", "action_required", "PAUSED", "ACTION_REQUIRED"),
        ("completed", "stale", "INCONCLUSIVE", "STALE"),
        ("completed", "levitated", "INCONCLUSIVE", ""),
        ("completed", None, "INCONCLUSIVE", ""),
        ("failure", None, "FAILED", "ERROR"),
        ("levitating", None, "UNKNOWN", ""),
    ],
)
def test_each_status_and_conclusion(status: str, conclusion: str | None, phase: str, reason: str) -> None:
    event = job(status=status, conclusion=conclusion)
    assert event.phase == phase
    assert event.reason == reason


def test_completion_dated_before_start_ends_the_job_without_end_time() -> None:
    open_ = job(status="queued", started_at="2026-05-04T10:00:00Z")
    skipped = job(
        status="completed",
        conclusion="skipped",
        started_at="2026-05-04T10:01:00Z",
        completed_at="2026-05-02T08:00:00Z",
    )
    assert skipped.end == ""
    assert skipped.at == iso("2026-05-04T10:01:00Z")[0]
    for _, events in event_orderings([open_, skipped]):
        assert reduce_events(events)[JOB + "7"].phase == "SKIPPED"


def test_an_ending_without_a_date_ends_the_job() -> None:
    began = "2026-05-04T10:00:05Z"
    events = [
        job(status="in_progress", started_at=began),
        job(status="completed", conclusion="cancelled", started_at=began, completed_at=None),
    ]
    assert {reduce_events(mixed)[JOB + "7"].phase for _, mixed in event_orderings(events)} == {"CANCELLED"}


def test_runs_as_gh_run_list_prints_them() -> None:
    event, _ = mapped(
        {
            "databaseId": 41,
            "attempt": 3,
            "status": "completed",
            "conclusion": "failure",
            "createdAt": "2026-05-04T10:00:00Z",
            "startedAt": "2026-05-04T10:00:10Z",
            "updatedAt": "2026-05-04T10:05:00Z",
            "name": "nightly",
            "headBranch": "main",
        }
    ).events
    assert event.job == RUN + "41"
    assert event.attempt == 3
    assert event.phase == "FAILED"
    assert event.name == "nightly"
    assert (event.start, event.at) == (iso("2026-05-04T10:00:10Z")[0], iso("2026-05-04T10:05:00Z")[0])
    assert event.labels == {"branch": "main"}


def test_a_run_with_its_jobs_as_gh_run_view_prints_it() -> None:
    jobs = [
        {
            "databaseId": 50 + number,
            "name": f"part {number}",
            "status": "completed",
            "conclusion": conclusion,
            "startedAt": "2026-05-04T10:00:00Z",
            "completedAt": "2026-05-04T10:04:00Z",
            "url": f"https://github.com/example/shop/actions/runs/41/job/{50 + number}",
        }
        for number, conclusion in enumerate(("success", "failure"))
    ]
    whole = mapped({"databaseId": 41, "status": "completed", "conclusion": "failure", "jobs": jobs}).events
    assert {event.job: event.phase for event in whole} == {
        RUN + "41": "FAILED",
        JOB + "50": "SUCCEEDED",
        JOB + "51": "FAILED",
    }
    assert mapped({"jobs": jobs}).events == tuple(event for event in whole if event.job != RUN + "41")
    assert {event.parent for event in whole if event.job != RUN + "41"} == {RUN + "41"}


def test_a_run_printed_without_its_id_is_refused_with_the_command_that_prints_it() -> None:
    record = json.dumps({"workflowName": "ci", "status": "completed", "conclusion": "success"}).encode()
    assert SOURCE.looks_like(record, ())
    with pytest.raises(Exception, match="databaseId"):
        SOURCE.map(record, ())


def webhooks():
    return [json.loads(line) for line in (DATA / "github-actions" / "webhooks.ndjson").read_text("utf-8").splitlines()]


def test_a_header_a_wrapper_and_the_shape_alone_name_the_same_event():
    for hook in webhooks():
        wrapped = map_record(SOURCE, Reading(json.dumps(hook).encode()))
        body = json.dumps(hook["payload"]).encode()
        assert map_record(SOURCE, Reading(body, (("X-GitHub-Event", hook["event"].encode()),))) == wrapped
        relayed = {"x-github-event": hook["event"], "body": hook["payload"], "timestamp": 1}
        delivered = {"id": 1, "event": hook["event"], "status_code": 502, "request": {"payload": hook["payload"]}}
        assert mapped(relayed) == mapped(delivered) == wrapped
        if wrapped.events:
            assert map_record(SOURCE, Reading(body)) == wrapped


def test_unknown_event_is_counted_and_stateless_event_is_ignored():
    assert map_record(SOURCE, Reading(b"{}", (("x-github-event", b"quantum_run"),))) == MappingResult(
        (), ("event:quantum_run",)
    )
    for name in (b"ping", b"discussion_comment", b"dependabot_alert", b"pull_request_review_thread"):
        assert map_record(SOURCE, Reading(b"{}", (("x-github-event", name),))) == MappingResult(())


def test_api_pages_are_read_in_every_layout_and_bad_entry_is_skipped(tmp_path):
    runs = [{"id": n, "run_number": n, "workflow_id": 1, "status": "queued"} for n in range(1, 5)]
    pages = [{"total_count": 4, "workflow_runs": [runs[0], {"id": None}, runs[1]]}, {"workflow_runs": runs[2:]}]
    expected = [RUN + str(number) for number in range(1, 5)]
    assert [event.job for event in mapped(pages).events] == expected
    assert mapped(pages[0]).unknown == ("item:NO_ID",)
    for text in (json.dumps(pages), "".join(map(json.dumps, pages)), "\n".join(json.dumps(p, indent=2) for p in pages)):
        (tmp_path / "pages.json").write_text(text)
        given = [map_record(SOURCE, reading) for reading in SOURCE.read(tmp_path / "pages.json")]
        assert [event.job for one in given for event in one.events] == expected


def test_combined_commit_status_and_deployment_statuses_are_mapped():
    checks = [{"context": "lint", "state": "success"}, {"context": "unit", "state": "failure"}]
    combined = mapped({"state": "failure", "sha": "0a1b", "repository": {"id": 5}, "statuses": checks}).events
    begin = "default/github/default/status/5%2F0a1b%2F"
    assert {event.job: event.phase for event in combined} == {begin + "lint": "SUCCEEDED", begin + "unit": "FAILED"}
    url = "https://api.github.com/repos/acme/shop/deployments/9"
    (event,) = mapped([{"id": 1, "state": "error", "deployment_url": url, "created_at": "2026-05-04T10:00:00Z"}]).events
    assert event.job == "default/github/default/deployment/9"
    assert event.phase == "FAILED"


@pytest.mark.parametrize(
    ("head", "branch", "labels"),
    [
        ("acme/shop", "trunk", {"branch": "trunk", "default_branch": "true"}),
        ("acme/shop", "fix", {"branch": "fix"}),
        ("other/shop", "trunk", {"branch": "other:trunk"}),
    ],
)
def test_only_a_branch_of_the_repository_itself_is_its_default_branch(head, branch, labels):
    run = {"id": 7, "status": "queued", "head_branch": branch, "head_repository": {"full_name": head}}
    (event,) = mapped({"workflow_run": run, "repository": {"full_name": "acme/shop", "default_branch": "trunk"}}).events
    assert event.labels == labels | {"repository": "acme/shop"}


def test_a_check_has_the_branch_of_its_suite():
    (event,) = mapped({"check_run": {"id": 7, "status": "queued", "check_suite": {"head_branch": "fix"}}}).events
    assert event.labels == {"branch": "fix"}
