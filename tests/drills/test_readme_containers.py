"""The README's drill and its Kafka consumer work as written against the containers of `compose.yaml`."""

from __future__ import annotations

import shlex
import shutil
from contextlib import closing

import pytest

from containers.compose.conftest import engine
from support.engine.installing import install_packages
from support.engine.project import Project, running
from support.readme import block_with, checkout
from support.shell import Shell
from support.waiting import until

__all__ = ["engine"]

pytestmark = pytest.mark.release
VIOLATION = '"job":"acme/canonical/nightly/training/ranking-0309","kind":"outcome",.*"outcome":"VIOLATED"'


def test_the_drill_meets_its_goals_and_kcat_reads_the_outcomes(engine, tmp_path):
    """The fixtures stand in for the first line, because they build the images without a registry."""
    if not shutil.which("kcat"):
        install_packages(["kcat"])
    start, export, drill = block_with("drills run").lines
    *send, consume = block_with("kcat").lines
    assert start == "deploy/image/build && docker compose up --wait"
    inside = shlex.join(engine.inside)  # The containers publish their ports in the engine's network namespace.

    with running(Project(engine)), closing(Shell(checkout(tmp_path))) as shell:
        shell.run(export)
        for line in (drill, *send):
            assert shell.run(f"{inside} {line}") == 0, shell.output()
        assert list(tmp_path.glob(".finality/drills/*/report.html"))
        until(lambda: shell.run(f"{inside} {consume} -e | grep '{VIOLATION}'") == 0, shell.output)
