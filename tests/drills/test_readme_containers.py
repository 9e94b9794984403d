"""The README's automatic failover, failback and drill work as written against the containers of `compose.yaml`."""

from __future__ import annotations

import shutil
from contextlib import ExitStack, closing

import pytest

from containers.compose.conftest import engine
from support.engine.installing import install_packages
from support.engine.project import Project, running
from support.readme import CONSUMER, README, block_with, checkout
from support.shell import Shell
from support.tree import ROOT
from support.waiting import until
from support.workloads.network import inside_network

__all__ = ["engine"]

pytestmark = pytest.mark.release
JOBS = ("acme/canonical/nightly/training/ranking-0309", "default/canonical/shop/export/1")


def test_the_failover_publishes_outcomes_and_the_drill_meets_its_goals(engine, tmp_path):
    """The fixture stands in for `deploy/image/build`, because it builds the images without a registry."""
    if not shutil.which("kcat"):
        install_packages(["kcat"])
    enable_witness, export, start, *fail_over, restore, await_standby, move_back, drill = block_with("kcat").lines
    assert start == "deploy/image/build && docker compose up --wait"
    assert "Compose 2 or newer, kcat" in README
    checkout(tmp_path)
    (tmp_path / "deploy").unlink()  # The README edits files there.
    shutil.copytree(ROOT / "deploy/compose", tmp_path / "deploy/compose")
    assert "COMPOSE_PROFILES=witness" in export
    variables = {"COMPOSE_PROFILES": "witness", "COMPOSE_SETTINGS": str(tmp_path / "deploy/compose/finality.toml")}
    printed = tmp_path / "consumer.log"
    printed.touch()
    (tmp_path / "consumer.py").write_text(CONSUMER)

    with inside_network(engine.network), ExitStack() as ending:

        def type_all(*lines):
            for line in lines:
                if line.startswith("docker "):
                    engine.sh(line, **variables)
                else:
                    assert shell.run(line) == 0, shell.output()

        def await_violation(job):
            until(lambda: f"outcome {job} VIOLATED" in printed.read_text(), printed.read_text)

        shell = ending.enter_context(closing(Shell(tmp_path)))
        type_all(enable_witness, export)
        ending.enter_context(running(Project(engine, is_patient=False, **variables)))
        type_all(".venv/bin/python consumer.py >> consumer.log 2>&1 &", *fail_over)
        await_violation(JOBS[1])
        type_all(restore, await_standby, move_back, drill)
        await_violation(JOBS[0])  # Its events may have been stranded until the first site returned.
        assert printed.read_text().count(f"outcome {JOBS[1]} ") == 1
        assert list(tmp_path.glob(".finality/drills/*/report.html"))
