"""A job that fails is brought to its contract: from its event to the action and back, on real servers."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.lab.stack import Stack
from support.api.served_site import ServedSite
from support.command import finality
from support.waiting import until

JOB = "acme/canonical/nightly/load/7"
CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly, tenant: acme}
spec:
  settle: none
  compensations: [{on: VIOLATED, action: rerun, backoff: 0s, budget: 2}]
"""
ACTION = """
apiVersion: finality.dev/v1alpha1
kind: Action
metadata: {{name: rerun, tenant: acme}}
spec:
  command: {{folder: "{folder}", run: ["{program}", "${{job}}", "${{attempt}}"]}}
  timeout: 2m
"""


@pytest.fixture
def site(stack1: Stack, tmp_path: Path) -> Iterator[ServedSite]:
    program = tmp_path / "rerun.py"  # runs the job again: at its second try it succeeds
    made = ServedSite(stack1, tmp_path, f'[actions]\ncommands = ["{program}"]\n', "ticks")
    event = '{"job": sys.argv[1], "phase": "SUCCEEDED", "attempt": 1 + int(sys.argv[2]), "at": int(time.time())}'
    program.write_text(
        f"#!{sys.executable}\nimport json, subprocess, sys, time\n"
        f"open('again.ndjson', 'w').write(json.dumps({event}))\n"
        f"subprocess.run([{sys.executable!r}, '-m', 'finality', '--config', {str(made.config)!r}, 'replay',"
        " '--source', 'canonical', 'again.ndjson'], check=True)\n"
    )
    program.chmod(0o700)
    (tmp_path / "actions").mkdir()
    (tmp_path / "actions" / "rerun.yaml").write_text(ACTION.format(program=program, folder=tmp_path))
    made.services += [made.run("projector"), made.run("executor")]
    yield made
    made.close()


def test_failed_job_is_rerun_and_its_history_shows_the_action(site: ServedSite) -> None:
    (site.folder / "nightly.yaml").write_text(CONTRACT)
    site.command("contracts", "apply", str(site.folder / "nightly.yaml"))
    event = {"job": JOB, "phase": "FAILED", "attempt": 1, "at": int(time.time())}  # An old run gets no action.
    (site.folder / "first.ndjson").write_text(json.dumps(event) + "\n")
    executor = site.services[-1]
    site.command("actions", "pause", "--owner", "ada", "--reason", "the cluster moves")
    until(lambda: "ada paused all actions: the cluster moves" in executor.output, lambda: f"the pause of {executor}")
    site.command("replay", "--source", "canonical", str(site.folder / "first.ndjson"))
    site.command("actions", "resume")
    until(lambda: site.outcomes().get(JOB) == "SATISFIED", lambda: f"{site.outcomes()}\n{executor.output}")
    shown = finality("--config", site.config, "jobs", "show", JOB, "--json", folder=site.folder).document
    assert "command" in [row["kind"] for row in shown["history"]]
    (order,) = shown["orders"]
    assert order["action"] == "rerun"
    assert order["state"] == "done"
    assert order["attempt"] == 1
    assert order["request"].endswith(f"{JOB} 1")
