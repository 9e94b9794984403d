"""The services survive what seeds think of; and the simulator would notice if they did not."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from finality.core.log.genesis import FOLD_VERSION
from finality.lab.simulation.failures.plan import KINDS, Fault
from finality.lab.simulation.run import run_seed
from finality.lab.simulation.scheduler import World
from finality.lab.simulation.seeds import Case, Report, Summary, add_to_corpus, read_corpus, run_cases
from finality.verify import CheckFailure
from simulation.mutants import CORPUS, MUTANTS, Mutant, hunt
from support.command import faults_of, finality

SEEDS = 200
SEEDS_IN_CI = 40


def told(report: Report) -> str:
    """A failure, and how to see it again."""
    seed = report.case.seed
    findings = "; ".join(" ".join(row) for row in report.outcome.findings[:3])
    keep = ",".join(map(str, report.kept))
    return f"{findings}; again: finality simulate --seed {seed}" + (f" --keep {keep}" if keep else "")


def run_all(cases: list[Case]) -> Summary:
    summary = Summary()
    for report in run_cases(cases):
        summary.add(report)
    assert [told(report) for report in summary.failed] == []
    return summary


def test_first_seeds_pass() -> None:
    summary = run_all([Case(seed) for seed in range(SEEDS_IN_CI)])
    # Without a fork, the checks of takeovers prove little. The sites have switched by the time of theirs.
    assert summary.steps[f"outputs.withdrawn.{FOLD_VERSION}"] > 0
    assert summary.steps["outputs.kept"] > 0
    assert summary.steps["takeover.to_last_leader"] > 0
    assert summary.steps["takeover.new_topics"] > 0


@pytest.mark.release
def test_all_seeds_pass_and_cover_every_step_and_fault() -> None:
    summary = run_all([Case(seed) for seed in range(SEEDS)])
    assert summary.missed == []
    assert "rerun.started" in summary.steps
    assert [kind for kind in KINDS if f"fault.{kind}" not in summary.steps] == []


def test_regression_corpus_passes() -> None:
    run_all(read_corpus(CORPUS))


@pytest.mark.parametrize("seed", [2, 8])
def test_log_truncation_violates_no_invariant(seed: int) -> None:
    outcome = run_seed(seed, ("truncate",))
    assert outcome.steps["fault.truncate"] > 0
    assert outcome.findings == []


def test_the_same_seed_does_the_same_in_any_process() -> None:
    """Sets and dictionaries of another process are ordered otherwise; the trace must not see it."""
    traces = set()
    for hash_seed in ("1", "2"):
        program = "from finality.lab.simulation.run import run_seed as r; print(r(12).trace, r(13).trace)"
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
        done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, check=True)
        traces.add(done.stdout)
    assert len(traces) == 1
    assert len(set(traces.pop().split())) == 2


@pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lets a process choose its cores.")
def test_a_seed_runs_on_one_core_and_leaves_the_caller_its_cores(monkeypatch) -> None:
    allowed = os.sched_getaffinity(0)
    seen = set()
    note = World.note

    def noting(*arguments):
        seen.add(frozenset(os.sched_getaffinity(0)))
        note(*arguments)

    monkeypatch.setattr(World, "note", noting)
    run_seed(3, jobs=5)
    assert [len(cores) for cores in seen] == [1]
    assert os.sched_getaffinity(0) == allowed


def test_omitting_a_fault_leaves_the_others_unchanged() -> None:
    drawn = run_seed(8).faults
    assert len(drawn) > 3
    assert run_seed(8, keep=(0, 2)).faults == [drawn[0], drawn[2]]


def test_corpus_stores_each_failure_once_with_its_minimal_faults(tmp_path: Path) -> None:
    path = tmp_path / "corpus.ndjson"
    [report] = run_cases([Case(3, faults=(Fault(1.0, "pause", "r1", 2.0), Fault(2.0, "crash", "i1", 1.0)))])
    broken = report._replace(outcome=report.outcome._replace(findings=[CheckFailure("LOST", "a job")]), kept=(1,))
    for _ in range(2):
        add_to_corpus(path, [broken])
    assert read_corpus(path) == [Case(3, faults=(Fault(2.0, "crash", "i1", 1.0),), found="LOST a job ")]


@pytest.mark.release
@pytest.mark.parametrize("mutant", MUTANTS, ids=lambda mutant: mutant.name)
def test_every_mutant_is_detected(mutant: Mutant) -> None:
    assert hunt(mutant).seed >= 0


def test_simulate_command_prints_a_json_summary(tmp_path: Path) -> None:
    done = finality("simulate", "--seeds", 2, "--json", folder=tmp_path)
    assert done.code == 0, done.err
    assert faults_of("simulate", done.document) == []
    assert done.document["seeds"] == 2
    assert done.document["failed"] == []
    assert done.document["steps"]["block.landed"] > 10


def test_the_command_refuses_a_fault_that_does_not_exist(tmp_path: Path) -> None:
    done = finality("simulate", "--faults", "crash,flood", folder=tmp_path)
    assert done.code == 2
    assert "'flood'" in done.err
