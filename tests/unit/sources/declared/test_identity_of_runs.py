"""Drafts give one job for each run and a series that recurs, and `sources check` warns about a reused id."""

import json
from collections import Counter

import pytest
from typer.testing import CliRunner

from finality.cli.sources import app
from finality.core.errors import Rejected
from finality.sources.declared.document import load_source_documents
from finality.sources.declared.mapping import compile_source
from finality.sources.suggesting.suggest import suggest_source

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Source\nmetadata: {name: own}\nspec:\n"
DAYS = range(1, 7)


def events_of(document, records):
    source = compile_source(load_source_documents(document, "")[0])
    return [event for record in records for event in source.map(json.dumps(record).encode(), ()).events]


def row(day, minute=0, **fields):
    times = {"start": f"2026-05-0{day}T01:0{minute}:00Z", "end": f"2026-05-0{day}T01:2{minute}:00Z"}
    return {**fields, "state": "success", **times}


@pytest.mark.parametrize(
    ("records", "series"),
    [
        ([row(n, dag_id=dag, run_id=f"r{n}") for n in DAYS for dag in "ab"], {"a", "b"}),
        ([row(n, dag_id=d, task_id=t, run_id=f"r{n}") for n in DAYS for d in "ab" for t in "xy"], 4),
        ([row(n, jobid=job, runid=10 * n + job) for n in DAYS for job in (1, 2)], {"1", "2"}),
        ([row(n, job_id=job) for n in DAYS for job in "ab"], {"a", "b"}),
        ([row(n, job_name=job, build_number=n, id=n) for n in DAYS for job in "ab"], {"a", "b"}),
        ([row(n, job_id=job, uuid=f"{job}{n}") for n in DAYS for job in "ab"], {"a", "b"}),
        ([row(n, runId=f"{p}{n}", invokedBy={"name": "t"}, pipelineName=p) for n in DAYS for p in "ab"], {"a", "b"}),
        ([row(n, id=f"{p}{n}", name=f"{p}-{n}", workflow_id=p, run_id=f"{p}{n}") for n in DAYS for p in "ab"], 2),
    ],
)
def test_a_draft_gives_one_job_for_each_run_and_a_series_that_recurs(records, series):
    events = events_of(suggest_source(records), records)
    assert len({event.job for event in events}) == len(records)
    found = Counter(event.series for event in events)
    assert set(found.values()) == {len(DAYS)}
    assert series in (set(found), len(found))


def test_an_id_that_cannot_be_made_unique_is_marked_and_no_run_is_split():
    steps = [(n, hour, word) for n in DAYS for hour, word in ((1, "started"), (2, "success"))]
    records = [{"job_id": "a", "status": word, "ts": f"2026-05-0{n}T0{hour}:00:00Z"} for n, hour, word in steps]
    document = suggest_source(records)
    assert "id: job_id  # CHECK: in the samples, this names several runs" in document
    assert "no field names the recurring job" in document


@pytest.mark.parametrize(("attempts", "is_merged"), [((1, 1), True), ((1, 2), False)])
def test_the_check_warns_about_a_run_that_starts_again_after_its_success(tmp_path, attempts, is_merged):
    common = {"job": "default/canonical/x/run/1", "phase": "SUCCEEDED"}
    times = [{"start": f"17000{n}0000000000000", "end": f"17000{n}0600000000000"} for n in (1, 2)]
    lines = [json.dumps(common | own | {"attempt": attempt}) for own, attempt in zip(times, attempts, strict=True)]
    (tmp_path / "events").write_text("\n".join(lines))
    found = CliRunner().invoke(app, ["check", str(tmp_path / "events")], catch_exceptions=False)
    assert ("starts again after it has succeeded" in found.output) == is_merged


@pytest.mark.parametrize("wrap", [lambda jobs: {"pbs_version": "22", "Jobs": jobs}, lambda jobs: jobs])
def test_runs_that_are_keyed_by_their_id_are_read_and_drafted(wrap):
    record = wrap({f"1{n}.head": row(n, Job_Name="sim") for n in DAYS})
    events = events_of(suggest_source([record]), [record])
    assert [(one.job.rpartition("/")[2], one.series, one.phase) for one in events] == [
        (f"1{n}.head", "sim", "SUCCEEDED") for n in DAYS
    ]


def test_each_item_of_a_batch_is_unwrapped():
    record = {"Messages": [{"Body": json.dumps({"Message": json.dumps({"id": n})})} for n in (1, 2)]}
    assert len(events_of(HEAD + "  unwrap: [Messages, Body, Message]\n  id: id\n", [record])) == 2


def test_a_day_number_of_a_spreadsheet_is_explained():
    with pytest.raises(Rejected) as error:
        events_of(HEAD + "  id: id\n  at: at\n", [{"id": 1, "at": "46146.729"}])
    assert "export the times as text" in error.value.detail
