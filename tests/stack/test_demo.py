"""The demo on a terminal, as a newcomer runs it: Python and make alone, every outcome the known truth, then a look
around, then Enter."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import pytest

from finality.lab.stack.server_process import recorded
from support.cases.running import finality
from support.command import faults_of
from support.servers.stack_case import alive
from support.terminal import Terminal, golden_and_actual
from support.tree import ROOT
from support.waiting import until

TRUTH = {"CANCELLED": 19_570, "OPEN": 4_008, "SATISFIED": 28_770, "UNPROVEN": 75, "VIOLATED": 1_619}
SAMPLE = {"CANCELLED": 1, "EXPIRED": 1, "OPEN": 1, "SATISFIED": 4, "UNPROVEN": 1, "VIOLATED": 4}
PHASES = {"CANCELLED": 19_570, "FAILED": 679, "INCONCLUSIVE": 3, "PENDING": 1, "RUNNING": 4_007, "SUCCEEDED": 29_782}
NEEDED = ("make", "touch", "rm", "mkdir", "uname", "sh")


def bare_path(folder: Path) -> str:
    """A PATH of Python, make and the plainest tools: no Java, Maven, Docker or Redis."""
    folder.mkdir()
    for name in NEEDED:
        found = shutil.which(name)
        assert found, f"{name} is needed to run the demo"
        (folder / name).symlink_to(found)
    (folder / "python3").symlink_to(Path(sys.executable).resolve())
    for name in ("java", "mvn", "docker", "redis-server", "valkey-server"):
        assert shutil.which(name, path=str(folder)) is None
    return str(folder)


class Shown:
    """A demo that stands at its end, with everything still up."""

    def __init__(self, terminal: Terminal, figures: dict[str, Any]) -> None:
        self.terminal = terminal
        self.figures = figures

    @property
    def context(self) -> Path:
        """The context file that it names."""
        named = re.search(r"export FINALITY_CONFIG=(.+)", self.terminal.output)
        assert named, self.terminal.output
        return ROOT / shlex.split(named.group(1))[0]

    def follow(self, words: str) -> tuple[int, str]:
        """Run the only command on the screen that holds these words, as another terminal would."""
        (line,) = [line for line in self.terminal.output.splitlines() if line.startswith("  ") and words in line]
        other = Terminal(["sh", "-c", line], ROOT, {"FINALITY_CONFIG": str(self.context)})
        try:
            return other.end(), other.output
        finally:
            other.close()


@pytest.fixture(scope="module")
def shown(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shown]:
    """`make demo` on a terminal, up to the line that waits for Enter."""
    folder = tmp_path_factory.mktemp("demo")
    file = folder / "figures.json"
    changes = {"PATH": bare_path(folder / "bin"), "JAVA_HOME": ""}
    terminal = Terminal([shutil.which("make"), "demo", f"JSON={file}"], ROOT, changes)
    try:
        terminal.until("Press Enter to stop the demo.\n")
        yield Shown(terminal, json.loads(file.read_text()))
    finally:
        terminal.close()


def test_demo_gives_the_known_outcomes(shown: Shown) -> None:
    figures = shown.figures
    assert faults_of("demo", figures) == []
    assert figures["events_in"] == 158_120
    assert figures["jobs"] == 54_042
    assert figures["rejected"] == 0
    assert figures["entries"] >= 158_174  # one more for each digest that repeats of ingest bring about
    assert figures["by_outcome"] == TRUTH
    assert figures["by_phase"] == PHASES
    assert figures["sample"] == {"by_outcome": SAMPLE}
    assert (figures["truth_ok"], figures["verify"], figures["tamper"]) == (True, {"ok": True}, {"found": True})
    assert 0 < figures["seconds_to_first_outcome"] < figures["seconds_total"]


def test_terminal_output_matches_the_golden_file(shown: Shown) -> None:
    golden, seen = golden_and_actual("demo", shown.terminal.output)
    assert golden == seen


def test_suggested_commands_work(shown: Shown) -> None:
    code, said = shown.follow("jobs show")
    golden, seen = golden_and_actual("proof", said)
    assert code == 0
    assert golden == seen
    code, said = shown.follow("jobs list")
    assert code == 0, said
    assert said.count("VIOLATED") == 5, said
    assert "5 of 1623" in said, said
    code, said = shown.follow("replay")
    assert code == 0, said
    assert "33 records sent to canonical" in said, said


def test_suggested_dashboard_opens(shown: Shown, tmp_path: Path) -> None:
    api = finality(tmp_path / "api.log", shown.context, "run", "api", "--listen", "127.0.0.1:0")
    try:
        found = until(lambda: re.search(r"listens at (http://[0-9.:]+)", api.output), lambda: f"the address of {api}")
        with urlopen(found[1], timeout=120) as page:
            assert b"Finality" in page.read()
    finally:
        api.stop()


def test_final_dashboard_shows_a_failure_and_a_missed_run(shown: Shown) -> None:
    """The history was imported, so this also shows that only the latest run decides whether a series is failing."""
    url = re.search(r"Open the dashboard:\s+(http://[0-9.:]+)", shown.terminal.output)[1]

    def items(path: str) -> list[dict[str, Any]]:
        with urlopen(f"{url}/api/v1/{path}", timeout=60) as answer:
            return json.load(answer)[path.split("?", maxsplit=1)[0]]

    series = {row["name"]: row for row in items("series")}
    assert len(series) == 20
    unwell = {name: row["status"] for name, row in series.items() if row["status"] not in ("ok", "running")}
    assert unwell == {"billing-export": "failing", "crm-sync": "failing", "warehouse-load": "late"}
    runs = items("jobs?text=billing&series=billing-export&order=time")
    assert len(runs) == 14
    assert runs[0]["outcome"] == "VIOLATED"
    assert "billing-db.internal" in runs[0]["message"]
    assert runs[0]["url"].startswith("https://openlineage.example.com/runs/")

    def incidents():
        with urlopen(f"{url}/api/v1/job-alerts", timeout=60) as answer:
            return [sorted(row["affected"]) for row in json.load(answer)]

    until(lambda: ["billing-export", "warehouse-load"] in incidents(), lambda: f"the incident among {incidents()}")


def test_enter_stops_the_demo_and_removes_its_processes_and_files(shown: Shown) -> None:
    """Last in this file."""
    home = shown.context.parent
    started = [process.pid for process in recorded(home)]
    assert len([pid for pid in started if pid]) == 5
    shown.terminal.type("\n")
    assert shown.terminal.end() == 0
    assert not home.exists()
    assert [pid for pid in started if pid and alive(pid)] == []
