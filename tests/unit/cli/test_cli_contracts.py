"""Contracts can be looked at and rehearsed before anything runs: faults by line, outcomes by count."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest

from finality.core.jobs.outcome import OUTCOMES
from finality.features.contracts.apply import load
from finality.features.contracts.dry_run import Rehearsal
from finality.lab.expected_outcomes import truth_of_table
from finality.sources.files import FileRecords
from support.command import faults_of, finality
from support.records.mapped_files import DATA, SHIPPED

CONTRACTS = sorted((SHIPPED / "contracts").glob("*.yaml"))
BORG = SHIPPED / "contracts" / "borg.yaml"
KNOWN = {"CANCELLED": 19_570, "OPEN": 4_008, "SATISFIED": 28_770, "UNPROVEN": 75, "VIOLATED": 1_619}


@pytest.mark.parametrize("path", CONTRACTS, ids=lambda path: path.name)
def test_packaged_contracts_have_no_fault(path: Path, tmp_path: Path) -> None:
    done = finality("contracts", "check", path, "--json", folder=tmp_path)
    assert done.code == 0
    assert faults_of("contracts-check", done.document) == []
    assert [fault for row in done.document["files"] for fault in row["faults"] if not fault["warning"]] == []


def test_every_fault_of_a_file_is_a_line_that_editors_jump_to(tmp_path: Path) -> None:
    text = BORG.read_text().replace("settle: none", "setle: none").replace("runTime: 1h", "runTime: 1 fortnight")
    (tmp_path / "bad.yaml").write_text(text)
    done = finality("contracts", "check", "bad.yaml", folder=tmp_path)
    assert done.code == 2
    lines = done.out.splitlines()
    assert len(lines) == 2, done.out
    assert any(line.startswith("bad.yaml:8: ") and "runTime" in line for line in lines), done.out
    assert any(line.startswith("bad.yaml:9: ") and "settle" in line for line in lines), done.out
    document = finality("contracts", "check", "bad.yaml", "--json", folder=tmp_path)
    assert document.code == 2
    assert document.err == ""
    assert faults_of("contracts-check", document.document) == []
    assert [row["contract"] for row in document.document["files"]] == [None]


@pytest.mark.parametrize("content", [b"", b"\xff\xfe\x00", b"- 1\n- 2\n", b"{", b"a: b\n" * 300_000])
def test_invalid_contract_file_is_reported_with_its_name(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "bad.yaml").write_bytes(content)
    done = finality("contracts", "check", "bad.yaml", folder=tmp_path)
    assert done.code == 2
    assert done.out.startswith("bad.yaml:")
    assert done.err == ""


@pytest.mark.release
def test_dry_run_of_all_borg_jobs_gives_the_known_outcomes(tmp_path: Path) -> None:
    words = ("contracts", "dry-run", BORG, SHIPPED / "borg-jobs.csv.gz", "--source", "google-borg")
    done = finality(*words, "--json", folder=tmp_path)
    assert done.code == 0
    assert done.err == ""
    assert faults_of("contracts-dry-run", done.document) == []
    document = done.document
    results = document.pop("results")
    assert document == {"by_outcome": KNOWN, "jobs": 54_042, "selected": 54_042, "rejected": 0}
    assert Counter(row["outcome"] for row in results) == KNOWN


def test_dry_run_text_output_counts_the_selected_jobs(tmp_path: Path) -> None:
    words = ("contracts", "dry-run", BORG, DATA / "google-borg-2011" / "job-events-rare.csv")
    done = finality(*words, folder=tmp_path)
    assert done.code == 0
    assert done.out.splitlines()[0].split() == ["outcome", "jobs"]
    assert "45 of 45 jobs selected by borg; 0 records rejected" in done.err


def test_dry_run_evaluates_run_times_of_local_times_only_with_a_zone(tmp_path: Path) -> None:
    contract = "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: short, tenant: default}\n"
    (tmp_path / "short.yaml").write_text(
        contract + "spec: {targetState: {phase: SUCCEEDED}, limits: {runTime: 365d}, settle: none}\n"
    )
    words = ("contracts", "dry-run", "short.yaml", DATA / "slurm" / "sacct.log", "--json")
    unknown = finality(*words, folder=tmp_path).document["by_outcome"]
    known = finality(*words, "--zone", "UTC", folder=tmp_path).document["by_outcome"]
    assert unknown["UNPROVEN"] == 22
    assert known["SATISFIED"] == 22


def test_model_runs_give_the_expected_outcomes_together_and_alone(tmp_path: Path) -> None:
    """Together and each alone: so it does not matter how many partitions share them."""
    events = (SHIPPED / "models.ndjson").read_text("utf-8").splitlines(keepends=True)
    truth = truth_of_table((SHIPPED / "models.expected.tsv").read_text("utf-8"))
    contract = load(SHIPPED / "contracts" / "models.yaml")
    assert {row.outcome for row in truth.values()} == {*OUTCOMES, ""}
    for company in (list(truth), *([job] for job in truth)):
        path = tmp_path / "some.ndjson"
        path.write_text("".join(line for line in events if any(f'"{job}"' in line for job in company)))
        records = FileRecords([path])
        rehearsal = Rehearsal([contract])
        rehearsal.read(records, lambda *_: None)
        said = {job: (word["phase"], word.get("outcome", "")) for job, word in rehearsal.said.items()}
        assert said == {job: (truth[job].phase, truth[job].outcome) for job in company}
        assert rehearsal.rejected == records.refused.total() == 0


def test_dry_run_excludes_jobs_that_the_contract_does_not_select(tmp_path: Path) -> None:
    models = SHIPPED / "contracts" / "models.yaml"
    log = DATA / "slurm" / "sacct.log"
    done = finality("contracts", "dry-run", models, log, "--json", folder=tmp_path)
    document = done.document
    assert sum(row["jobs"] for row in document.pop("names")) == 40
    assert "deadlines count from the times in the events" in document.pop("notes")[0]
    assert document.pop("warnings") == [
        "nightly-models is for tenant acme, but these jobs belong to default",
        "unknown: times without a zone: name it with --zone, or in the setting zone (40)",
    ]
    assert document == {"by_outcome": {}, "jobs": 40, "selected": 0, "rejected": 0, "results": []}
    people = finality("contracts", "dry-run", models, log, folder=tmp_path)
    assert "nightly-models is for tenant acme, but these jobs belong to default" in people.err


PLAIN = """apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: NAME}
spec: {selector: {source: SOURCE}, targetState: {phase: SUCCEEDED}}
"""
SACCT = """JobID|State|Submit|Start|End
1|COMPLETED|2026-12-20T08:00:00|2026-12-20T08:01:00|2026-12-20T08:40:00
2|FAILED|2026-12-20T08:00:00|2026-12-20T08:01:00|2026-12-20T08:41:00
3|RUNNING|2026-12-20T08:00:00|2026-12-20T08:01:00|Unknown
"""


def contract_text(name: str, source: str) -> str:
    return PLAIN.replace("NAME", name).replace("SOURCE", source)


@pytest.fixture
def rehearsed(tmp_path: Path) -> Path:
    """A folder with two contracts in one file, one in another, and a day of jobs."""
    (tmp_path / "all").mkdir()
    text = contract_text("nightly", "slurm") + "---\n" + contract_text("models", "openlineage") + "---\n"
    (tmp_path / "all" / "a.yaml").write_text(text)
    (tmp_path / "all" / "b.yml").write_text(contract_text("runs", "dbt"))
    (tmp_path / "jobs.txt").write_text(SACCT)
    return tmp_path


@pytest.mark.parametrize("contracts", ["all", "all/a.yaml"])
def test_dry_run_accepts_several_contracts_and_lists_violations(rehearsed: Path, contracts: str) -> None:
    words = ("contracts", "dry-run", contracts, "jobs.txt", "--zone", "UTC")
    people = finality(*words, folder=rehearsed)
    assert [line.split() for line in people.out.splitlines()][:4] == [
        ["outcome", "jobs"],
        *(["OPEN", "1"], ["SATISFIED", "1"], ["VIOLATED", "1"]),
    ]
    assert people.out.splitlines()[4:] == ["VIOLATED   default/slurm/default/job/2: phase SUCCEEDED, got FAILED"]
    assert "settle time was allowed to pass" in people.err
    document = finality(*words, "--json", folder=rehearsed).document
    assert {row["job"][-1]: (row["contract"], row["outcome"]) for row in document["results"]} == {
        "1": ("nightly", "SATISFIED"),
        "2": ("nightly", "VIOLATED"),
        "3": ("nightly", "OPEN"),
    }


@pytest.mark.parametrize(("outcomes", "code"), [("VIOLATED,UNPROVEN", 1), ("expired", 0), ("OPEN", 1), ("FAILED", 2)])
def test_fail_on_option_sets_the_dry_run_exit_code(rehearsed: Path, outcomes: str, code: int) -> None:
    done = finality("contracts", "dry-run", "all", "jobs.txt", "--fail-on", outcomes, folder=rehearsed)
    assert done.code == code
    assert ("'FAILED' is not a valid outcome; use SATISFIED" in done.err) == (code == 2)


def test_misspelt_source_and_duplicate_name_are_reported(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(contract_text("one", "openlinage") + "---\n" + contract_text("two", "my-own"))
    (tmp_path / "b.yaml").write_text(contract_text("two", "dbt"))
    warned = finality("contracts", "check", "a.yaml", folder=tmp_path)
    assert warned.code == 0
    assert warned.out.splitlines()[0].startswith("a.yaml:4: spec.selector.source: warning: is 'openlinage'")
    assert "did you mean 'openlineage'?" in warned.out.splitlines()[0]
    assert "my-own" not in warned.out
    twice = finality("contracts", "check", ".", folder=tmp_path)
    assert twice.code == 2
    assert "also the name of a contract in a.yaml" in twice.out


def test_a_contract_that_grows_by_aliases_is_refused_in_a_few_short_lines(tmp_path: Path) -> None:
    rows = [f"  x{level}: &x{level} [{', '.join([f'*x{level - 1}'] * 9)}]" for level in range(1, 9)]
    (tmp_path / "bomb.yaml").write_text("\n".join([contract_text("a", "dbt").rstrip(), "x0: &x0 [1]", *rows]))
    for words in (("contracts", "check", "bomb.yaml"), ("contracts", "dry-run", "bomb.yaml", "bomb.yaml")):
        done = finality(*words, folder=tmp_path)
        assert done.code == 2
        assert max(len(line) for line in (done.out + done.err).splitlines()) <= 300
