"""Prometheus evaluates the alert rules that follow one metric: each is silent while it is normal, and fires after."""

import json
import subprocess

import pytest

from finality.core.metrics import METRIC_DEFINITIONS
from support.servers.prometheus import RULES, tool

pytestmark = pytest.mark.release
RISING = "0x9 1x80"
FALLING = "1x9 0x80"
COUNTING = "0x9 1+1x80"
CASES = {  # rule: its metric, the values at one per minute, and the minutes that it may take to fire
    "FinalitySystemAlert": ("finality_monitor_alerts", RISING, 0),
    "FinalityStandbyMissing": ('finality_failed_parts{alert="STANDBY_MISSING"}', RISING, 0),
    "FinalityReloadFailed": ("finality_settings_reload_failed", RISING, 5),
    "FinalityRestartNeeded": ("finality_settings_restart_needed", RISING, 60),
    "FinalityPluginFailing": ("finality_plugin_up", FALLING, 2),
    "FinalityComponentStuck": ("finality_watchdog_stuck", RISING, 0),
    "FinalityComponentInterrupted": ("finality_watchdog_interrupts_total", COUNTING, 0),
    "FinalityRolloutRolledBack": ("finality_rollout_rolled_back", RISING, 0),
    "FinalityRolloutStuck": ("finality_rollout_stuck", RISING, 15),
    "FinalityChangesNotSent": ("finality_unsent_changes", RISING, 30),
    "FinalityAgentCannotReport": ("finality_agent_api_failing", RISING, 5),
    "FinalityNodeShortOfMemory": ("finality_agent_short_of_memory", RISING, 10),
    "FinalityJobWritesFailing": ("finality_agent_write_errors_total", COUNTING, 0),
}


def case_of(rule, metric, values, minutes):
    query = f'count(ALERTS{{alertname="{rule}",alertstate="firing"}}) or vector(0)'
    expected = ((9 + minutes, 0), (10 + minutes, 1))
    return {
        "name": rule,
        "interval": "1m",
        "input_series": [{"series": metric, "values": values}],
        "promql_expr_test": [
            {"expr": query, "eval_time": f"{at}m", "exp_samples": [{"labels": "{}", "value": count}]}
            for at, count in expected
        ],
    }


def test_each_rule_fires_in_time(tmp_path):
    assert {metric.partition("{")[0] for metric, *_ in CASES.values()} <= set(METRIC_DEFINITIONS)
    tests = [case_of(rule, *case) for rule, case in CASES.items()]
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": tests}))
    done = subprocess.run([tool("promtool"), "test", "rules", tmp_path / "test.json"], capture_output=True, check=False)
    assert done.returncode == 0, done
