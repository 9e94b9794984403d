"""Actions on a real Airflow: a failed run is cleared, reruns share one budget, and a missed run is made up."""

from __future__ import annotations

import json
import shutil
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import quote

import pytest

from finality.lab.stack import Stack
from finality.lab.stack.tcp_ports import choose_ports
from serve.conftest import serve
from serve.served import request
from support.servers.airflow_home import TIMEOUT_S, AirflowHome
from support.systems.acting_site import ActingSite
from support.waiting import until

__all__ = ["serve"]

pytestmark = pytest.mark.release
DAGS = Path(__file__).parent / "acting"
ACTIONS = {
    "nightly": {"clear": {"tasks": ["load"]}},
    "stubborn": {"clear": {}},
    "hopeless": {"trigger": {"dag": "hopeless"}},
    "report": {"trigger": {"dag": "report"}},
}
SETTINGS = {
    "AIRFLOW__CORE__SIMPLE_AUTH_MANAGER_USERS": "finality:admin",
    "AIRFLOW__CORE__PARALLELISM": "3",
    "AIRFLOW__OPENLINEAGE__NAMESPACE": "airflow",
}


def is_listening(url: str) -> bool:
    with suppress(OSError):
        return request(f"{url}/api/v2/version")[0] == 200
    return False


def start_airflow(airflow: AirflowHome, password: Path) -> None:
    airflow.serve()
    login = airflow.folder / "simple_auth_manager_passwords.json.generated"
    until(lambda: login.exists() and "finality" in login.read_text(), "Airflow's password", timeout_s=TIMEOUT_S)
    password.write_text(json.loads(login.read_text())["finality"])
    until(lambda: airflow.dags() == set(ACTIONS), "the DAGs", timeout_s=TIMEOUT_S)
    until(lambda: is_listening(airflow.url), "the API, without which tasks cannot start", timeout_s=TIMEOUT_S)


def job_of(site: ActingSite, contract: str) -> str:
    """The key of a contract's only job."""
    (job,) = until(lambda: site.served.get(f"jobs?contract={contract}")["jobs"], contract, timeout_s=TIMEOUT_S)
    return job["key"]


def test_runs_are_cleared_triggered_and_backfilled(serve, stack1: Stack, tmp_path: Path) -> None:
    (port,) = choose_ports(1)
    url = f"http://127.0.0.1:{port}"
    home = tmp_path / "airflow"
    password = tmp_path / "password"
    access = {"url": url, "login": {"user": "finality", "password": {"file": str(password)}}}
    actions = {name: {"airflow": access | does, "timeout": "2m"} for name, does in ACTIONS.items()}
    site = ActingSite(stack1, tmp_path, f'[actions]\ntargets = ["{url}"]\n', actions)
    site.start(serve)
    shutil.copytree(DAGS, home / "dags")
    transport = {"type": "http", "url": site.served.url, "endpoint": "api/v1/events/openlineage"}
    with closing(AirflowHome(home, transport, port, **SETTINGS)) as airflow:
        start_airflow(airflow, password)
        slot = (datetime.now(UTC) + timedelta(seconds=75)).replace(second=0, microsecond=0)
        expected = {"expect": {"cron": f"{slot.minute} {slot.hour} * * *", "grace": "1s"}, "deadline": "1d"}
        for name in reversed(ACTIONS):
            selector = {"source": "openlineage", "kind": "run", "job": f"airflow.{name}"}
            site.contract(name, selector, name, **(expected if name == "report" else {}))
        for trigger in [airflow.run("dags", "trigger", name) for name in ("nightly", "stubborn", "hopeless")]:
            airflow.assert_exits(trigger, 0)

        for name, outcome, attempts, requests, states in (
            ("nightly", "SATISFIED", 2, 1, ["success"]),
            ("stubborn", "VIOLATED", 3, 2, ["failed"]),
            ("hopeless", "VIOLATED", 3, 2, ["failed"] * 3),
            ("report", "SATISFIED", 1, 1, ["success"]),
        ):
            job = job_of(site, name)
            site.wait_for_outcome(job, outcome, attempts, TIMEOUT_S)
            assert [row["state"] for row in site.requests(job)] == ["done"] * requests
            assert [state for (state,) in airflow.rows("select state from dag_run where dag_id = ?", name)] == states

        dag_run = job_of(site, "nightly").replace("/run/", "/task/")
        site.wait_for_outcome(quote(f"{dag_run}%2Fload"), "SATISFIED", 2)
        site.wait_for_outcome(
            quote(f"{dag_run}%2Ffinish"), "SATISFIED", 1
        )  # It was upstream_failed, so this is its first try.

        ((date,),) = airflow.rows("select logical_date from dag_run where dag_id = 'report'")
        assert datetime.fromisoformat(date).replace(tzinfo=UTC) == slot
        missed = datetime.fromisoformat(site.served.get(f"jobs/{job}/history")[0]["time"])
        assert timedelta(0) < missed - slot < timedelta(minutes=1)
