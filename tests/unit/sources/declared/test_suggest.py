"""`sources suggest` writes documents that work, and the offline commands use them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.sources.files import FileRecords
from finality.sources.suggesting.suggest import suggest_for_file, suggest_source
from support.command import finality
from support.records.declared_sources import check_file, document_text, jobs_of, source_in

LIFE = [("a", "queued"), ("a", "in_progress"), ("a", "error"), ("a", "in_progress"), ("a", "succeeded"), ("b", "error")]


@pytest.mark.parametrize(
    ("names", "time", "spelling"),
    [
        (("job_id", "status", "ts"), lambda at: 1796075725532 + at, str),
        (("runId", "state", "updatedAt"), lambda at: f"2026-05-04T02:00:0{at}Z", str.upper),
        (("id", "event", "created_at"), lambda at: 1796075725.5 + at, "job.{}".format),
        (("Import ID", "Result", "When"), lambda at: f"04.05.2026 02:0{at}", str.title),
        (("uuid", "phase", "a.time"), lambda at: f"2026-05-04 02:00:0{at}", str),
    ],
)
def test_the_suggestion_for_a_flat_record_works_unedited(tmp_path: Path, names, time, spelling) -> None:
    rows = [(ident, spelling(status), time(at)) for at, (ident, status) in enumerate(LIFE)]
    records = [{"event_id": at, **dict(zip(names, row, strict=True))} for at, row in enumerate(rows)]
    jobs = jobs_of(source_in(suggest_source(records)), records, tmp_path)
    assert [(job["phase"], job["attempt"]) for job in jobs.values()] == [("SUCCEEDED", 2), ("FAILED", 0)]
    assert jobs["b"]["ended"]


def test_a_list_of_runs_with_a_state_of_two_fields(tmp_path: Path) -> None:
    runs = [{"run_id": 1, "status": "completed", "conclusion": "failure"}, {"run_id": 2, "status": "queued"}]
    records = [{"page": 1, "runs": [run | {"ts": 1796075725} for run in runs]}]
    jobs = jobs_of(source_in(suggest_source(records)), records, tmp_path)
    assert [job["phase"] for job in jobs.values()] == ["FAILED", "PENDING"]


def test_what_is_unclear_is_marked_and_not_guessed(tmp_path: Path) -> None:
    (tmp_path / "x.csv").write_text('id;status;time\n1;not done;04/05/2026 02:00\n2;"no: #\n";04/05/2026 02:00\n')
    text = suggest_for_file(tmp_path / "x.csv")
    assert "day and month are ambiguous" in text
    assert '# "not done": PHASE  # CHECK' in text
    with pytest.raises(UsageError, match="set its format"):
        check_file(source_in(text), tmp_path / "x.csv")


@pytest.mark.parametrize("ending", [{"ended_at": "2026-05-04T02:10:00Z"}, {"duration_ms": 600_000}])
def test_an_unknown_status_of_ended_runs_is_proposed_as_a_failure(ending) -> None:
    rows = [{"status": status} | ending for status in ("ok", "not_ok", "partial_success", "warming")]
    rows.append({"status": "warming"})
    text = suggest_source([row | {"id": at, "started_at": "2026-05-04T02:00:00Z"} for at, row in enumerate(rows)])
    for proposal in ("not_ok: FAILED", "partial_success: FAILED", "warming: RUNNING"):
        assert f"# {proposal}  # CHECK" in text


def test_samples_of_a_topic_give_its_name_and_format() -> None:
    text = suggest_source(
        [None, b"broken", b'\0\0\0\0\1{"job": "a/b/c/d/e"}'], "n", "acme", ["t.1"], "avro", "far", "r"
    )
    spec = source_in(text).document.spec
    assert [spec.builtin, *spec.topics, spec.format, spec.cluster, spec.registry] == [
        "canonical",
        "t.1",
        "avro",
        "far",
        "r",
    ]
    with pytest.raises(UsageError, match="no field looks like a run's id"):
        suggest_source([{"colour": "red"}])


@pytest.mark.parametrize(
    "record",
    [
        {"id": 1, "pipeline": "orders", "stage": "load", "status": "error"},
        {"value": [{"runId": "1", "status": "Failed"}]},
        {"runs": [{"run_id": 2, "state": {"result_state": "FAILED"}}]},
        {"id": 1, "metadata": {"name": "x"}, "status": "done"},
        {"items": [{"id": 1}], "metadata": {"page": 1}},
        {"job": "import", "eventTime": "2026-05-04T02:00:00Z", "eventType": "done", "eventId": 1},
        {"number": 3, "result": "ok"},
        {"workflowName": "etl", "status": "done"},
        {"id": 1, "deployment_status": "done"},
        {"jobs": [{"run_id": 1, "status": "done"}]},
    ],
)
def test_common_names_are_no_evidence_of_a_built_in_source(tmp_path: Path, record: object) -> None:
    (tmp_path / "own").write_text(json.dumps(record))
    with pytest.raises(UsageError, match=r"no source recognises.*finality sources suggest") as error:
        list(FileRecords([tmp_path / "own"]))
    assert not any(name in str(error.value) for name in ("OpenLineage", "Marquez", "Temporal"))


@pytest.mark.slow
def test_the_commands_work_together_on_a_csv_export(tmp_path: Path) -> None:
    rows = "".join(f"{ident},{status},{1796075725 + at}\n" for at, (ident, status) in enumerate([*LIFE, ("c", "odd")]))
    (tmp_path / "pay.csv").write_text(f"job_id,status,ts\n{rows}")
    (tmp_path / "s.yaml").write_text(finality("sources", "suggest", "pay.csv", folder=tmp_path).out + "  url: lnik\n")
    contract = "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: c}\n"
    (tmp_path / "c.yaml").write_text(contract + "spec: {selector: {source: pay}}")  # It lies beside the Source.
    done = finality("contracts", "dry-run", "--mapping", "s.yaml", ".", "pay.csv", "--json", folder=tmp_path)
    assert [row["outcome"] for row in done.document["results"]] == ["SATISFIED", "VIOLATED", "OPEN"]
    assert "unknown: status odd (1)" in done.err
    assert "no record has a value for url (lnik)" in done.err


@pytest.mark.outside_data
def test_custom_mapping_cases_give_expected_jobs(outside_data: Path) -> None:
    cases = outside_data.parent / "cases"
    dag_runs = """
        where: {op: [c, u, r]}
        id: after.id
        attempt: {from: after.clear_number, add: 1}
        revision: source.lsn
        phase: {from: after.state, map: {queued: PENDING, running: RUNNING, success: SUCCEEDED, failed: FAILED}}
    """
    draft = suggest_for_file(cases / "t3-home-made-status" / "events.ndjson")
    documents = {
        "t3-home-made-status": draft.replace(": INCONCLUSIVE", ": SUCCEEDED"),
        "t3-debezium-dag-run": document_text(dag_runs),
    }
    for case, text in documents.items():
        path = cases / case / "events.ndjson"
        source = source_in(text)
        found = check_file(source, path)
        jobs = {job["id"]: job | {"job": job["id"]} for job in found["jobs"]}
        for _, mapped in FileRecords([path], mapping=source):
            for event in filter(lambda event: event.metrics, mapped.events):
                jobs[event.job.rpartition("/")[2]]["metrics"] = {key: int(text) for key, text in event.metrics.items()}
        truth = json.loads((cases / case / "case.json").read_text())["truth"]
        assert found["rejections"] == {}
        assert found["unknown_words"] == {}
        assert len(jobs) == len(truth)
        for row in truth:
            assert {key: jobs[row["job"]].get(key, row["why"] if key == "why" else None) for key in row} == row
