"""What people are given to watch with names only numbers that services have, and Prometheus takes it."""

from __future__ import annotations

import json
import re
import subprocess

import pytest
import yaml

from finality.core.metrics import METRIC_DEFINITIONS
from support.servers.prometheus import RULES, tool
from support.tree import ROOT

pytestmark = pytest.mark.release
DASHBOARD = ROOT / "deploy" / "monitoring" / "dashboard.json"
PROBLEMS = (ROOT / "docs" / "PROBLEMS.md").read_text()


def served() -> set[str]:
    """Names as Prometheus keeps them."""
    parts = {
        name + end
        for name, row in METRIC_DEFINITIONS.items()
        if row.kind == "histogram"
        for end in ("_bucket", "_sum", "_count")
    }
    return set(METRIC_DEFINITIONS) | parts | {"finality_build_info"}


def test_rules_pass_promtool_check() -> None:
    done = subprocess.run([tool("promtool"), "check", "rules", str(RULES)], check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("path", [RULES, DASHBOARD], ids=["rules", "dashboard"])
def test_queries_use_only_exported_metrics(path) -> None:
    names = set(re.findall(r"finality_\w+", path.read_text()))
    assert names
    assert names - served() == set()


def test_each_alert_has_a_line_on_the_problems_page() -> None:
    alerts = [rule["alert"] for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]
    assert [name for name in alerts if f"`{name}`" not in PROBLEMS] == []
    assert "## Alerts from metrics" in PROBLEMS


def test_panels_do_not_overlap_or_exceed_the_page_width() -> None:
    """No two cover the same place, and none is wider than the page."""
    taken = set()
    for panel in json.loads(DASHBOARD.read_text())["panels"]:
        at = panel["gridPos"]
        cells = {(x, y) for x in range(at["x"], at["x"] + at["w"]) for y in range(at["y"], at["y"] + at["h"])}
        assert at["x"] + at["w"] <= 24
        assert not cells & taken, panel["title"]
        taken |= cells
