"""A report gives the whole recovery time and recovery point, and the independent checker computes the same."""

from __future__ import annotations

import gzip
import json
from types import SimpleNamespace

import pytest

from finality.cli import demo
from finality.features.drills.production import lifecycle
from finality.features.drills.production.plan import Move
from finality.features.drills.report import report_of
from finality.features.drills.scenario import Goals, Scenario, ScenarioFile
from finality.verify.drill_report import check_report
from support.histories.drill_folder import REPORT_HEADER, SIGNER
from support.histories.drilled import EVENTS, START_MS, build_drill

JOURNAL = "journal.ndjson"
SOURCES = "primary/raw.a.ndjson.gz"
CERTIFIED_MS = 1_060  # This is when `dr` certifies its first block, after the epoch record at 150 ms.
PUBLISHED_MS = 1_120  # This is when it publishes the outcome of event 14, the first that came after the fault.
EARLY_MS = 1_110  # This is when it publishes that of event 12, the first that it ingests.


@pytest.fixture
def drill(tmp_path):
    return build_drill(tmp_path / "report")[0]


def rows_of(drill, name):
    packed = (drill.path / "raw" / name).read_bytes()
    return [json.loads(line) for line in (gzip.decompress(packed) if name.endswith(".gz") else packed).splitlines()]


def fault(what, at_ms):
    return {"at": START_MS + at_ms, "do": "kill", "what": what, "fault": True}


def command(at_ms):
    return {"at": START_MS + at_ms, "do": "takeover", "to": "dr", "kind": "forced"}


def replace_failover(drill, *lines):
    """Replace the journal's fault and failover command. The drill starts a minute earlier, to leave time for them."""
    _, *rest = [row for row in rows_of(drill, JOURNAL) if row["do"] not in ("kill", "takeover")]
    drill.journal([{"at": START_MS - 60_000, "do": "begin"}, *lines, *rest])


def verified_report(drill, **goals):
    """Build the report as a drill does, and require that the checker confirms it."""
    told = ScenarioFile("own", Scenario("A test", (), goals=Goals(**goals)), "")
    truth = {job: (phase, outcome) for job, phase, outcome in rows_of(drill, "jobs.ndjson.gz")}
    report = report_of(drill.path, told, REPORT_HEADER["ground"], rows_of(drill, JOURNAL), truth, SIGNER.key)
    drill.sign(report)
    assert check_report(drill.path, SIGNER.key)["differences"] == []
    return report


def missed_goals(report):
    return [row["figure"] for row in report["goals"] if not row["met"]]


def test_the_start_up_and_the_checks_of_the_command_count(drill):
    replace_failover(drill, fault("primary", -17_240), command(-17_000))
    report = verified_report(drill, certified_ms=10_000)
    failover = report["takeovers"][0]
    assert failover["fault_ms"] == 240
    assert failover["certified_ms"] == 17_000 + CERTIFIED_MS
    assert missed_goals(report) == ["certified_ms"]


def test_one_goal_covers_the_time_from_the_fault_to_the_recovery(drill):
    replace_failover(drill, fault("primary", -9_000), command(-4_000))
    assert missed_goals(verified_report(drill, recovery_ms=9_000 + EARLY_MS)) == []
    assert missed_goals(verified_report(drill, recovery_ms=8_999 + EARLY_MS)) == ["recovery_ms"]


def test_the_recovery_time_starts_with_the_first_fault_that_is_not_at_the_standby(drill):
    faults = [fault("dr.copier", -30_000), fault("primary.reconciler", -20_000), fault("primary", -1_000)]
    replace_failover(drill, *faults, command(0))
    failover, failback = verified_report(drill)["takeovers"]
    assert failover["recovery_ms"] == 20_000 + EARLY_MS
    assert failback["fault_ms"] is None
    assert failback["recovery_ms"] == failback["published_ms"] == 810


def test_times_are_unknown_if_the_drill_did_not_start_the_command(drill):
    replace_failover(drill, fault("primary", 0))
    report = verified_report(drill, recovery_ms=60_000)
    assert [report["takeovers"][0][name] for name in ("recovery_ms", "fault_ms", "led_ms", "certified_ms")] == [
        None
    ] * 4
    assert missed_goals(report) == ["recovery_ms", "unexpected_takeovers"]


def test_the_outcome_of_a_run_that_was_reported_before_the_fault_does_not_end_the_recovery(drill):
    failover = verified_report(drill)["takeovers"][0]
    assert failover["recovery_ms"] == PUBLISHED_MS - 140
    replace_failover(drill, fault("primary", 146), command(147))
    report = verified_report(drill, recovery_ms=60_000)
    assert report["takeovers"][0]["certified_ms"] == CERTIFIED_MS - 147
    assert report["takeovers"][0]["recovery_ms"] is None
    assert missed_goals(report) == ["recovery_ms"]


def test_a_certified_outcome_ends_the_recovery_only_once_it_is_published(drill):
    name = "dr/outcomes.ndjson.gz"
    rows = rows_of(drill, name)
    drill.rows(name, [[*row[:2], row[2] + 9_000, *row[3:]] for row in rows])
    assert verified_report(drill)["takeovers"][0]["recovery_ms"] == 9_000 + PUBLISHED_MS - 140
    drill.rows(name, [row for row in rows if "run/14" not in (row[3] or "")])
    assert verified_report(drill)["takeovers"][0]["recovery_ms"] is None


def test_a_switchover_pauses_from_the_old_sites_last_outcome(drill):
    name = "dr/outcomes.ndjson.gz"
    drill.rows(name, [[*row[:2], START_MS + 300, *row[3:]] for row in rows_of(drill, name)])
    report = verified_report(drill, pause_ms=849)
    assert [row["pause_ms"] for row in report["takeovers"]] == [None, 850]
    assert missed_goals(report) == ["pause_ms"]
    (drill.path / "raw" / name).unlink()
    assert verified_report(drill)["pause_ms"] is None


def test_an_automatic_failover_is_measured_from_its_fault(drill):
    awaited = {"at": START_MS + 200, "do": "await-failover", "to": "dr", "epoch": 2}
    replace_failover(drill, fault("primary", -13_000), awaited)
    report = verified_report(drill)
    failover = report["takeovers"][0]
    assert failover["started_by"] == "standby"
    assert failover["fault_ms"] == 13_150
    assert failover["recovery_ms"] == 13_000 + EARLY_MS
    assert report["unexpected_takeovers"] == 0


@pytest.mark.parametrize(("load_ended_ms", "pause_ms"), [(1_090, 20), (9_090, 8_000)])
def test_a_drill_without_a_takeover_shows_whether_outcomes_stopped(drill, load_ended_ms, pause_ms):
    for site in ("primary", "dr"):
        drill.rows(f"{site}/control.ndjson.gz", rows_of(drill, f"{site}/control.ndjson.gz")[:1])
    cut = {"at": START_MS + 1_020, "do": "cut", "what": "", "fault": True}
    ended = [{"at": START_MS + load_ended_ms, "do": "load-ended"}, {"at": START_MS + 9_999, "do": "end", "trouble": ""}]
    drill.journal([*(row for row in rows_of(drill, JOURNAL) if row["do"] in ("begin", "topics")), cut, *ended])
    report = verified_report(drill, pause_ms=5_000)
    assert report["pause_ms"] == pause_ms
    assert ("pause_ms" in missed_goals(report)) == (pause_ms > 5_000)


def test_unread_source_records_count_for_the_recovery_point(drill):
    unread = [[0, EVENTS + number, START_MS - 500 + number, None, "{}", []] for number in range(276)]
    drill.rows(SOURCES, [*rows_of(drill, SOURCES), *unread])
    report = verified_report(drill, missed=2, stranded=278)
    failover = report["takeovers"][0]
    assert failover["stranded"] == 2 + 277
    assert failover["stranded_ms"] == 20 + 645
    assert missed_goals(report) == ["stranded", "lost"]


def test_a_switchover_strands_no_unread_records(drill):
    drill.rows("dr/raw.a.ndjson.gz", [[0, 0, START_MS + 390, None, "{}", []]])
    first, *rest = rows_of(drill, JOURNAL)
    drill.journal([first, {"at": START_MS, "do": "topics", "site": "dr", "ids": {"raw.a": "other"}}, *rest])
    failback = verified_report(drill)["takeovers"][1]
    assert failback["unread"] == 1
    assert failback["stranded"] == failback["stranded_ms"] == 0


def run_demo_drill(monkeypatch, report, folder):
    monkeypatch.setattr(demo, "conduct", lambda *arguments: (report, folder))
    return demo._lose_a_site()["drill"]


def test_the_demo_gives_the_whole_recovery_time_and_point(drill, monkeypatch, capsys):
    report = verified_report(drill)
    del report["takeovers"][1:]
    figures = run_demo_drill(monkeypatch, report, drill.path)
    assert (
        "failover recovered 980 ms after the fault; records only at the old site: 3, lost: 0" in capsys.readouterr().out
    )
    assert figures["rto_s"] == 0.98
    assert figures["rpo_records"] == 3


def test_the_demo_calls_the_figures_of_an_aborted_drill_unknown(tmp_path, monkeypatch, capsys):
    run_demo_drill(monkeypatch, {"takeovers": [], "lost": None, "equal": None, "key": ""}, tmp_path)
    assert "recovery time unknown; records only at the old site: unknown, lost: unknown" in capsys.readouterr().out


@pytest.mark.parametrize(("is_return", "line"), [(False, "takeover"), (True, "failback")])
def test_a_production_drill_measures_its_command_but_not_the_wait_for_operators(monkeypatch, is_return, line):
    actions = []

    def run(*arguments, dry_run=False, prepare=False):
        actions.append("wait" if dry_run or prepare else "command")

    monkeypatch.setattr(lifecycle, "take_over", run)
    monkeypatch.setattr(lifecycle, "fail_back", run)
    monkeypatch.setattr(lifecycle, "FailbackSteps", lambda *arguments, **options: None)
    journal = SimpleNamespace(note=lambda do, **fields: actions.append(do), tell=lambda text: None)
    lifecycle.Steps(
        SimpleNamespace(first="primary", context=None, epoch=1, moves=[Move(0, is_return, "dr")]),
        journal,
        lambda epoch: True,
    ).run()
    assert [action for action in actions if action != "said"] == ["wait", line, "command"]
