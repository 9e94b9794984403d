"""Three voters and a standby are upgraded under load, rolled back, and upgraded again until they switch."""

import json
import os
import threading
import time
from contextlib import closing, contextmanager

import pytest
from confluent_kafka import Producer

from finality.core.log.genesis import FOLD_VERSION
from finality.kafka.alerts_topic import read_alerts
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import OPTIONS, Served, write_config
from support import short_fold_wait
from support.across_runs.dependent_runs import document
from support.cases.plain_reader import read_output_topic
from support.cases.running import Running
from support.command import finality
from support.forking.product import COMMAND
from support.released_source import LAST_RELEASE, start_released, unpack_source
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

pytestmark = pytest.mark.release
PROCESSES = {
    "r1": ("--site", "primary", "--replica", "r1"),
    "r2": ("--site", "primary", "--replica", "r2", "--only", "reconciler"),
    "r3": ("--site", "primary", "--replica", "r3", "--only", "reconciler"),
    "dr": ("--site", "dr"),
}
PARTITIONS = 2
OPEN_RUNS = 100
TIMEOUT_S = 300


class Sites:
    """The processes of both sites. `released` is the source of the last release."""

    def __init__(self, config, released):
        self.config = config
        self.released = released
        self.running = {}
        self._starts = 0

    def replace(self, name, *, is_new, is_postponed=False):
        if name in self.running:
            self.running[name].process.stop()
            assert self.running[name].process.code == 0, self.running[name].process
        self._starts += 1
        folder = self.config.parent
        command = short_fold_wait.COMMAND if is_new else COMMAND
        words = ["--config", str(self.config), "serve", *OPTIONS, *PROCESSES[name], f"--index={folder}/{name}.sqlite"]
        variables = {**os.environ, "FINALITY_POSTPONE_FOLD_SWITCH": str(is_postponed)}
        if not is_new:
            variables["PYTHONPATH"] = str(self.released / "services")
        log = folder / f"{self._starts}-{name}.log"
        self.running[name] = Served(Running(name, [*command, *words], log, variables=variables, fresh=True))

    def roll(self, names, **release):
        """Restart one process at a time, as the manual says."""
        for name in names:
            self.replace(name, **release)
            self.await_health()

    def await_health(self):
        for served in self.running.values():
            until(lambda: served.page("/readyz")[0] == 200, lambda: str(served.process), timeout_s=TIMEOUT_S)  # noqa: B023
        until(lambda: self.status().code == 0, lambda: str(self.status()), timeout_s=TIMEOUT_S)

    def command(self, *words):
        return finality("--config", self.config, *words, folder=self.config.parent)

    def status(self):
        return self.command("site", "status", "--json")

    def versions(self):
        return {site["fold"] for site in self.status().document["sites"]}

    def close(self):
        for served in self.running.values():
            served.process.kill()


@contextmanager
def healthy_runs(site):
    """Start and end about twenty runs a second, so that some are open at every restart. Yields their keys."""
    producer = Producer({"bootstrap.servers": site.kafka.servers, "enable.idempotence": True})
    jobs = []
    end = threading.Event()

    def send(job, phase):
        event = {"job": job, "series": "load", "phase": phase, "at": str(time.time_ns())}
        producer.produce(site.names.raw("canonical"), json.dumps(event), job)

    def run():
        while not end.wait(0.05):
            jobs.append(f"acme/canonical/prod/run/{len(jobs)}")
            send(jobs[-1], "RUNNING")
            if len(jobs) > OPEN_RUNS:
                send(jobs[-OPEN_RUNS - 1], "SUCCEEDED")
        for job in jobs[-OPEN_RUNS:]:
            send(job, "SUCCEEDED")

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield jobs
    finally:
        end.set()
        thread.join()
    assert producer.flush(60) == 0


def published_outcomes(site):
    rows = [
        row
        for partition in range(PARTITIONS)
        for row in read_output_topic(site.kafka.servers, site.names.topic("outcomes"), partition)
        if row.type == "dev.finality.outcome.v1"
    ]
    return sorted((row.key.decode(), json.loads(row.value)["outcome"]) for row in rows)


@pytest.fixture
def hook():
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as server:
        yield server


@pytest.fixture
def sites(serve, stack1, hook, tmp_path):
    receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
    config = write_config(tmp_path, stack1, ("dr", "primary"), f'voters = ["r1", "r2", "r3"]\n{receiver}')
    config.write_text(config.read_text() + 'causes = ["SYSTEM", "VIOLATED", "EXPIRED", "UNPROVEN"]\n')
    serve.configs.add(config)
    with closing(Sites(config, unpack_source(LAST_RELEASE, tmp_path))) as sites:
        yield sites


@pytest.mark.parametrize(("first_release", "version"), [(LAST_RELEASE, 6), ("13ee16f7", 4)])
def test_an_upgrade_and_its_rollback_lose_nothing_and_alert_nobody(first_release, version, sites, hook, tmp_path):
    for source in (unpack_source(first_release, tmp_path), sites.released):
        setup = ("setup", "apply", "--partitions", str(PARTITIONS))
        start_released(source, tmp_path / "setup.log", sites.config, *setup).assert_exits(0)
    primary, dr = (open_site(load_context(str(sites.config)), name) for name in ("primary", "dr"))
    for name in PROCESSES:
        sites.replace(name, is_new=False)
    sites.await_health()
    contract = document("load", {}, selector={"series": "load"}, settle="none", deadline="30s")
    contract["metadata"]["tenant"] = "acme"
    (tmp_path / "contract.json").write_text(json.dumps(contract))
    assert sites.command("contracts", "apply", "contract.json").code == 0

    with healthy_runs(primary) as jobs:
        assert sites.command("setup", "apply").code == 0
        sites.roll(PROCESSES, is_new=True, is_postponed=True)
        time.sleep(3 * short_fold_wait.READY_S)  # The switch would have happened by now.
        assert "the switch to fold version 7 is postponed" in sites.command("site", "status").out
        sites.roll(PROCESSES, is_new=False)
        assert sites.versions() == {version}
        sites.roll(PROCESSES, is_new=True)
        until(lambda: sites.versions() == {FOLD_VERSION}, "the switch")
        sites.roll(("r2", "dr"), is_new=True)  # These restore their state across the switch.

    wanted = sorted((job, "SATISFIED") for job in jobs)
    for site in (primary, dr):
        until(lambda: len(published_outcomes(site)) >= len(wanted), f"the outcomes at {site.name}")  # noqa: B023
        assert published_outcomes(site) == wanted
        assert "QUARANTINED" not in {row.alert.name for row in read_alerts(site.kafka, site.names).values()}
    for words in (("verify",), ("verify", "--against", "dr")):
        assert sites.command(*words, "--json").document["ok"]

    failed = "acme/canonical/prod/run/failed"
    sites.running["r1"].send(failed, "FAILED", series="load")
    until(lambda: hook.bodies, "the alert of a real failure")
    assert [failed in str(body) for body in hook.bodies] == [True], hook.bodies
