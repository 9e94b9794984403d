"""Prometheus's own rule tester says when the placer's alerts fire."""

from __future__ import annotations

import json
import subprocess

from support.servers.prometheus import RULES, tool

SERIES = {
    'ready{site="down"}': 0,
    'ready{site="up"}': 1,
    **{f'zone_used_cores{{zone="{zone}"}}': used for zone, used in (("over", 11), ("full", 10))},
    **{f'zone_capacity_cores{{zone="{zone}"}}': 10 for zone in ("over", "full")},
    **{f'tenant_used_cores{{tenant="{name}"}}': used for name, used in (("short", 4), ("served", 9), ("idle", 0))},
    **{f'tenant_waiting_cores{{tenant="{name}"}}': 2 * (name != "idle") for name in ("short", "served", "idle")},
    **{f'tenant_quota_cores{{tenant="{name}"}}': 10 for name in ("short", "served", "idle")},
}
FIRING = {
    "FinalityPlacerNotReady": 'site="down"',
    "FinalityZoneOvercommitted": 'zone="over"',
    "FinalityTenantWaitsWithinQuota": 'tenant="short"',
}


def test_each_alert_fires_for_its_fault_only(tmp_path):
    series = [{"series": f"finality_placer_{name}", "values": f"{value}x20"} for name, value in SERIES.items()]
    checks = [
        {
            "expr": f'count by (site, zone, tenant) (ALERTS{{alertname="{name}", alertstate="firing"}})',
            "eval_time": "20m",
            "exp_samples": [{"labels": f"{{{labels}}}", "value": 1}],
        }
        for name, labels in FIRING.items()
    ]
    case = {"interval": "1m", "input_series": series, "promql_expr_test": checks}
    (tmp_path / "test.yaml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [case]}))
    command = [tool("promtool"), "test", "rules", tmp_path / "test.yaml"]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
