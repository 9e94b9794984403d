"""The two sites of `compose.yaml` on an engine, as a person runs them, and questions to them from the host."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from finality.lab.demo import packaged
from finality.lab.expected_outcomes import truth_of_rows, truth_of_table, unpack_rows
from support.command import Ended, finality
from support.engine.engine import Engine
from support.tree import ROOT
from support.waiting import until

__all__ = ["SERVICES", "Project", "known_outcomes", "running"]

HOST = ROOT / "deploy" / "compose" / "host.toml"
PATIENT = "tests/support/engine/patient.yaml"
SERVICES = ("ingest", "r1", "r2", "r3", "projector", "copier", "standby")
LEFT = "docker ps -aq; docker volume ls -q; docker network ls -q --filter type=custom"
PATIENCE_S = 900.0

Outcomes = dict[str, tuple[str, str]]


class Project:
    """files: read after `compose.yaml`. config: where the host's commands find the sites. image: of the services.

    variables: more of Compose's environment.
    """

    def __init__(
        self, engine: Engine, *files: str, config: Path = HOST, image: str = "$FINALITY_IMAGE", **variables: str
    ) -> None:
        self.engine = engine
        self.config = config
        names = " ".join(f"-f {name}" for name in ("compose.yaml", PATIENT, *files))
        given = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
        self._compose = f"{given} FINALITY_IMAGE={image} docker compose {names}"

    def compose(self, words: str) -> str:
        """A command of Compose, which must end well; if not, it says what the containers said last."""
        done = self.engine.run(f"{self._compose} {words}")
        if done.returncode:
            said = self.engine.run(f"{self._compose} ps -a; {self._compose} logs --tail 8")
            raise AssertionError(f"{words}: {done.stderr[-1500:]}\n{said.stdout[-6000:]}")
        return done.stdout

    def start(self, service: str) -> None:
        """Start a service, anew where its image or settings are others, and wait until it is well."""
        self.compose(f"up --detach --wait --no-deps {service}")

    def ask(self, *words: object) -> Ended:
        """A command from the host."""
        return finality("--config", self.config, *words, folder=ROOT, through=self.engine.inside)

    def do(self, *words: object) -> None:
        """A command from the host that must end well."""
        done = self.ask(*words)
        assert done.code == 0, (words, done)

    def jobs(self, site: str) -> Outcomes:
        """Phase and outcome of every job at a site."""
        done = self.ask("jobs", "list", "--site", site, "--limit", "0", "--json")
        assert done.code == 0, done
        return {row["key"]: (row["phase"], row["outcome"]) for row in done.document["jobs"]}

    def await_outcomes(self, wanted: Outcomes) -> None:
        """Wait until both sites say just this and hold the same log, and every service is well."""
        for site in ("primary", "dr"):
            self._await(lambda site=site: self.jobs(site) == wanted, lambda site=site: self._lacks(site, wanted))
        self._await(self._is_copied, "the copy")
        self._await(lambda: not self._ill(), lambda: f"{self._ill()}")

    def told_outcomes(self) -> dict[str, int]:
        """How many records of the output topic tell the outcome of each job."""
        program = ROOT / "tests" / "support" / "engine" / "told_outcomes.py"
        command = [*self.engine.inside, sys.executable, program, "127.0.0.1:19092"]
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "tests")}
        return json.loads(subprocess.run(command, env=environment, check=True, capture_output=True, timeout=900).stdout)

    def await_published(self) -> None:
        """Wait until the log of a site whose time stands still has caught up; cheaper than asking for all jobs."""
        self._await(self._is_published, "all that was sent")

    def _await(self, condition: Callable[[], bool], what: str | Callable[[], str]) -> None:
        """A question costs processor time that the services need, so there is a pause behind each."""
        until(condition, what, lambda: time.sleep(2), PATIENCE_S)

    def _is_published(self) -> bool:
        (site,) = self.ask("site", "status", "--site", "primary", "--json").document["sites"]
        rows = site["partitions"]
        return bool(rows) and all(row["position"] == row["input"] for row in rows)

    def _ill(self) -> list[tuple[str, ...]]:
        """Containers that are not as they should be."""
        rows = [(row["Service"], row["State"], row["Health"], str(row["ExitCode"])) for row in self.states()]
        return [row for row in rows if row[1:] not in {("running", "healthy", "0"), ("exited", "", "0")}]

    def states(self) -> list[dict[str, Any]]:
        """All containers, as Compose tells them."""
        return [json.loads(line) for line in self.compose("ps -a --format json").splitlines()]

    def _is_copied(self) -> bool:
        done = self.ask("verify", "--against", "dr", "--json")
        assert done.code == 0, done
        return not any(row["behind"] for row in done.document["partitions"])

    def _lacks(self, site: str, wanted: Outcomes) -> str:
        found = self.jobs(site)
        wrong = {key: (found.get(key), wanted.get(key)) for key in found.keys() | wanted.keys()}
        wrong = {key: pair for key, pair in wrong.items() if pair[0] != pair[1]}
        return f"{site}: {len(wrong)} jobs are not as they should be, such as {dict(list(wrong.items())[:3])}"


@contextmanager
def running(project: Project) -> Iterator[Project]:
    """Both sites, healthy; at the end nothing may be left of them."""
    try:
        project.compose("up --wait")
        yield project
    finally:
        project.compose("--profile '*' down -v --timeout 3")  # The data is deleted, so nothing needs to drain.
    assert project.engine.sh(LEFT) == ""


def known_outcomes(borg_rows: Sequence[bytes] = ()) -> Outcomes:
    """What the recorded jobs of the package come to, known without our code. borg_rows: only these of the sample."""
    rows = truth_of_rows(borg_rows or unpack_rows(packaged("borg-jobs.csv.gz").read_bytes()))
    table = truth_of_table(packaged("models.expected.tsv").read_text("utf-8"))
    borg = {f"default/google-borg/default/job/{ident}": row for ident, row in rows.items()}
    return {job: (row.phase, row.outcome) for job, row in (borg | table).items()}
