"""`finality.testing` with Kafka and Redis in containers, as a program of another project uses it."""

from __future__ import annotations

import sys
from pathlib import Path

from support.engine.engine import Engine

LIST = "docker ps --all --quiet --filter label=org.testcontainers.lang"
PROGRAM = f"""
import os

from finality.testing import running_finality

with running_finality(where="containers") as site:
    os.system("{LIST}")
    site.send({{"job": "default/canonical/default/nightly/7", "phase": "SUCCEEDED"}})
    print(site.outcome("default/canonical/default/nightly/7"))
"""


def test_servers_run_in_containers_that_are_removed_afterwards(engine: Engine, tmp_path: Path) -> None:
    program = tmp_path / "nightly.py"
    program.write_text(PROGRAM)
    no_reaper = {"TESTCONTAINERS_RYUK_DISABLED": "true"}  # an image of its own, which only a registry has
    *containers, outcome = engine.sh(f"{' '.join(engine.inside)} '{sys.executable}' '{program}'", **no_reaper).split()
    assert len(containers) == 2
    assert outcome == "SATISFIED"
    assert engine.sh(LIST) == ""
