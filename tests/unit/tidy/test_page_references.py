"""The generated command and metrics references match the code, wherever they are generated."""

from __future__ import annotations

import json
import subprocess
import sys
from functools import cache
from pathlib import Path

from finality.cli.main import COMMANDS
from manual.references import CLI_FOLDER, COMMAND, METRICS_PAGE, pages
from support.tree import ROOT, name_of

generated = cache(pages)


def test_the_references_are_up_to_date() -> None:
    written = {path: path.read_text("utf-8") for path in (*CLI_FOLDER.glob("*.md"), METRICS_PAGE) if path.exists()}
    stale = sorted(name_of(path) for path in {*written, *generated()} if written.get(path) != generated().get(path))
    assert not stale, f"The generated references are out of date. Run: {COMMAND}"


def test_every_command_has_a_page() -> None:
    overview = generated()[CLI_FOLDER / "README.md"]
    for name in COMMANDS:
        assert CLI_FOLDER / f"{name}.md" in generated()
        assert f"[{name}]({name}.md)" in overview
    assert "\n## finality api token add\n" in generated()[CLI_FOLDER / "api.md"]
    assert "| `--replica TEXT` | `r1` |" in generated()[CLI_FOLDER / "run.md"]


def test_a_metric_lists_its_labels_and_alert_rules() -> None:
    (row,) = (line for line in generated()[METRICS_PAGE].splitlines() if line.startswith("| `finality_hindered` |"))
    assert row.startswith("| `finality_hindered` | gauge | `state` |")
    assert "`FinalityHindered`" in row


def test_the_references_do_not_depend_on_the_environment(tmp_path: Path) -> None:
    program = "import json; from manual.references import pages; print(json.dumps(list(pages().values())))"
    variables = {
        "PYTHONPATH": str(ROOT / "tests"),
        "PYTHONHASHSEED": "1",
        "HOME": str(tmp_path),
        "COLUMNS": "30",
        "FORCE_COLOR": "1",
        "LC_ALL": "C",
        "FINALITY_HTTP": "9464",
    }
    done = subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=variables, capture_output=True, check=True)
    assert json.loads(done.stdout) == list(generated().values())
