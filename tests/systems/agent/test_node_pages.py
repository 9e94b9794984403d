"""The Nodes page, a job's interventions and the heat map of failed writes, in a real browser."""

from __future__ import annotations

import json
import subprocess
import time
from contextlib import closing
from pathlib import Path

from serve.served import request
from support.agent.reported_site import ReportedSite
from support.servers.environments import clean_variables, programs_of
from support.tree import ROOT
from support.web.chromium import chromium

RUNS = (("backup", "n1", 7), ("export", "n2", 1_200), ("backup", "n2", 30), ("export", "n3", 0))


def fill(site):
    now = int(time.time())
    for number, (name, node, errors) in enumerate(RUNS):
        key = f"default/script/default/run/{name}@{number}"
        start = str((now - 600) * 10**9)
        site.event(key, "RUNNING", name=name, series=name, labels={"host": node}, start=start, at=start)
        metrics = {"usage_write_errors": str(errors), "usage_write_errors_ENOSPC": str(errors)}
        site.event(key, "SUCCEEDED", metrics=metrics, at=str((now - 60) * 10**9))
    reasons = {
        "limit": "The contract sets the priority class batch.",
        "freeze": "Memory is <b>short</b>.",
        "thaw": "Calm.",
    }
    decisions = [
        {"at": (now - 500 + 90 * at) * 1000, "action": word, "reason": reasons[word]} for at, word in enumerate(reasons)
    ]
    known = {
        "cpu": 0.62,
        "memory": 0.71,
        "load": 0.8,
        "cpu_drift": 0.21,
        "pressure": {"cpu": 0.12, "memory": 0, "io": 0.03},
    }
    known |= {"history": [[now - 60 * at, 0.3 + at % 7 / 10, 0.9 - at / 100] for at in range(59, -1, -1)], "jobs": 12}
    known |= {"stable_seconds": 30_000, "mean_stable_seconds": 90_000, "guard": "on", "has_ebpf": True}
    short = {"is_short_of_memory": True, "frozen": 2, "stable_seconds": 0, "disturbance": "memory was short"}
    jobs = [{"reference": {"kind": "script", "id": "export@1"}, "decisions": decisions}]
    for node, state in {"n1": known, "n2": known | short, "n3": {}}.items():
        body = {"node": node, "state": {"node": node, **state}, "jobs": jobs if node == "n2" else []}
        assert request(f"{site.url}/api/v1/agent-reports", body)[0] == 200


def test_a_node_leads_to_its_interventions_and_a_cell_to_its_run(tmp_path):
    with closing(ReportedSite(tmp_path, is_local=True)) as site:
        fill(site)
        command = [programs_of("browser") / "python", Path(__file__).with_name("visit_nodes.py"), chromium(), site.url]
        variables = clean_variables() | {"PYTHONPATH": str(ROOT / "tests" / "dashboard")}
        done = subprocess.run(
            command, cwd=tmp_path, env=variables, check=False, capture_output=True, text=True, timeout=540
        )
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == []
