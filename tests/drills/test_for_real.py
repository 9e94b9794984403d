"""Drills of the real namespace: sites in use are switched, while somebody else runs their services and sends events."""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Callable
from pathlib import Path

import jsonschema_rs
import pytest

from finality.kafka.client.read_to_end import end_offsets
from support.cases.drill_proof import assert_report_verifies, assert_tampering_is_detected
from support.cases.fault_case import delete_records
from support.cases.running import Running
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import finality
from support.terminal import Terminal
from support.tree import ROOT
from support.waiting import until

SWITCH = """title: There and back
goals: {missed: 0}
steps:
  - {do: takeover}
  - {wait: 1s, do: failback}
"""
START = "  start: finality "
LONG_S = 900.0


class Supervisor:
    """Starts what the drill names, as people do, or who watches their services."""

    def __init__(self, here: SiteCase, drill: Running) -> None:
        self._here = here
        self._drill = drill
        self._done = 0

    def step(self) -> None:
        """Start what was named since."""
        named = [line for line in self._drill.output.splitlines(keepends=True) if line.startswith(START)]
        for line in named[self._done :]:
            if line.endswith("\n"):
                self._here.finality(*shlex.split(line.removeprefix(START)))
                self._done += 1


def the_wrong_name_changes_nothing(here: SiteCase, scenario: Path) -> None:
    """On a terminal it says what would happen, and asks."""
    words = ("-m", "finality", "--config", here.config, "drills", "run", scenario, "--for-real")
    person = Terminal([sys.executable, *words], here.folder)
    try:
        person.until("will be active afterwards: ")
        person.type("dr\n")
        assert person.end() == 2, person.output
    finally:
        person.close()
    assert "primary is active now; the active role will move from primary to dr to primary" in person.output
    assert "primary would be active afterwards, not dr; nothing was changed" in person.output


@pytest.mark.release
@pytest.mark.parametrize("is_whole", [True, False], ids=["whole", "since a saved state"])
def test_live_switchover_and_back_gives_a_verifiable_report(
    is_whole: bool, sites: Callable[..., SiteCase], tmp_path: Path
) -> None:
    here = sites()
    out = tmp_path / "drills"
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("ingest")
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    here.launch("projector")
    here.launch("projector", "--site", "dr")
    rows = [row for row in borg_rows(30_000) if not row.startswith(b"0,")]  # Those at time 0 end no job.
    load = here.raw_load(Workload(rows), each=10)

    def is_saved() -> bool:
        return all(all(end_offsets(site.kafka, site.names.topic("state")).values()) for site in (here.site, here.dr))

    until(is_saved, "a saved state in each partition of both sites", load.step)
    load.each = 2
    if not is_whole:
        for partition in range(here.site.genesis.partitions):
            delete_records(here.site, "input", partition, 1)
    scenario = tmp_path / "switch.yaml"
    scenario.write_text(SWITCH)
    if is_whole:
        the_wrong_name_changes_nothing(here, scenario)
    drill = here.finality("drills", "run", str(scenario), "--for-real", "--confirm", "primary", "--out", str(out))
    supervisor = Supervisor(here, drill)

    def meanwhile() -> None:
        load.step()
        supervisor.step()

    until(lambda: drill.code is not None, lambda: f"the end of {drill}", meanwhile, LONG_S)
    (path,) = out.glob("*/report.json")
    report = json.loads(path.read_bytes())
    schema = json.loads((ROOT / "schemas" / "drill-report.json").read_text())
    jsonschema_rs.validator_for(schema).validate(report)
    assert (report["trouble"], report["ground"]["real"], "since" in report["ground"]) == ("", True, not is_whole)
    assert [(row["from"], row["to"], row["missed"]) for row in report["takeovers"]] == [
        ("primary", "dr", 0),
        ("dr", "primary", 0),
    ]
    for row in report["takeovers"]:
        assert row["command_at"] < row["epoch_at"]
        assert row["led_ms"] > row["epoch_at"] - row["command_at"]
        assert row["stranded"] == 0
        assert row["recovery_ms"] > row["led_ms"]
        assert row["pause_ms"] > 0
    goals = {row["figure"]: row["met"] for row in report["goals"]}
    expected = ("missed", "unexpected_takeovers", "lost", "doubled", "equal", "untouched", "clean", "unready")
    assert goals == dict.fromkeys((*expected, "consumer_missed", "consumer_extra"), True), report
    assert report["wrong"] is None
    assert report["load"]["records"] > 0
    assert_report_verifies(path.parent, report["key"], tmp_path)
    assert_tampering_is_detected(path.parent, report["key"], tmp_path)
    (row,) = finality("drills", "list", "--out", out, "--json", folder=tmp_path).document["drills"]
    assert (row["scenario"], row["real"]) == ("switch", True)
