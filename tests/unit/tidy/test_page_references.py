"""The generated references match the code, wherever they are generated."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest
import yaml

from finality.cli.main import COMMANDS
from manual.generated.chart_values import CHART_PAGE, VALUES, Value, values
from manual.generated.markdown import COMMAND
from manual.generated.routes import OPENAPI, ROUTES_PAGE
from manual.generated.settings import with_defaults
from manual.references import CLI_FOLDER, METRICS_PAGE, pages
from support.tree import ROOT, name_of

generated = cache(pages)


def test_the_references_are_up_to_date() -> None:
    written = {path: path.read_text("utf-8") for path in (*CLI_FOLDER.glob("*.md"), *generated()) if path.exists()}
    stale = sorted(name_of(path) for path in {*written, *generated()} if written.get(path) != generated().get(path))
    assert not stale, f"The generated references are out of date. Run: {COMMAND}"


def test_every_command_has_a_page() -> None:
    overview = generated()[CLI_FOLDER / "README.md"]
    for name in COMMANDS:
        assert CLI_FOLDER / f"{name}.md" in generated()
        assert f"[{name}]({name}.md)" in overview
    assert "\n## finality api token add\n" in generated()[CLI_FOLDER / "api.md"]
    assert "| `--replica TEXT` | `r1` |" in generated()[CLI_FOLDER / "run.md"]


def test_a_shared_option_is_described_once_and_named_by_its_commands() -> None:
    assert sum(text.count("URL of the API to use instead of Kafka.") for text in generated().values()) == 1
    section = generated()[CLI_FOLDER / "jobs.md"].split("\n## finality jobs show\n")[1].partition("\n## ")[0]
    assert "(README.md#shared-options): `--json`, `--site`, `--api`, `--token-file`." in section


def test_every_route_has_a_row() -> None:
    text = generated()[ROUTES_PAGE]
    paths = json.loads(OPENAPI.read_text("utf-8"))["paths"]
    assert text.count("\n| `") == sum(map(len, paths.values()))
    assert "| `GET /api/v1/at-risk` | Lists the open jobs" in text
    assert "| `/jobs/redact` | Redact job | operator |" in text


def test_every_value_of_the_chart_has_a_row() -> None:
    text = generated()[CHART_PAGE]

    def has_rows(name: str, value: object) -> bool:
        if re.search(rf"^\| `{re.escape(name)}` \| [^ ]", text, re.M):
            return True
        return isinstance(value, dict) and bool(value) and all(has_rows(f"{name}.{key}", value[key]) for key in value)

    chart = yaml.safe_load(VALUES.read_text("utf-8"))
    assert [name for name, value in chart.items() if not has_rows(name, value)] == []


def test_a_chart_value_gets_the_comment_above_it() -> None:
    text = "# The voters.\nvoters:\n  slots: 1\n  # Their\n  # limits.\n  resources: {cpu: 1}\n"
    assert values(text) == [
        Value("voters", "", "The voters."),
        Value("voters.slots", "`1`", ""),
        Value("voters.resources", "`{cpu: 1}`", "Their limits."),
    ]


def test_the_default_of_a_setting_comes_from_the_loader() -> None:
    row = "| `fleets.etl.max_workers = 50` | {} | The maximum. |"
    assert with_defaults(row.format("`99`")) == row.format("`10`")
    assert with_defaults(row.format("")) == row.format("`10`")


def test_the_row_of_an_unknown_setting_is_rejected() -> None:
    with pytest.raises(LookupError, match=r"fleets\.FLEET\.size"):
        with_defaults("| `fleets.etl.size = 50` | none | The size. |")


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
