"""Prometheus itself evaluates the alert rule for settings drift."""

import json
import subprocess

import pytest

from support.servers.prometheus import RULES, tool

pytestmark = pytest.mark.release


def test_drift_fires_only_for_different_fingerprints_of_one_section_at_one_site(tmp_path):
    rows = [("a", "alerts", "1"), ("a", "alerts", "2"), ("a", "api", "3"), ("a", "api", "3"), ("b", "api", "4")]
    series = [
        {"series": f'finality_settings_info{{instance="{at}",site="{site}",section="{name}",fingerprint="{digest}"}}'}
        for at, (site, name, digest) in enumerate(rows)
    ]
    summary = "the processes at a have different settings for alerts"
    fired = {
        "exp_labels": {"site": "a", "section": "alerts", "severity": "warning"},
        "exp_annotations": {"summary": summary, "runbook": "docs/PROBLEMS.md#alerts-from-metrics"},
    }
    cases = [
        {"eval_time": at, "alertname": "FinalitySettingsDrift", "exp_alerts": alerts}
        for at, alerts in (("9m", []), ("11m", [fired]))
    ]
    test = {"interval": "1m", "input_series": [{**row, "values": "1x15"} for row in series], "alert_rule_test": cases}
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    done = subprocess.run([tool("promtool"), "test", "rules", tmp_path / "test.json"], capture_output=True, check=False)
    assert done.returncode == 0, done
