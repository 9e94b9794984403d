"""Jenkins' results and phases, each with its phase of ours; who a build is; the shapes in which the API lists it."""

from __future__ import annotations

import json

import pytest

from finality.core.errors import Rejected
from finality.sources.base import SourceSettings
from finality.sources.jenkins import Jenkins

SOURCE = Jenkins(SourceSettings())
START = 1777888800000
URL = "https://ci.example.com/job/etl/job/nightly/12/"
BUILD = {"number": 12, "url": URL, "timestamp": START, "duration": 61250, "building": False, "result": "SUCCESS"}
KEY = "default/jenkins/default/build/"


def mapped(body):
    value = json.dumps(body).encode()
    assert SOURCE.looks_like(value, ())
    return SOURCE.map(value, ())


def one(body):
    (event,) = mapped(body).events
    return event


def note(phase, **build):
    path = "job/etl/job/nightly/"
    return {"name": "nightly", "url": path, "build": {"number": 12, "phase": phase, "url": f"{path}12/"} | build}


@pytest.mark.parametrize(
    ("result", "phase", "reason"),
    [
        ("SUCCESS", "SUCCEEDED", ""),
        ("UNSTABLE", "FAILED", "UNSTABLE"),
        ("FAILURE", "FAILED", "ERROR"),
        ("NOT_BUILT", "SKIPPED", "NOT_BUILT"),
        ("ABORTED", "CANCELLED", "ABORTED"),
        ("LEVITATED", "INCONCLUSIVE", ""),
    ],
)
def test_each_result_in_a_notification_and_in_the_api(result, phase, reason):
    for body in (BUILD | {"result": result}, note("COMPLETED", status=result), note("FINALIZED", status=result)):
        assert (one(body).phase, one(body).reason, one(body).word) == (phase, reason, result)


def test_result_of_a_running_build_is_ignored():
    assert one(BUILD | {"building": True, "result": "UNSTABLE"}).phase == "RUNNING"
    assert one(note("STARTED", status="FAILURE")).phase == "RUNNING"
    assert one({"number": 12, "url": URL, "result": None}).phase == "RUNNING"
    assert one(BUILD | {"result": None}).phase == "INCONCLUSIVE"


def test_notification_and_api_agree_on_the_same_build():
    told = one(note("COMPLETED", status="SUCCESS", timestamp=START + 61250, duration=61250))
    asked = one(BUILD)
    assert told.job == asked.job
    assert told.start == asked.start
    assert told.end == asked.end
    assert told.at == asked.at
    assert asked.start == f"{START}000000"
    assert asked.end == f"{START + 61250}000000"


@pytest.mark.parametrize(
    ("address", "ident"),
    [
        (URL, "etl%2Fnightly%2F12"),
        ("job/docs/12/", "docs%2F12"),
        ("https://x.example.com/jenkins/view/all/job/docs/12/", "docs%2F12"),
        ("https://x.example.com/job/shop/job/feature%252Fcart/12/", "shop%2Ffeature%252Fcart%2F12"),
        ("https://x.example.com/job/matrix/label=arm/12/", "matrix%2Flabel=arm%2F12"),
        ("https://x.example.com/job/job/12/", "job%2F12"),
    ],
)
def test_build_key_is_job_path_and_number(address, ident):
    assert one(BUILD | {"url": address}).job == KEY + ident


def test_builds_in_nested_folders_are_keyed_by_url_full_name_or_nesting():
    bare = {"number": 12, "result": "FAILURE", "timestamp": START}
    by_place = {"jobs": [{"name": "etl", "jobs": [{"name": "nightly", "builds": [bare]}]}]}
    by_name = {"fullName": "etl/nightly", "name": "nightly", "builds": [bare]}
    by_address = {"url": "https://ci.example.com/job/etl/job/nightly/", "allBuilds": [bare]}
    assert {one(body).job for body in (by_place, by_name, {"jobs": [by_address]})} == {KEY + "etl%2Fnightly%2F12"}


@pytest.mark.parametrize(
    ("body", "code"),
    [
        ({"_class": "hudson.model.Hudson", "jobs": [{"name": "a", "color": "blue"}]}, "NO_STATE"),
        ({"_class": "hudson.model.FreeStyleProject", "name": "a", "builds": [{"number": 1, "url": URL}]}, "NO_STATE"),
        ({"_class": "hudson.model.FreeStyleProject", "builds": [{"number": 1, "result": "SUCCESS"}]}, "NO_ID"),
    ],
)
def test_response_without_results_is_rejected_with_suggested_query(body, code):
    with pytest.raises(Rejected, match=code) as refusal:
        mapped(body)
    assert "tree=jobs[fullName,builds[number,url,result" in refusal.value.detail


def test_unpadded_milliseconds_from_older_plugins_are_parsed():
    event = one(note("COMPLETED", status="SUCCESS", timestamp="2026-05-04T10:00:01.7+00:00"))
    assert event.end == "1777888801007000000"


def test_tests_of_a_build_are_metrics():
    summary = {"total": 40, "failed": 2, "passed": 37, "skipped": 1}
    event = one(note("COMPLETED", status="UNSTABLE", test_summary=summary))
    assert event.metrics == {"tests_total": "40", "tests_failed": "2", "tests_passed": "37", "tests_skipped": "1"}


@pytest.mark.parametrize(
    ("status", "phase"),
    [("SUCCESS", "SUCCEEDED"), ("FAILED", "FAILED"), ("IN_PROGRESS", "RUNNING"), ("PAUSED_PENDING_INPUT", "PAUSED")],
)
def test_runs_of_the_stage_view(status, phase):
    links = {"self": {"href": "/job/etl/job/nightly/12/wfapi/describe"}}
    run = {"_links": links, "id": "12", "name": "#12", "status": status, "startTimeMillis": START, "stages": []}
    event = one([run | {"endTimeMillis": START + 61250}])
    assert event.job == KEY + "etl%2Fnightly%2F12"
    assert event.phase == phase
