"""GitLab's statuses and reasons, each with its phase; its several ways to write a time and a page; and parents."""

from __future__ import annotations

import json

import pytest

from finality.core.errors import Rejected
from finality.sources.base import NOTHING, SourceSettings
from finality.sources.gitlab import GitLab
from finality.sources.reading.times import iso
from support.records.folded import folded
from support.records.mapped_files import event_orderings
from support.records.reduce_events import reduce_events

SOURCE = GitLab(SourceSettings())
CREATED = "2026-05-04T10:00:00.000Z"
JOB = {"id": 7, "stage": "test", "name": "unit", "status": "running", "pipeline": {"id": 3}, "created_at": CREATED}
PIPELINE = {"id": 3, "ref": "main", "sha": "0a1b", "status": "running", "web_url": "https://gitlab.example.com/a/-/x"}


def mapped(body, headers=()):
    value = json.dumps(body).encode()
    assert SOURCE.looks_like(value, headers)
    return SOURCE.map(value, headers)


def one(body):
    (event,) = mapped(body).events
    return event


@pytest.mark.parametrize(
    ("status", "phase"),
    [
        *((word, "PENDING") for word in ("created", "waiting_for_resource", "preparing", "waiting_for_callback")),
        *(("pending", "PENDING"), ("scheduled", "PENDING"), ("running", "RUNNING"), ("manual", "PAUSED")),
        *(("canceling", "CANCELLING"), ("success", "SUCCEEDED"), ("failed", "FAILED"), ("canceled", "CANCELLED")),
        *(("skipped", "SKIPPED"), ("SUCCESS", "SUCCEEDED"), ("levitating", "UNKNOWN")),
    ],
)
def test_each_status_of_a_job_and_of_a_pipeline(status, phase):
    assert one(JOB | {"status": status}).phase == phase
    assert one(PIPELINE | {"status": status}).phase == phase
    assert one({"object_kind": "pipeline", "object_attributes": {"id": 3, "status": status}}).phase == phase
    assert one({"object_kind": "build", "build_id": 7, "build_status": status}).phase == phase


def test_finished_job_with_unknown_status_is_inconclusive():
    given = mapped(JOB | {"status": "exploded", "finished_at": "2026-05-04T10:05:00Z"})
    assert given.events[0].phase == "INCONCLUSIVE"
    assert given.unknown == ("status:exploded",)


@pytest.mark.parametrize(
    ("said", "reason"),
    [
        ("script_failure", "ERROR"),
        ("unknown_failure", "ERROR"),
        (None, "ERROR"),
        ("job_execution_timeout", "TIMEOUT"),
        ("stuck_or_timeout_failure", "TIMEOUT"),
        ("ci_quota_exceeded", "CI_QUOTA_EXCEEDED"),
    ],
)
def test_failure_reason_is_the_same_in_webhook_and_api(said, reason):
    hook = {"object_kind": "build", "build_id": 7, "build_status": "failed", "build_failure_reason": said}
    assert one(JOB | {"status": "failed", "failure_reason": said}).reason == one(hook).reason == reason


def test_failure_reason_of_successful_job_is_ignored():
    hook = {"object_kind": "build", "build_id": 7, "build_status": "success", "build_failure_reason": "unknown_failure"}
    assert one(hook).phase == "SUCCEEDED"
    assert one(hook).reason == ""


@pytest.mark.parametrize(
    "text",
    ["2026-05-04 10:05:00 UTC", "2026-05-04 12:05:00 +0200", "2026-05-04T12:05:00.000+02:00", "2026-05-04T10:05:00Z"],
)
def test_a_time_in_each_way_that_gitlab_writes_it(text):
    assert one(JOB | {"status": "success", "finished_at": text}).end == iso("2026-05-04T10:05:00Z")[0]


def test_end_time_before_start_is_dropped_but_job_still_ends():
    late = {"started_at": "2026-05-04T10:05:00Z", "finished_at": "2026-05-02T07:00:00Z"}
    event = one(JOB | {"status": "canceled"} | late)
    assert event.phase == "CANCELLED"
    assert event.end == ""
    assert event.at == iso("2026-05-04T10:05:00Z")[0]


def test_retried_pipeline_is_running_despite_stale_end_time():
    jobs = [{"id": 7, "status": "failed", "finished_at": "2026-05-04 10:02:00 UTC"}]
    again = {"id": 8, "status": "running", "started_at": "2026-05-04 10:09:00 UTC"}
    pipeline = {"id": 3, "created_at": "2026-05-04 10:00:00 UTC", "finished_at": "2026-05-04 10:02:01 UTC"}
    hooks = [
        {"object_kind": "pipeline", "object_attributes": pipeline | {"status": "failed"}, "builds": jobs},
        {"object_kind": "pipeline", "object_attributes": pipeline | {"status": "running"}, "builds": [*jobs, again]},
    ]
    events = [event for hook in hooks for event in mapped(hook).events]
    for how, mixed in event_orderings(events):
        found = {key.split("/", 3)[3]: state.phase for key, state in reduce_events(mixed).items()}
        assert found == {"pipeline/3": "RUNNING", "job/7": "FAILED", "job/8": "RUNNING"}, how


def test_a_pipeline_that_was_retried_has_the_new_ending():
    ends = (("failed", "2026-05-04T10:02:01Z"), ("running", None), ("success", "2026-05-04T10:12:00Z"))
    events = [one(PIPELINE | {"status": status, "finished_at": end}) for status, end in ends]
    for how, mixed in event_orderings(events):
        (job,) = folded(mixed).values()
        assert (job.phase, job.conflict) == ("SUCCEEDED", False), how


def test_pipeline_run_time_is_the_same_in_webhook_and_api():
    times = {"created_at": "2026-05-04 10:00:00 UTC", "finished_at": "2026-05-04 10:02:01 UTC", "queued_duration": 6}
    hook = one({"object_kind": "pipeline", "object_attributes": {"id": 3, "status": "success"} | times})
    api = one(
        PIPELINE | {"status": "success", "started_at": "2026-05-04T10:00:06Z", "finished_at": "2026-05-04T10:02:01Z"}
    )
    assert (hook.start, hook.end) == (api.start, api.end) == (iso("2026-05-04T10:00:06Z")[0], api.end)


def test_job_parent_is_its_pipeline_and_child_pipeline_parent_is_upstream():
    child = {"object_kind": "pipeline", "object_attributes": {"id": 4, "status": "running"}, "builds": [JOB]}
    pipeline, job = mapped(child | {"source_pipeline": {"pipeline_id": 3, "job_id": 7}}).events
    assert (pipeline.parent, pipeline.root) == ("default/gitlab/default/pipeline/3",) * 2
    assert (job.parent, job.root) == ("default/gitlab/default/pipeline/4",) * 2
    assert one(JOB).parent == "default/gitlab/default/pipeline/3"


def test_allow_failure_is_a_label_and_retry_count_a_metric():
    hook = {"object_kind": "build", "build_id": 7, "build_status": "failed", "build_allow_failure": True}
    event = one(hook | {"retries_count": 2, "ref": "main", "project": {"path_with_namespace": "a/b"}})
    assert event.labels == {"allow_failure": "true", "ref": "main", "project": "a/b"}
    assert event.phase == "FAILED"
    assert event.metrics == {"retries": "2"}


def test_flat_and_nested_pages_map_equally_and_bad_entry_is_skipped():
    jobs = [JOB, {**JOB, "id": None}, {**JOB, "id": 8}]
    given = mapped(jobs)
    assert [event.job[-1] for event in given.events] == ["7", "8"]
    assert given.unknown == ("item:NO_ID",)
    assert mapped([jobs[:1], jobs[1:]]) == given
    with pytest.raises(Rejected, match="NO_ID"):
        SOURCE.map(json.dumps(jobs[1:2]).encode(), ())
    assert SOURCE.map(b"[]", ()) == NOTHING


def test_webhook_from_delivery_log_maps_like_the_original():
    hook = {"object_kind": "build", "build_id": 7, "build_status": "failed"}
    sent = {"id": 1, "trigger": "job_hooks", "request_data": hook, "response_status": "503"}
    assert mapped([sent]) == mapped(hook)


def test_irrelevant_webhooks_are_ignored_and_unknown_ones_counted():
    assert mapped({"object_kind": "push", "project": {}}) == NOTHING
    assert mapped({"object_kind": "quantum", "project": {}}).unknown == ("object_kind:quantum",)
    member = {"event_name": "user_add_to_group", "group_id": 100, "created_at": CREATED}
    assert mapped(member, (("X-Gitlab-Event", b"Member Hook"),)) == NOTHING
