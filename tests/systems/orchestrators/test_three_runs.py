"""Real Airflow, Dagster and Prefect, connected as the manual says: a good run, a failed run and a good run."""

from __future__ import annotations

import json
import subprocess
import time
from contextlib import closing, suppress
from pathlib import Path
from urllib.request import urlopen

import pytest

from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables, programs_of
from support.systems.collecting_site import collecting_site
from support.systems.daemons import Daemons
from support.tree import PACKAGE
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

PIPELINES = Path(__file__).with_name("pipelines")
NO_TELEMETRY = {
    "DAGSTER_DISABLE_TELEMETRY": "1",
    "DO_NOT_TRACK": "1",
    "PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY": "false",
    "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
}
START_S = 300  # The first start in a new environment compiles thousands of modules.
STEPS = ("", ".extract", ".clean", ".mart")


def answers(url):
    with suppress(OSError), urlopen(url, timeout=5):
        return True
    return False


class Company:
    """A site with an API and a webhook, and the environment of an orchestrator that reports to it."""

    def __init__(self, site, webhook, folder):
        self.site = site
        self.webhook = webhook
        self.folder = folder
        port, stream_port = choose_ports(2)
        self.url = f"http://127.0.0.1:{port}"
        added = site.finality.command("api", "token", "add", "--name=relay", "--role=producer", "--tenant=default")
        self.token = added.strip()
        self.variables = clean_variables() | NO_TELEMETRY
        self.daemons = Daemons(folder, self.variables)
        site.start("api", "--listen", f"127.0.0.1:{port}")
        site.start("validator", "--listen", f"127.0.0.1:{stream_port}")

    def relay(self, system, ready, environment=""):
        self.site.finality.command("sources", "apply", str(PACKAGE / "data" / "presets" / f"{system}.yaml"))
        self.variables |= {"FINALITY_URL": self.url, "FINALITY_TOKEN": self.token, "PYTHONPATH": str(PACKAGE.parent)}
        command = [programs_of(environment or system) / "python", "-m", f"finality.client.{system}_relay"]
        self.daemons.start("relay", command, lambda: ready in self.daemons.log("relay"), START_S)

    def run(self, command, is_broken=False):
        variables = self.variables | {"BROKEN": "1" * is_broken}
        done = subprocess.run(command, cwd=self.folder, env=variables, capture_output=True, text=True, check=False)
        assert bool(done.returncode) == is_broken, (done.stdout + done.stderr)[-3000:]

    def three_runs(self, command, name):
        """Require one incident whose root is the step `clean`, one recovery, and four series."""
        until(lambda: "api at primary is running" in self.site.daemons.log("api"), self.site.daemons.logs)

        def state():
            return f"{self.webhook.bodies} {self.site.jobs()} {self.daemons.logs()} {self.site.daemons.logs()}"

        self.run(command)
        self.run(command, is_broken=True)
        until(lambda: self.webhook.notifications, state)
        opening = self.webhook.bodies[0]["data"]
        # The step's failure can be notified before the run has ended, and is then the only miss.
        assert opening.get("root", opening)["series"] == f"{name}.clean", opening
        assert "the ledger does not balance" in opening["summary"]
        until(
            lambda: any(job["series"] == name and job["phase"] == "FAILED" for job in self.site.jobs().values()), state
        )
        (incident,) = json.loads(self.site.finality.command("alerts", "list", "--json"))["alerts"]
        assert incident["root"]["series"] == f"{name}.clean", incident
        self.run(command)
        until(lambda: any(kind == "resolved" for kind, _ in self.webhook.notifications), state)
        until(lambda: not json.loads(self.site.finality.command("alerts", "list", "--json"))["alerts"], state)
        assert [row for row in self.webhook.notifications if row[0] != "reminder"] == [
            ("opened", opening["alert"]),
            ("resolved", opening["alert"]),
        ]
        until(lambda: sum(job["phase"] == "SUCCEEDED" for job in self.site.jobs().values()) == 9, state)
        assert {job["series"] for job in self.site.jobs().values()} == {name + step for step in STEPS}


@pytest.fixture
def company(stack1, tmp_path):
    with closing(WebhookServer(lambda: int(time.time() * 1000))) as webhook:
        receiver = f'[alerts.receivers.team]\nkind = "webhook"\nurl = "{webhook.url}"\nkey = "{SECRET}"\n'
        with collecting_site(stack1, tmp_path, f'{receiver}causes = ["VIOLATED", "UNPROVEN"]\n') as site:
            made = Company(site, webhook, tmp_path)
            with closing(made.daemons):
                yield made


def test_dagster_runs_are_monitored(company):
    (home := company.folder / "dagster").mkdir()
    (home / "dagster.yaml").write_text("telemetry: {enabled: false}\n")
    company.variables["DAGSTER_HOME"] = str(home)
    company.relay("dagster", "reading Dagster's event log")
    command = [programs_of("dagster") / "dagster", "job", "execute", "-f", PIPELINES / "dagster_shop.py", "-j", "shop"]
    company.three_runs(command, "shop")
    retried = next(key for key in company.site.jobs() if key.endswith("extract"))
    assert company.site.job(retried)["history"][-1]["attempts"] == 2


def test_dagster_reexecution_is_a_retry_only_if_it_repeats_the_failed_step(tmp_path):
    (tmp_path / "dagster.yaml").write_text("telemetry: {enabled: false}\n")
    variables = clean_variables() | NO_TELEMETRY
    variables |= {"DAGSTER_HOME": str(tmp_path), "PYTHONPATH": f"{PACKAGE.parent}:{PIPELINES}"}
    command = [programs_of("dagster") / "python", "-B", "-c", "from dagster_reexecutions import main; main()"]
    done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-3_000:]
    linked = json.loads(done.stdout.splitlines()[-1])
    assert linked == {"all steps": True, "from failure": True, "only load": True, "only extract": False}


@pytest.mark.parametrize("environment", ["prefect", "prefect-3.4"])
def test_prefect_runs_are_monitored(company, environment):
    programs = programs_of(environment)
    (port,) = choose_ports(1)
    api = f"http://127.0.0.1:{port}/api"
    company.variables |= {"PREFECT_HOME": str(company.folder / "prefect"), "PREFECT_API_URL": api}
    server = [programs / "prefect", "server", "start", "--host=127.0.0.1", f"--port={port}", "--no-ui"]
    company.daemons.start("prefect", [*server, "--analytics-off"], lambda: answers(f"{api}/health"), START_S)
    company.relay("prefect", "receiving events", environment)
    company.three_runs([programs / "python", PIPELINES / "prefect_shop.py"], "shop")


def test_airflow_runs_are_monitored(company):
    airflow = programs_of("airflow") / "airflow"
    auth = {"type": "api_key", "apiKey": company.token}
    transport = {"type": "http", "url": company.url, "endpoint": "api/v1/events/openlineage", "auth": auth}
    company.variables |= {
        "AIRFLOW_HOME": str(company.folder / "airflow"),
        "AIRFLOW__CORE__DAGS_FOLDER": str(PIPELINES / "dags"),
        "AIRFLOW__CORE__DAGBAG_IMPORT_TIMEOUT": "300",
        "AIRFLOW__CORE__LOAD_EXAMPLES": "false",
        "AIRFLOW__OPENLINEAGE__EXECUTION_TIMEOUT": "300",
        "AIRFLOW__OPENLINEAGE__NAMESPACE": "airflow",
        "AIRFLOW__OPENLINEAGE__TRANSPORT": json.dumps(transport),
    }
    company.run([airflow, "db", "migrate"])
    company.three_runs([airflow, "dags", "test", "shop"], "airflow.shop")
