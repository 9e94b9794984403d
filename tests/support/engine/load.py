"""Recorded jobs that flow into the sites piece by piece while something is done to the services."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from finality.lab.demo import packaged
from finality.lab.expected_outcomes import truth_of_rows
from support.cases.workload import borg_rows
from support.engine.project import Outcomes, Project

__all__ = ["Load"]

JOBS = 6_000
RATE = 150  # records a second: a piece flows for as long as a service takes to end and to start
SECONDS = 900


class Load:
    """pieces: how many there are; each flows once."""

    def __init__(self, project: Project, folder: Path, pieces: int) -> None:
        self._project = project
        rows = borg_rows(JOBS)
        size = -(-len(rows) // pieces)
        self._files = [folder / f"{number}.csv" for number in range(pieces)]
        for number, path in enumerate(self._files):
            path.write_bytes(b"\n".join(rows[number * size : (number + 1) * size]) + b"\n")
        self.truth: Outcomes = {
            f"default/google-borg/default/job/{ident}": (row.phase, row.outcome)
            for ident, row in truth_of_rows(rows).items()
        }
        project.do("contracts", "apply", packaged("contracts/borg.yaml"), "--wait", "150")

    @contextmanager
    def flowing(self) -> Iterator[None]:
        """The next piece flows meanwhile; at the end it is in Kafka."""
        words = ["replay", "--source", "google-borg", "--rate", str(RATE), str(self._files.pop(0))]
        process = subprocess.Popen(
            [*self._project.engine.inside, sys.executable, "-m", "finality", "--config", self._project.config, *words],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
        )
        try:
            yield
            _, said = process.communicate(timeout=SECONDS)
            assert process.returncode == 0, said.decode()
        finally:
            process.kill()
            process.wait()

    def judge(self) -> None:
        """All pieces are through: every outcome is the known one at both sites, told once, and proved by a refold."""
        assert not self._files
        self._project.await_published()
        self._project.await_outcomes(self.truth)
        self._project.do("verify")
        told = self._project.told_outcomes()
        assert told == {job: 1 for job, (_, outcome) in self.truth.items() if outcome}
