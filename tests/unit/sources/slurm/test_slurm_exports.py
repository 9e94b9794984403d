"""Tables of sacct that went through pandas or a spreadsheet."""

from __future__ import annotations

from pathlib import Path

import pytest

from finality.sources.files import FileRecords


def read(folder: Path, text: str) -> tuple[list[str], list[str]]:
    (folder / "jobs.csv").write_text(text)
    records = FileRecords([folder / "jobs.csv"])
    mapped = [one for _, one in records]
    assert not records.refused
    jobs = [" ".join((event.job[22:], event.phase, *event.metrics.values())) for one in mapped for event in one.events]
    return jobs, [word for one in mapped for word in one.unknown]


@pytest.mark.parametrize(
    "text",
    [
        "JobID,Partition,State,NNodes\n50101.0,gpu,FAILED,2.0\n50101.0,,COMPLETED,1.0\n",
        "JobID ,Partition ,State ,NNodes \n50101,gpu,FAILED,2\n50101.0,,COMPLETED,1\n",
        "JobID ;Partition;State ;NNodes\n50101;gpu;FAILED;2\n50101.0;;COMPLETED;1\n",
        ",Unnamed: 0,JobID,User,State,NNodes\n0,0,50101.0,ann,FAILED,2\n1,1,50101.0,,COMPLETED,1\n",
        "sep=;\nJobID;State;NNodes\n50101;FAILED;2\n50101.0;COMPLETED;1\n;;\n",
        "JobID|State|NNodes\n50101|FAILED|2\n50101.0|COMPLETED|1\n",
    ],
)
def test_a_job_and_its_step_0_are_told_apart(tmp_path: Path, text: str) -> None:
    assert read(tmp_path, text) == (["job/50101 FAILED 2", "step/50101.0 SUCCEEDED 1"], [])


def test_ids_that_could_be_jobs_or_steps_get_a_warning_with_the_cause(tmp_path: Path) -> None:
    _, unknown = read(tmp_path, "JobID,State\n50101.0,FAILED\n50102.0,COMPLETED\n")
    assert ["pandas or a spreadsheet" in word for word in unknown] == [True, True]
