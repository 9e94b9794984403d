"""Every source answers five questions about its system, and maps these cases correctly."""

import json

import pytest

from finality.cli.sources import _check
from finality.features.contracts.dry_run import Rehearsal
from finality.index.miss_definition import miss_of_result
from finality.sources.declared.presets import preset_names, preset_text
from finality.sources.files import FileRecords
from finality.sources.registry import SOURCES
from support.conformance.five_questions import ANSWERS
from support.conformance.system_records import BEGIN_S, github_run, jenkins_aborted
from support.contract_documents import contract
from support.records.declared_sources import source_in


def proofs(question):
    rows = [
        pytest.param(source, name, records, id=f"{source}-{name}")
        for source, answers in ANSWERS.items()
        for name, records in getattr(answers, question).proofs.items()
    ]
    return pytest.mark.parametrize(("source", "name", "records"), rows)


def in_both_orders(records):
    return [records] if isinstance(records, str) else [records, records[::-1]]


def recording(folder, source, records):
    path = folder / "records"
    path.write_text(records if isinstance(records, str) else "\n".join(map(json.dumps, records)))
    preset = source.removeprefix("preset:")
    return (
        FileRecords([path], source) if preset == source else FileRecords([path], mapping=source_in(preset_text(preset)))
    )


def jobs_of(folder, source, records):
    found = _check(recording(folder, source, records))
    assert found["rejections"] == {}
    return found["jobs"]


def dry_run(folder, source, records):
    rehearsal = Rehearsal([contract({"selector": {}})])
    rehearsal.read(recording(folder, source, records), lambda *_: None)
    return rehearsal


def outcomes(folder, source, records):
    rehearsal = dry_run(folder, source, records)
    return rehearsal.count(rehearsal.results())


def nanoseconds(minute):
    return str((BEGIN_S + minute * 60) * 10**9)


def test_every_source_and_preset_answers_the_five_questions():
    shipped = {kind.name for kind in SOURCES} | {f"preset:{name}" for name in preset_names()}
    assert ANSWERS.keys() == shipped, "answer them in tests/support/conformance/five_questions.py"
    assert all(answer.text for answers in ANSWERS.values() for answer in answers)


@proofs("successor")
def test_a_run_and_its_successor_are_one_run_and_the_miss_stands_without_one(tmp_path, source, name, records):
    for ordered in in_both_orders(records):
        assert len(jobs_of(tmp_path, source, ordered)) == 2
        assert outcomes(tmp_path, source, ordered) == {"SATISFIED": 1}
    first = "\n".join(records.splitlines()[:2]) if isinstance(records, str) else records[:1]
    assert outcomes(tmp_path, source, first) == {"VIOLATED": 1}


@proofs("copy")
def test_a_stated_end_that_follows_its_start_is_kept(tmp_path, source, name, records):
    (job,) = jobs_of(tmp_path, source, records)
    assert job["started"] == nanoseconds(1)
    assert job["ended"] == nanoseconds(9)


@proofs("wait")
def test_waiting_is_not_run_time(tmp_path, source, name, records):
    for ordered in in_both_orders(records):
        (job,) = jobs_of(tmp_path, source, ordered)
        assert job["started"] == ("" if name.startswith("never") else nanoseconds(60))
        assert job["started"] or job["phase"] != "RUNNING"


@proofs("child")
def test_a_child_ends_with_its_parent_unless_its_system_can_still_run_it(tmp_path, source, name, records):
    for ordered in in_both_orders(records):
        jobs = jobs_of(tmp_path, source, ordered)
        (child,) = [job for job in jobs if job["key"].endswith(("child", "/job/1", "/job/101", "/4.0"))]
        assert child["phase"] == name.split()[0]


@proofs("timeout")
def test_a_run_that_timed_out_is_a_miss(tmp_path, source, name, records):
    (result,) = dry_run(tmp_path, source, records).results()
    assert result["phase"] == name.split()[0]
    assert miss_of_result(result) == "VIOLATED"


_TIMER = ("hudson.triggers.TimerTrigger$TimerTriggerCause", "Started by timer")


@pytest.mark.parametrize(
    ("source", "record"),
    [
        ("jenkins", jenkins_aborted("jenkins.model.CauseOfInterruption$UserInterruption", _TIMER)),
        ("github", github_run("cancelled", 0, 9, event="pull_request")),
    ],
)
def test_a_run_that_a_person_or_a_newer_push_cancelled_is_no_miss(tmp_path, source, record):
    (result,) = dry_run(tmp_path, source, [record]).results()
    assert result["outcome"] == "CANCELLED"
    assert not miss_of_result(result)
