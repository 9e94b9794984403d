"""Producers as people run them, each in its own environment, send over Kafka; what the certified log then says of every
job is what the producer itself wrote down about it.

They all start at once and run side by side, since most of their time goes into imports.
"""

from __future__ import annotations

import json
import os
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from finality.kafka.client.read_to_end import describe, read_to_end
from finality.lab.stack import Stack
from support.cases.fault_case import Case
from support.cases.running import Running
from support.records.truth_tables import ending_of
from support.servers.environments import clean_variables, programs_of
from support.waiting import until

pytestmark = pytest.mark.release
HERE = Path(__file__).parent
TIMEOUT_S = 600.0
AIRFLOW = 'export AIRFLOW_HOME="$PWD"; airflow db migrate && exec airflow dags test night'
ENDINGS = {  # in the words of dbt and of Airflow
    "error": "FAILED",
    "failed": "FAILED",
    "pass": "SUCCEEDED",
    "skipped": "SKIPPED",
    "success": "SUCCEEDED",
    "upstream_failed": "FAILED",
}


class Producers:
    """Programs by the namespace under which they send, each in a folder of that name."""

    def __init__(self, case: Case, servers: str, folder: Path) -> None:
        self._case = case
        self._folder = folder
        self._running: dict[str, Running] = {}
        self.transport = {
            "type": "kafka",
            "topic": case.site.names.raw("lineage"),
            "config": {"bootstrap.servers": servers, "acks": "all", "enable.idempotence": "true"},
        }

    def start(self, namespace: str, producer: str, script: str, data: Path | None = None, **variables: str) -> None:
        """Run a line of shell in the environment of a producer. data: files that its folder begins with."""
        folder = self._folder / namespace
        if data is None:
            folder.mkdir()
        else:
            shutil.copytree(data, folder)
        (folder / "openlineage.yml").write_text(json.dumps({"transport": self.transport}))
        surroundings = {
            **clean_variables(),
            "PATH": f"{programs_of(producer)}{os.pathsep}{os.environ['PATH']}",
            "OPENLINEAGE_CONFIG": "openlineage.yml",
            "OPENLINEAGE_NAMESPACE": namespace,
            **variables,
        }
        log = self._folder / f"{namespace}.log"
        self._running[namespace] = Running(namespace, ["sh", "-c", script], log, folder, surroundings)

    def ended(self, namespace: str, code: int) -> Path:
        """Wait for the end of a program; its folder."""
        running = self._running[namespace]
        until(lambda: running.code is not None, lambda: f"the end of {running}", timeout_s=TIMEOUT_S)
        assert running.code == code, running
        return self._folder / namespace

    def sent(self, namespace: str) -> list[dict[str, Any]]:
        """What lies in the raw topic under a namespace."""
        topic = self._case.site.names.raw("lineage")
        partitions = range(describe(self._case.kafka, topic)[1])
        records = [record for one in partitions for record in read_to_end(self._case.kafka, topic, one)]
        events = [json.loads(record.value or b"") for record in records]
        return [event for event in events if event["job"]["namespace"] == namespace]

    def await_truth(self, namespace: str, truth: dict[str, str]) -> None:
        """Wait until the certified log says this, and nothing else, of the runs that were sent under a namespace.

        truth: by the end of the job key, behind the source's instance.
        """
        runs = {event["run"]["runId"] for event in self.sent(namespace)}

        def found() -> dict[str, str]:
            self._case.watch.read()
            said = {job.split("/", 3)[3]: ending_of(pair) for job, pair in self._case.watch.latest_outcomes.items()}
            return {job: ending for job, ending in said.items() if job.split("/")[1].partition("%2F")[0] in runs}

        until(lambda: found() == truth, lambda: f"{truth}, found {found()}", timeout_s=TIMEOUT_S)

    def close(self) -> None:
        """End what still runs."""
        for running in self._running.values():
            running.kill()


@pytest.fixture(scope="module")
def producers(case: Case, stack1: Stack, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Producers]:
    """All of them, started, the slowest first."""
    made = Producers(case, stack1.primary.bootstrap, tmp_path_factory.mktemp("producers"))
    dbt = {"DBT_PROFILES_DIR": ".", "DBT_SEND_ANONYMOUS_USAGE_STATS": "false"}
    try:
        made.start(
            "airflow",
            "airflow",
            AIRFLOW,
            AIRFLOW__CORE__DAGS_FOLDER=str(HERE / "dags"),
            AIRFLOW__CORE__DAGBAG_IMPORT_TIMEOUT="300",
            AIRFLOW__CORE__LOAD_EXAMPLES="false",
            AIRFLOW__OPENLINEAGE__EXECUTION_TIMEOUT="300",  # after 10 s it would drop an event
            AIRFLOW__OPENLINEAGE__NAMESPACE="airflow",
            AIRFLOW__OPENLINEAGE__TRANSPORT=json.dumps(made.transport),
        )
        made.start("good-shop", "dbt", "exec dbt-ol run --select orders customers", HERE / "shop", **dbt)
        made.start("bad-shop", "dbt", "exec dbt-ol --consume-structured-logs build", HERE / "shop", **dbt)
        made.start("nightly", "openlineage", f"exec python '{HERE / 'emit_runs.py'}'")
        yield made
    finally:
        made.close()


def run_ids(events: list[dict[str, Any]]) -> dict[str, str]:
    """The run id behind each job's name, where each name has one run."""
    found = {event["job"]["name"]: event["run"]["runId"] for event in events}
    assert len(found) == len({event["run"]["runId"] for event in events})
    return found


def test_python_client_runs_get_the_expected_phases(producers: Producers) -> None:
    producers.ended("nightly", 0)
    runs = run_ids(producers.sent("nightly"))
    truth = {"done": "SUCCEEDED", "failed": "FAILED", "aborted": "CANCELLED", "running": "OPEN", "late": "SUCCEEDED"}
    producers.await_truth("nightly", {f"run/{runs[name]}": ending for name, ending in truth.items()})


def test_successful_dbt_run_matches_the_dbt_results(producers: Producers) -> None:
    results = dbt_results(producers.ended("good-shop", 0))
    assert set(results.values()) == {"SUCCEEDED"}
    truth = {"dbt-run-shop": "SUCCEEDED"} | {
        f"shop.main.{node.split('.', 1)[1]}": word for node, word in results.items()
    }
    runs = run_ids(producers.sent("good-shop"))
    producers.await_truth("good-shop", {f"run/{runs[name]}": ending for name, ending in truth.items()})


def test_failed_dbt_build_distinguishes_failed_from_skipped_nodes(producers: Producers) -> None:
    results = dbt_results(producers.ended("bad-shop", 1))
    assert results["model.shop.refunds"] == "FAILED"
    assert results["model.shop.balance"] == "SKIPPED"
    runs = run_ids(producers.sent("bad-shop"))
    statements = {name: "SUCCEEDED" for name in runs if ".sql." in name}
    last = max(name for name in statements if name.startswith("model.shop.refunds"))
    truth = {"dbt-run-shop": "FAILED", **results, **statements, last: "FAILED"}
    producers.await_truth("bad-shop", {f"run/{runs[name]}": ending for name, ending in truth.items()})


def test_airflow_task_phases_match_the_airflow_database(producers: Producers) -> None:
    folder = producers.ended("airflow", 1)
    with closing(sqlite3.connect(folder / "airflow.db")) as database:
        rows = database.execute("select task_id, region_index, state from task_instance where working_set").fetchall()
        (night,) = database.execute("select state from dag_run").fetchone()
    run = next(event["run"]["runId"] for event in producers.sent("airflow") if event["job"]["name"] == "night")
    words = {f"{task}[{place}]" if place >= 0 else task: state for task, place, state in rows}
    assert words == {
        "load": "success",
        "flaky": "success",
        "part[0]": "success",
        "part[1]": "success",
        "holiday": "skipped",
        "broken": "failed",
        "report": "upstream_failed",
    }
    truth = {f"task/{quote(f'{run}/{task}', safe='')}": ENDINGS[word] for task, word in words.items()}
    producers.await_truth("airflow", truth | {f"run/{run}": ENDINGS[night]})


def dbt_results(folder: Path) -> dict[str, str]:
    """How each node ended, by what dbt itself left."""
    results = json.loads((folder / "target" / "run_results.json").read_text())["results"]
    return {row["unique_id"]: ENDINGS[row["status"]] for row in results}
