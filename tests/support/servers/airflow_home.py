"""A real Airflow installation in a folder, with its commands as processes and access to its database."""

from __future__ import annotations

import json
import os
import signal
import sqlite3
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

from finality.lab.stack.tcp_ports import choose_ports
from support.cases.running import Running
from support.servers.environments import clean_variables, programs_of
from support.tree import PACKAGE
from support.waiting import until

TIMEOUT_S = 600.0


class AirflowHome:
    """An Airflow whose DAGs are the files in `folder/dags`.

    transport: the destination of its OpenLineage events. port: its API's port, or 0 for any free one. lock: the name of
    its environment.
    """

    def __init__(
        self, folder: Path, transport: Mapping[str, object], port: int = 0, lock: str = "airflow", **more: str
    ) -> None:
        self.folder = folder
        self.running: list[Running] = []
        port = port or choose_ports(1)[0]
        self.url = f"http://127.0.0.1:{port}"
        self._variables = {
            **clean_variables(),
            "PATH": f"{programs_of(lock)}{os.pathsep}{os.environ['PATH']}",
            "PYTHONPATH": str(PACKAGE.parent),
            "AIRFLOW_HOME": str(folder),
            "AIRFLOW__API__BASE_URL": self.url,
            "AIRFLOW__API__HOST": "127.0.0.1",
            "AIRFLOW__API__PORT": str(port),
            "AIRFLOW__CORE__DAGS_ARE_PAUSED_AT_CREATION": "false",
            "AIRFLOW__CORE__DAGS_FOLDER": str(folder / "dags"),
            "AIRFLOW__CORE__DAGBAG_IMPORT_TIMEOUT": "300",
            "AIRFLOW__CORE__EXECUTION_API_SERVER_URL": f"{self.url}/execution/",
            "AIRFLOW__CORE__LOAD_EXAMPLES": "false",
            "AIRFLOW__DAG_PROCESSOR__STALE_DAG_THRESHOLD": "3600",  # after 50 s of slow parsing it would hide a DAG
            "AIRFLOW__OPENLINEAGE__EXECUTION_TIMEOUT": "300",  # after 10 s it would drop an event
            "AIRFLOW__OPENLINEAGE__TRANSPORT": json.dumps(transport),
            "AIRFLOW__WORKERS__EXECUTION_API_TIMEOUT": "120",  # The first request to a new API is slow.
            **more,
        }
        self.assert_exits(self.run("db", "migrate"), 0)

    def run(self, *words: str) -> Running:
        """Start one of its commands."""
        log = self.folder / f"{len(self.running)}-{words[0]}.log"
        self.running.append(Running(" ".join(words), ["airflow", *words], log, self.folder, self._variables))
        return self.running[-1]

    def assert_exits(self, running: Running, code: int) -> None:
        """Wait until a command exits, and assert its exit code."""
        until(lambda: running.code is not None, lambda: f"the end of {running}", timeout_s=TIMEOUT_S)
        assert running.code == code, running

    def serve(self) -> Running:
        """Start all components that run DAGs. Return the triggerer, which a test may kill."""
        self.run("api-server")
        self.run("dag-processor")
        self.run("scheduler", "--skip-serve-logs")
        return self.run("triggerer", "--skip-serve-logs")  # Its log server would outlive it.

    def rows(self, query: str, *values: str) -> list[tuple[str, ...]]:
        """Query Airflow's database."""
        with closing(sqlite3.connect(self.folder / "airflow.db")) as database:
            return database.execute(query, values).fetchall()

    def dags(self) -> set[str]:
        """The IDs of the DAGs that Airflow has parsed."""
        return {name for (name,) in self.rows("select dag_id from dag")}

    def output(self) -> str:
        """The content of all log files."""
        return "".join(path.read_text("utf-8", "replace") for path in self.folder.rglob("*.log"))

    def close(self) -> None:
        """Stop all running processes."""
        try:
            self._stop()
        except AssertionError:  # The scheduler ignores a signal that arrives while it calls a listener.
            self._stop()
        finally:
            for running in self.running:
                running.kill()

    def _stop(self) -> None:
        for running in self.running:
            running.signal(signal.SIGTERM)
        until(lambda: all(running.code is not None for running in self.running), "the end of Airflow")
