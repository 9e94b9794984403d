"""The sensor in a real Airflow: its tasks report by OpenLineage, and the sensor asks the API for what came of them."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.api.served_api import TOKEN, ServedApi
from support.histories.borg_history import EncodedEvent, encoded_event
from support.servers.airflow_home import TIMEOUT_S, AirflowHome
from support.tree import ROOT
from support.waiting import until

pytestmark = pytest.mark.release
DAGS = Path(__file__).parent / "waiting"
CONTRACT = {
    "apiVersion": "finality.dev/v1alpha1",
    "kind": "StatefulJob",
    "metadata": {"name": "tasks"},
    "spec": {"selector": {"source": "openlineage"}, "targetState": {"phase": "SUCCEEDED"}, "settle": "none"},
}


class Airflow(AirflowHome):
    """With an API that knows no job until `tell`."""

    def __init__(self, folder: Path, lock: str = "airflow") -> None:
        (folder / "empty").mkdir()
        shutil.copytree(DAGS, folder / "dags")
        manual = (ROOT / "docs/reference/CLIENT.md").read_text("utf-8")
        (example,) = re.findall(r"^```python\n(from airflow.*?)^```$", manual, re.M | re.S)
        (folder / "dags" / "delivery.py").write_text(example)
        self.api = ServedApi(folder / "empty", (), contract=CONTRACT)
        connection = {"conn_type": "http", "host": self.api.url, "password": TOKEN}
        transport = {"type": "file", "log_file_path": str(folder / "events.ndjson"), "append": True}
        super().__init__(folder, transport, lock=lock, AIRFLOW_CONN_FINALITY_DEFAULT=json.dumps(connection))

    def waits(self) -> None:
        """Wait until both tasks have told their end, and a sensor asks in vain."""

        def fails() -> str:
            return f"a sensor that waits, in {', '.join(map(str, self.running))}"

        until(lambda: len(self._ended()) == 2, fails, timeout_s=TIMEOUT_S)
        asked = len(self.api.asked)
        until(lambda: len(self.api.asked) > asked + 2, fails, timeout_s=TIMEOUT_S)

    def tell(self) -> None:
        """The API is away for a moment; the one that comes back knows what the tasks told."""
        self.api.close()
        (self.folder / "full").mkdir()
        self.api = ServedApi(self.folder / "full", self._ended(), port=self.api.port, contract=CONTRACT)
        self.api.read()

    def states(self, what: str = "state") -> dict[str, str | int | None]:
        """Of each task."""
        return dict(self.rows(f"select task_id, {what} from task_instance"))

    def result(self, task: str) -> dict[str, object]:
        """What a task gave to others."""
        is_old = self.rows("select name from sqlite_master where name = 'xcom'")  # before Airflow 3.4
        table = "xcom" if is_old else "xcom_v2 join task_instance on task_instance.id = task_instance_id"
        ((value,),) = self.rows(f"select value from {table} where task_id = ?", task)
        found: dict[str, object] = json.loads(value)
        return found

    def close(self) -> None:
        """End all that still runs."""
        try:
            super().close()
        finally:
            self.api.close()

    def _ended(self) -> list[EncodedEvent]:
        path = self.folder / "events.ndjson"
        source = OpenLineage(SourceSettings())
        lines = path.read_bytes().splitlines() if path.exists() else []
        events = [event for line in lines for event in source.map(line, ()).events]
        tasks = [event for event in events if event.name.endswith((".load", ".broken"))]
        return [encoded_event(event) for event in tasks if event.phase in ("SUCCEEDED", "FAILED")]


@pytest.fixture
def airflow(tmp_path: Path) -> Iterator[Airflow]:
    made = Airflow(tmp_path)
    yield made
    made.close()


def held(airflow: Airflow) -> None:
    """The DAG went on behind the task that met its contract, and stopped at once at the other one."""
    assert airflow.dags() == {"checked", "delivery"}  # the second is the manual's example
    assert airflow.states() == {
        "load": "success",
        "proved": "success",
        "publish": "success",
        "broken": "failed",
        "missed": "failed",
    }
    assert airflow.states("try_number")["missed"] == 1
    assert airflow.result("proved")["outcome"] == "SATISFIED"
    assert "is VIOLATED: phase SUCCEEDED, got FAILED" in airflow.output()
    assert TOKEN not in airflow.output()


def test_sensor_passes_only_tasks_that_met_their_contract(airflow: Airflow) -> None:
    running = airflow.run("dags", "test", "checked")
    airflow.waits()
    airflow.tell()
    airflow.assert_exits(running, 1)
    held(airflow)


def test_the_sensor_waits_in_a_triggerer_that_may_be_killed(airflow: Airflow) -> None:
    triggerer = airflow.serve()
    until(lambda: len(airflow.dags()) == 2, "the DAGs", timeout_s=TIMEOUT_S)
    airflow.assert_exits(airflow.run("dags", "trigger", "checked"), 0)
    airflow.waits()
    until(lambda: set(airflow.states().values()) >= {"deferred"}, "a task without a worker", timeout_s=TIMEOUT_S)
    triggerer.kill()
    airflow.tell()
    airflow.run("triggerer", "--skip-serve-logs")
    until(
        lambda: set(airflow.states().values()) == {"success", "failed"},
        lambda: f"the end of {airflow.states()}",
        timeout_s=TIMEOUT_S,
    )
    held(airflow)
