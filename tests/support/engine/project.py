"""Runs the two sites of `compose.yaml` on an engine as a user would, and queries them from the host."""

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
from support.command import CommandResult, finality
from support.engine.engine import Engine
from support.tree import ROOT
from support.waiting import until

HOST = ROOT / "deploy" / "compose" / "host.toml"
LONG_TIMEOUTS_FILE = "tests/support/engine/patient.yaml"
SERVICES = ("ingest", "r1", "r2", "r3", "projector", "copier", "standby")
FAILOVER_SERVICES = ("copier-primary", "validator", "ingest-dr", "projector-dr", "validator-dr")
LIST_LEFTOVERS = "docker ps -a --format '{{.Names}}'; docker volume ls -q; docker network ls -q --filter type=custom"
TIMEOUT_S = 900.0

Outcomes = dict[str, tuple[str, str]]


class Project:
    """A Compose project.

    files: override files for `compose.yaml`. config: the configuration for commands on the host. image: the services'
    image. is_patient: whether to add `patient.yaml`. variables: additional environment variables for Compose.
    """

    def __init__(
        self,
        engine: Engine,
        *files: str,
        config: Path = HOST,
        image: str = "$FINALITY_IMAGE",
        is_patient: bool = True,
        **variables: str,
    ) -> None:
        self.engine = engine
        self.config = config
        files = (LONG_TIMEOUTS_FILE, *files) if is_patient else files
        names = " ".join(f"-f {name}" for name in ("compose.yaml", *files))
        given = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
        self._compose = f"{given} FINALITY_IMAGE={image} docker compose {names}"

    def compose(self, words: str) -> str:
        """Run a Compose command that must succeed. A failure includes the containers' last log lines."""
        done = self.engine.run(f"{self._compose} {words}")
        if done.returncode:
            logs = self.engine.run(f"{self._compose} ps -a; {self._compose} logs --tail 8")
            raise AssertionError(f"{words}: {done.stderr[-1500:]}\n{logs.stdout[-6000:]}")
        return done.stdout

    def start(self, service: str) -> None:
        """Start a service, or recreate it if its image or settings have changed, and wait until it is healthy."""
        self.compose(f"up --detach --wait --no-deps {service}")

    def finality(self, *words: object) -> CommandResult:
        """Run a `finality` command on the host."""
        return finality("--config", self.config, *words, folder=ROOT, through=self.engine.inside)

    def do(self, *words: object) -> None:
        """Run a `finality` command on the host, and assert that it succeeds."""
        done = self.finality(*words)
        assert done.code == 0, (words, done)

    def jobs(self, site: str) -> Outcomes:
        """Phase and outcome of every job at a site."""
        done = self.finality("jobs", "list", "--site", site, "--limit", "0", "--json")
        assert done.code == 0, done
        return {row["key"]: (row["phase"], row["outcome"]) for row in done.document["jobs"]}

    def await_outcomes(self, wanted: Outcomes) -> None:
        """Wait until both sites have exactly these outcomes and the same log, and every service is healthy."""
        for site in ("primary", "dr"):
            self._await(
                lambda site=site: self.jobs(site) == wanted, lambda site=site: self._describe_mismatch(site, wanted)
            )
        self._await(self._is_copied, "the copy")
        self._await(lambda: not self.unhealthy(), lambda: f"{self.unhealthy()}")

    def outcome_record_counts(self) -> dict[str, int]:
        """The number of outcome records for each job in the output topic."""
        program = ROOT / "tests" / "support" / "engine" / "told_outcomes.py"
        command = [*self.engine.inside, sys.executable, program, "127.0.0.1:19092"]
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "tests")}
        return json.loads(subprocess.run(command, env=environment, check=True, capture_output=True, timeout=900).stdout)

    def await_published(self) -> None:
        """Wait until the log has caught up, at a site without ticks. This is cheaper than listing all jobs."""
        self._await(self._is_published, "all that was sent")

    def _await(self, condition: Callable[[], bool], what: str | Callable[[], str]) -> None:
        """Poll with a pause, because each query takes CPU time from the services."""
        until(condition, what, lambda: time.sleep(2), TIMEOUT_S)

    def _is_published(self) -> bool:
        (site,) = self.finality("site", "status", "--site", "primary", "--json").document["sites"]
        rows = site["partitions"]
        return bool(rows) and all(row["position"] == row["input"] for row in rows)

    def unhealthy(self) -> list[tuple[str, ...]]:
        """The containers that are neither healthy nor finished successfully."""
        rows = [(row["Service"], row["State"], row["Health"], str(row["ExitCode"])) for row in self.states()]
        return [row for row in rows if row[1:] not in {("running", "healthy", "0"), ("exited", "", "0")}]

    def states(self) -> list[dict[str, Any]]:
        """The state of every container, as Compose reports it."""
        return [json.loads(line) for line in self.compose("ps -a --format json").splitlines()]

    def _is_copied(self) -> bool:
        done = self.finality("verify", "--against", "dr", "--json")
        assert done.code == 0, done
        return not any(row["behind"] for row in done.document["partitions"])

    def _describe_mismatch(self, site: str, wanted: Outcomes) -> str:
        found = self.jobs(site)
        wrong = {key: (found.get(key), wanted.get(key)) for key in found.keys() | wanted.keys()}
        wrong = {key: pair for key, pair in wrong.items() if pair[0] != pair[1]}
        return f"{site}: {len(wrong)} jobs are not as they should be, such as {dict(list(wrong.items())[:3])}"


@contextmanager
def running(project: Project) -> Iterator[Project]:
    """Start both sites and wait until they are healthy. Afterwards, remove them and assert that nothing is left."""
    try:
        project.compose("up --wait")
        yield project
    finally:
        project.compose("--profile '*' down -v --timeout 3")  # The data is deleted, so nothing needs to drain.
    leftovers = project.engine.sh(LIST_LEFTOVERS)
    assert not leftovers, leftovers


def known_outcomes(borg_rows: Sequence[bytes] = ()) -> Outcomes:
    """The expected outcomes of the sample jobs, derived without the fold. borg_rows: a subset of the Borg sample."""
    rows = truth_of_rows(borg_rows or unpack_rows(packaged("borg-jobs.csv.gz").read_bytes()))
    table = truth_of_table(packaged("models.expected.tsv").read_text("utf-8"))
    borg = {f"default/google-borg/default/job/{ident}": row for ident, row in rows.items()}
    return {job: (row.phase, row.outcome) for job, row in (borg | table).items()}
