"""A list may lack start times, or runs that its system has deleted."""

from __future__ import annotations

import json

import pytest

from finality.features.collectors.systems.base import iso_time
from finality.features.contracts.dry_run import Rehearsal
from finality.sources.files import FileRecords
from support.contract_documents import contract

FIRST = 1_777_860_000  # 2026-05-04T02:00Z
DAY = 86_400
NIGHTLY = {"cron": "0 2 * * *", "grace": "15m", "per": "contract"}


def rehearse(folder, records, expect=NIGHTLY):
    """The days of the missed slots, and the notes."""
    file = folder / "export.ndjson"
    file.write_text("\n".join(map(json.dumps, records)))
    rehearsal = Rehearsal([contract({"selector": {"series": "*report*"}, "expect": expect})])
    rehearsal.read(FileRecords([file]), lambda *_: None)
    missed = [int(row["job"].partition("2026-05-")[2][:2]) - 4 for row in rehearsal.results() if "@" in row["job"]]
    return missed, " ".join(rehearsal.schedules.notes)


def pipeline(day, status="success", minutes_late=3):
    created = FIRST + day * DAY + minutes_late * 60
    named = {"id": day + 1, "project_id": 1, "sha": "c0ffee", "ref": "report", "source": "schedule", "status": status}
    return named | {"created_at": iso_time(created), "updated_at": iso_time(created + 3_000)}


def workflow_run(day):
    listed = pipeline(day)
    named = {"databaseId": day + 1, "workflowName": "report", "status": "completed", "conclusion": "success"}
    return named | {"createdAt": listed["created_at"], "updatedAt": listed["updated_at"]}


@pytest.mark.parametrize("expect", [NIGHTLY, NIGHTLY | {"per": "series"}])
@pytest.mark.parametrize("record", [pipeline, workflow_run])
def test_a_run_without_a_start_fills_the_slot_at_which_it_was_created(tmp_path, record, expect):
    assert rehearse(tmp_path, map(record, (4, 3, 1, 0)), expect)[0] == [2]


@pytest.mark.parametrize(
    ("records", "missed"),
    [
        ([pipeline(1, "failed")], []),
        ([pipeline(1, "running")], []),
        ([pipeline(1, "pending")], [1]),
        ([pipeline(1, "pending"), pipeline(1)], [1]),
        ([pipeline(1, minutes_late=20)], [1]),
    ],
)
def test_a_creation_counts_only_if_nothing_shows_that_the_run_was_late(tmp_path, records, missed):
    assert rehearse(tmp_path, [pipeline(0), *records, pipeline(2)])[0] == missed


def cron_job(day, condition="Complete"):
    due = iso_time(FIRST + day * DAY)
    metadata = {"name": f"report-{day}", "namespace": "data", "uid": f"u{day}", "creationTimestamp": due}
    metadata["ownerReferences"] = [{"kind": "CronJob", "name": "report"}]
    status = {"startTime": due, "conditions": [{"type": condition, "status": "True", "lastTransitionTime": due}]}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "status": status}


LISTED = [cron_job(0, "Failed"), cron_job(5), cron_job(6), cron_job(8)]


@pytest.mark.parametrize("expect", [NIGHTLY, NIGHTLY | {"per": "series"}, {"every": "1d"}])
def test_slots_before_the_oldest_success_that_kubernetes_kept_are_not_judged(tmp_path, expect):
    missed, notes = rehearse(tmp_path, LISTED, expect)
    assert missed == [7]
    assert "4 expected runs from 2026-05-05" in notes
    assert "successfulJobsHistoryLimit" in notes


def test_a_watch_has_the_whole_history(tmp_path):
    missed, notes = rehearse(tmp_path, [{"type": "MODIFIED", "object": job} for job in LISTED])
    assert missed == [1, 2, 3, 4, 7]
    assert "cannot be judged" not in notes


def test_slots_between_discarded_jenkins_builds_are_not_judged(tmp_path):
    builds = [
        {"number": number, "url": f"job/report/{number}/", "result": "SUCCESS", "timestamp": (FIRST + day * DAY) * 1000}
        for number, day in ((6, 6), (5, 4), (4, 3), (1, 0))
    ]
    missed, notes = rehearse(tmp_path, builds)
    assert missed == [5]
    assert "2 expected runs" in notes
    assert "Jenkins has discarded" in notes
