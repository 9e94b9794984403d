"""The commands of the chart, of the systemd units and of `serve --slot` go through every runbook under load.

They run as local processes. Nothing restarts one, so a process that exits fails the test.
"""

from __future__ import annotations

import os
import re
import shlex
from pathlib import Path
from typing import NamedTuple

import pytest

from containers.helm_renderer import documents
from containers.test_chart import of_kind
from containers.test_systemd_unit import OURS, setting
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.setup.whole_namespace import topic_names
from finality.settings import load_context
from serve.served import Served, write_config
from support.cases.running import Running
from support.command import finality
from support.forking.product import COMMAND
from support.runbooks import operating
from support.waiting import until

SITES = ("primary", "dr")
SETUP = ["setup", "apply", "--partitions", "2"]


class Service(NamedTuple):
    site: str
    name: str
    args: list[str]
    variables: dict[str, str]


def chart(config: Path) -> tuple[list[str], list[Service]]:
    """One release for each site, as HELM.md installs them. The first has two voters, and the second several slots."""
    text = config.read_text().replace("[sites.dr]\n", '[sites.dr]\nvoters = ["r0"]\n')
    text = text.replace("[sites.primary]\n", '[sites.primary]\nvoters = ["r0", "r1"]\n')
    shared = {"config": text, "setup": {"partitions": 2}, "ingest": {"replicas": 1}}
    standby = {"site": "dr", "standby": True, "voters": {"replicas": 1, "slots": 2}, "copier": {"slots": 2}}
    releases = documents(primary=shared | {"voters": {"replicas": 2}}, dr=shared | standby)
    (rendered,) = {
        row["stringData"]["finality.toml"] for rows in releases.values() for row in rows if "stringData" in row
    }
    config.write_text(rendered)
    services = []
    for site, rows in releases.items():
        for name, spec in (of_kind(rows, "StatefulSet") | of_kind(rows, "Deployment")).items():
            (container,) = spec["template"]["spec"]["containers"]
            variables = {row["name"]: row["value"] for row in container.get("env", ()) if "value" in row}
            for index in map(str, range(spec["replicas"])):
                volume = f"{config.parent}/{site}-{name}-"
                args = [word.replace("$(INDEX)", index).replace("/var/tmp/", volume) for word in container["args"]]
                own = {key: value.replace("/var/tmp/", volume) for key, value in variables.items()}
                services.append(Service(site, f"{name}-{index}", args, own))
    (job,) = of_kind(releases["primary"], "Job").values()
    return job["template"]["spec"]["containers"][0]["args"], services


def systemd(config: Path) -> tuple[list[str], list[Service]]:
    """The instances and options that DEPLOYMENT.md gives for two sites."""
    command = setting("ExecStart").removeprefix(f"{OURS}finality --config /etc/finality/finality.toml ")
    services = []
    for site in SITES:
        (config.parent / site / "finality").mkdir(parents=True)
        environment = setting("Environment").replace("%S", str(config.parent / site))
        variables = dict(word.split("=") for word in environment.split())
        for name in ("ingest", "reconciler", "projector", "copier", "validator"):
            line = command.replace("%i", name).replace("%S", str(config.parent / site))
            services.append(Service(site, name, shlex.split(line.replace("$OPTIONS", f"--site {site}")), variables))
    return SETUP, services


def serve_with_slots(config: Path) -> tuple[list[str], list[Service]]:
    """Two processes at each site, which divide the partitions between them."""
    only = {"0/2": "ingest,reconciler,projector,copier,validator", "1/2": "reconciler,projector,copier"}
    return SETUP, [
        Service(site, f"slot-{slot[0]}", ["serve", "--site", site, "--only", names, "--slot", slot], {})
        for site in SITES
        for slot, names in only.items()
    ]


class LocalSites:
    """The `Deployment` of `support.runbooks`, as processes on the test's Kafka and Redis."""

    def __init__(self, config, stack, services):
        self.config = config
        self._broker = stack.brokers("primary")[0]
        self._services = services
        self.running = {}

    def start(self, site):
        clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
        clean |= {"FINALITY_CONFIG": str(self.config), "FINALITY_HTTP": "127.0.0.1:0"}
        for service in (row for row in self._services if row.site == site):
            name = f"{site}-{service.name}"
            folder = self.config.parent
            port = ["--listen", "127.0.0.1:0"] if service.args[1] == "validator" else []  # The sites share a machine.
            process = Running(
                name, [*COMMAND, *service.args, *port], folder / f"{name}.log", folder, clean | service.variables
            )
            self.running[name] = Served(process)

    def kill(self, site):
        for name in [name for name in self.running if name.startswith(site)]:
            self.running.pop(name).process.kill()

    def kill_primary_services(self):
        assert self._exited() == []
        self.kill("primary")

    def kill_primary_servers(self):
        self._broker.kill()

    def restore_primary(self):
        self._broker.start(deadline_s=120)
        self.start("primary")

    def trouble(self):
        if exited := self._exited():
            return "\n".join(exited)
        pages = {name: one.page("/readyz") for name, one in self.running.items()}
        return "\n".join(f"{name}: {text}" for name, (status, text) in pages.items() if status != 200)

    def _exited(self):
        return [f"{one.process} has exited" for one in self.running.values() if one.process.code is not None]


@pytest.fixture
def deploy(stack1, tmp_path):
    """Sets up both sites for a layout, and starts its services."""
    config = write_config(tmp_path, stack1, SITES)
    started = []

    def start(layout):
        setup, services = layout(config)
        done = finality("--config", config, *setup, folder=tmp_path)
        assert done.code == 0, done
        started.append(LocalSites(config, stack1, services))
        for site in SITES:
            started[0].start(site)
        return started[0]

    yield start
    for sites in started:
        sites.kill("")
    stack1.heal(120)
    context = load_context(str(config))
    for settings in (KafkaSettings.of(row.kafka) for row in context.sites.values()):
        client = open_admin(settings, "test")
        topics = topic_names(settings, f"{context.namespace}.")
        for future in client.delete_topics(topics, operation_timeout=10).values() if topics else ():
            future.exception(30)


@pytest.mark.release
@pytest.mark.parametrize("layout", [chart, systemd, serve_with_slots])
def test_switchover_failover_and_both_failbacks_need_only_the_runbooks(layout, deploy, tmp_path):
    with operating(deploy(layout), tmp_path) as operator:
        operator.switch_over_and_back()
        operator.fail_over_and_back()
        operator.verify("outcomes.g2")


@pytest.mark.release
def test_each_slot_of_serve_handles_only_its_own_partitions(deploy):
    sites = deploy(serve_with_slots)
    services = {"primary": ("reconciler", "projector"), "dr": ("standby", "projector", "copier")}
    wanted = {f"{site}-slot-{slot}": {(slot, name) for name in services[site]} for site in SITES for slot in "01"}

    def handled():
        """Ingest has no slots, and writes to every partition."""
        pages = {name: process.page("/metrics")[1] for name, process in sites.running.items()}
        return {
            name: set(re.findall(r'partition="(\d+)".*service="(?!ingest)(\w+)"', page)) for name, page in pages.items()
        }

    until(lambda: handled() == wanted, lambda: str(handled()))


def test_a_standby_that_follows_its_role_keeps_its_name_and_survives_a_reload(deploy, tmp_path):
    commands = {"copier": ["run", "copier", "--follow-role"], "standby": ["run", "standby", "--follow-role"]}
    sites = deploy(lambda _: (SETUP, [Service("dr", name, args, {}) for name, args in commands.items()]))
    standby = sites.running["dr-standby"]
    standby.runs("standby")
    sites.config.write_text(sites.config.read_text().replace("kafka = {", 'kafka = {"client.rack" = "a", '))
    standby.logs("settings_reloaded")
    standby.runs("standby")
    assert len(standby.events("running", message="standby at dr is running")) == 2

    def names():
        status = finality("--config", sites.config, "site", "status", "--site", "dr", "--json", folder=tmp_path)
        return sorted(row["process"].partition("@")[0] for row in status.document["sites"][0]["processes"])

    until(lambda: names() == ["copier", "standby/r1"], lambda: str(names()))
