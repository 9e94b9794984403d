"""A real scheduler reports a failed DAG run to a site, and a person then clears the failed task."""

import json
import shutil
import time
from contextlib import closing
from pathlib import Path

import pytest

from finality.lab.stack.tcp_ports import choose_ports
from support.servers.airflow_home import TIMEOUT_S, AirflowHome
from support.systems.collecting_site import collecting_site
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

DAGS = Path(__file__).with_name("dags")
SERIES = ["default.shop", "default.shop.clean", "default.shop.extract", "default.shop.mart"]


@pytest.fixture
def webhook():
    with closing(WebhookServer(lambda: int(time.time() * 1000))) as server:
        yield server


@pytest.fixture
def site(stack1, tmp_path, webhook):
    receiver = f'[alerts.receivers.team]\nkind = "webhook"\nurl = "{webhook.url}"\nkey = "{SECRET}"\n'
    with collecting_site(stack1, tmp_path, f'{receiver}causes = ["VIOLATED", "UNPROVEN"]\n') as started:
        yield started


def start_intake(site):
    """Return the settings of Airflow's transport."""
    port, stream_port = choose_ports(2)
    token = site.finality.command("api", "token", "add", "--name=airflow", "--role=producer", "--tenant=default")
    site.start("api", "--listen", f"127.0.0.1:{port}")
    site.start("validator", "--listen", f"127.0.0.1:{stream_port}")
    until(lambda: "api at primary is running" in site.daemons.log("api"), site.daemons.logs)
    auth = {"type": "api_key", "apiKey": token.strip()}
    return {"type": "http", "url": f"http://127.0.0.1:{port}", "endpoint": "api/v1/events/openlineage", "auth": auth}


@pytest.mark.parametrize("environment", ["airflow-2.10", "airflow"])
def test_a_cleared_run_repairs_its_failure(site, webhook, tmp_path, environment):
    home = tmp_path / "airflow"
    shutil.copytree(DAGS, home / "dags")
    broken = home / "dags" / "broken"
    broken.touch()

    def state():
        return f"{webhook.bodies} {site.jobs()} {airflow.output()[-3000:]}"

    def outcomes():
        return sorted((job["series"], job["outcome"]) for job in site.jobs().values())

    with closing(AirflowHome(home, start_intake(site), lock=environment, AIRFLOW__CORE__PARALLELISM="2")) as airflow:
        if environment == "airflow":  # The tasks of Airflow 3 fail without its API.
            airflow.run("api-server")
            airflow.run("dag-processor")
            until(lambda: "Uvicorn running" in airflow.output(), airflow.output, timeout_s=TIMEOUT_S)
        airflow.run("scheduler", "--skip-serve-logs")
        failed = [(name, "SATISFIED" if name.endswith("extract") else "VIOLATED") for name in SERIES]
        until(lambda: outcomes() == failed and webhook.notifications, state, timeout_s=TIMEOUT_S)
        opening = webhook.bodies[0]["data"]
        assert "default.shop.clean" in opening["summary"]
        assert "the ledger does not balance" in opening["summary"]

        broken.unlink()
        airflow.assert_exits(airflow.run("tasks", "clear", "shop", "-t", "clean", "--downstream", "--yes"), 0)
        until(lambda: outcomes() == [(name, "SATISFIED") for name in SERIES], state, timeout_s=TIMEOUT_S)
        assert airflow.rows("select state, clear_number from dag_run") == [("success", 1)]
    until(lambda: not json.loads(site.finality.command("alerts", "list", "--json"))["alerts"], state)
    until(lambda: webhook.notifications[-1][0] == "resolved", state)
    assert [kind for kind, _ in webhook.notifications if kind != "reminder"] == ["opened", "resolved"]
