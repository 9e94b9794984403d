"""What a bench says of us beside others: the arithmetic, and the document for programs. Nothing is measured here."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from bench import run
from bench.bench_copy import copy_ratios
from bench.bench_ratios import Ratio, document, ratio_lines, ratio_of
from bench.bench_rounds import BARE, INGEST, MINIMAL, RECONCILER, SAME, TOPICS, Rounds
from bench.bench_rows import Table
from bench.bench_site import Spent
from bench.keep_speed import too_slow

EVENTS = 1_000


def line_rounds() -> Rounds:
    """Three rounds: the line costs 10 + 20 + 70 µs an event, and less in the last one."""
    rounds = Rounds(EVENTS)
    for part in (1.0, 1.0, 0.5):
        for name, micros in ((INGEST, 10), (RECONCILER, 20), (TOPICS, 70), (BARE, 5)):
            rounds.add(name, Spent(part * micros * EVENTS / 1e6, 1.0))
    for minimal, same in ((40, 60), (20, 20), (10, 80)):
        rounds.add(MINIMAL, Spent(minimal * EVENTS / 1e6, 1.0))
        rounds.add(SAME, Spent(same * EVENTS / 1e6, 1.0))
    rounds.starting = {MINIMAL: 50.0, SAME: 70.0}
    rounds.own_start = 0.02  # 5 µs an event, over four rounds
    return rounds


def test_ratio_is_their_cost_divided_by_ours() -> None:
    ratio = ratio_of("ours_to_theirs", [10.0, 10.0, 40.0], [20.0, 5.0, 40.0])
    assert ratio.rounds == [2.0, 0.5, 1.0]
    assert ratio.median == 1.0


def test_mismatched_round_counts_are_rejected() -> None:
    with pytest.raises(ValueError, match="shorter"):
        ratio_of("ours_to_theirs", [10.0, 10.0], [20.0])


def test_pipeline_cost_is_the_sum_of_its_services() -> None:
    found = {ratio.name: ratio.rounds for ratio in line_rounds().ratios()}
    assert found["reconciler_to_warm_streams"] == pytest.approx([2.0, 1.0, 1.0])
    assert found["reconciler_to_warm_same_work"] == pytest.approx([3.0, 1.0, 8.0])
    assert found["line_to_warm_streams"] == pytest.approx([0.4, 0.2, 0.2])
    assert found["line_to_warm_same_work"] == pytest.approx([0.6, 0.2, 1.6])


def test_cold_ratios_include_startup_of_each_process() -> None:
    found = {ratio.name: ratio.rounds for ratio in line_rounds().ratios()}
    assert found["reconciler_to_streams"] == pytest.approx([2.0, 2.0, 50 / 15])
    assert found["line_to_same_work"] == pytest.approx([70 / 115, 70 / 115, 70 / 65])


def test_without_a_compiler_there_are_no_ratios() -> None:
    rounds = Rounds(EVENTS)
    for name in (INGEST, RECONCILER, TOPICS, BARE):
        rounds.add(name, Spent(1.0, 1.0))
    assert rounds.ratios() == []
    assert len(rounds.rows()) == 4


def test_document_reports_median_and_spread() -> None:
    found = document([ratio_of("ours_to_theirs", [1.0, 1.0, 1.0], [3.0, 1.0, 2.0])], {"commit": "c", "machine": "m"})
    assert found == {
        "commit": "c",
        "machine": "m",
        "ratios": {"ours_to_theirs": 2.0},
        "spread": {"ours_to_theirs": {"high": 3.0, "low": 1.0, "rounds": [3.0, 1.0, 2.0]}},
    }


def test_a_run_writes_its_ratios(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """As `make bench JSON=FILE` does; programs rely on these names."""
    costs = {"copier": [1.0, 1.0], "MirrorMaker 2": [1.5, 2.5]}
    tables = {
        "line": Table("Line", line_rounds().rows(), tuple(line_rounds().ratios())),
        "copy": Table("Copy", [], tuple(copy_ratios({300: costs, 2_000: costs}))),
    }
    monkeypatch.setattr(run, "run", lambda name: [tables[name]])
    file = tmp_path / "ratios.json"
    assert run.main(["line", "copy", "--json", str(file)]) == 0
    found = json.loads(file.read_text("utf-8"))
    assert found.keys() == {"commit", "date", "load", "machine", "python", "ratios", "spread"}
    assert found["ratios"].keys() == found["spread"].keys()
    assert found["ratios"].keys() >= {
        "reconciler_to_streams",
        "line_to_streams",
        "reconciler_to_same_work",
        "line_to_same_work",
        "copier_to_mirror_maker",
    }
    assert found["ratios"]["copier_to_mirror_maker"] == 2.0
    shown = capsys.readouterr().out
    assert all(line in shown for line in ratio_lines(tables["copy"].ratios))


@pytest.mark.parametrize(
    ("words", "said"),
    [(["lines"], "lines: use line, realistic, serve"), (["--json", "nowhere/ratios.json"], "there is no such folder")],
)
def test_invalid_arguments_fail_before_the_benchmark_runs(
    words: list[str], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        run.main(words)
    assert ended.value.code == 2
    assert said in capsys.readouterr().err


def test_the_release_check_fails_if_the_median_of_a_stage_is_below_nine_tenths():
    ratios = [
        Ratio("borg_ingest_to_release", [0.5, 0.9, 0.9]),
        Ratio("borg_reconciler_to_release", [0.89, 0.89, 2.0]),
        Ratio("borg_reconciler_memory_share", [0.5]),
    ]
    assert too_slow(ratios) == ["borg_reconciler_to_release is 0.89, but must be at least 0.9"]
