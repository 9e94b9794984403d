"""Two sites with one `finality serve` each, and a witness. Every party has a Redis server of its own."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing

import pytest

from finality.client import Finality
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.send_command import read_control
from finality.kafka.setup.whole_namespace import remove_namespace
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import request, write_config
from support.command import finality
from support.servers.redis_servers import RedisServer, flavours
from support.unattended import OutcomeTable, Reporter
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

SITES = ("primary", "dr")
LAPSE_S = 20  # longer than the lease and its margin


class Sites:
    def __init__(self, serve, stack, folder, held, more=""):
        self.stack = stack
        self._serve = serve
        self._held = held
        self.redis = {name: held.enter_context(RedisServer(flavours()["valkey"])) for name in (*SITES, "witness")}
        self.operator = held.enter_context(closing(WebhookServer(lambda: time.time_ns() // 10**6)))
        text = f'[alerts]\nproxy = "none"\n[alerts.receivers.operator]\nkind = "webhook"\nkey = "{SECRET}"\n'
        text += f'url = "{self.operator.url}"\ncauses = ["SYSTEM"]\n'
        text += f'[failover]\nwitness = {{url = "{self.redis["witness"].url}"}}\n{more}'
        self.config = write_config(folder, stack, SITES, text)
        for name in SITES:
            self.config.write_text(self.config.read_text().replace(stack.redis_urls[name], self.redis[name].url))
        self.context = load_context(str(self.config))
        self.served = {}
        self.urls = {}

    def start(self, site, *words):
        self.served[site] = self._serve(self.config, *words, site=site)
        self.urls[site] = self.served[site].url

    def begin(self):
        for site in SITES:
            self.start(site)
        self.await_health("primary", "active")
        self.reporter = Reporter(self.urls)
        self._held.callback(self.reporter.stop)
        self.table = OutcomeTable({name: row.kafka for name, row in self.context.sites.items()}, self.context.namespace)
        self._held.callback(self.table.stop)
        self.await_flow()

    def await_flow(self):
        since_s = time.monotonic()
        until(lambda: self.table.recovery_s(self.reporter.sent_at_s, since_s, 2), self._logs)

    def assert_nothing_lost(self):
        self.reporter.stop()
        self.table.await_all(self.reporter.acknowledged)

    def health(self, site, question):
        return request(f"{self.urls[site]}/api/v1/health/{question}")[0]

    def await_health(self, site, question, status=200):
        until(lambda: self.health(site, question) == status, self._logs)

    def run(self, *words):
        return finality("--config", self.config, *words, folder=self.config.parent)

    def await_status(self, text):
        until(lambda: text in self.run("site", "status").out, lambda: str(self.run("site", "status")))

    def epoch(self):
        site = open_site(self.context, "dr")
        return read_control(site.kafka, site.names).last[0]

    def told(self, kind, text):
        return any(body["type"].endswith(kind) and text in json.dumps(body) for body in self.operator.bodies)

    def await_told(self, text, kind="opened"):
        until(lambda: self.told(kind, text), lambda: f"{text} in {self.operator.bodies}", timeout_s=300)

    def lose_primary(self):
        self.served["primary"].process.kill()
        self.stack.brokers("primary")[0].kill()
        self.redis["primary"].kill()

    def restore_primary(self):
        self.redis["primary"].start()
        self.stack.heal(120)
        self.start("primary")

    def _logs(self):
        return "\n".join(one.process.output[-3000:] for one in self.served.values())


@pytest.fixture
def make(serve, stack1, tmp_path):
    with ExitStack() as held:
        held.callback(stack1.heal, 120)
        yield lambda more="": Sites(serve, stack1, tmp_path, held, more)


@pytest.fixture
def sites(make):
    made = make()
    made.begin()
    return made


def test_a_lost_site_is_replaced_and_returns_as_the_standby(sites):
    assert [sites.health(site, "active") for site in SITES] == [200, 503]
    assert [sites.health(site, "accepting") for site in SITES] == [200, 200]
    assert sites.served["dr"].events("failover_blocked") == []
    client = Finality(*sites.urls.values())
    sites.lose_primary()
    sites.await_flow()
    assert sites.health("dr", "active") == 200
    client.send({"job": "default/canonical/client/run/1", "phase": "FAILED"})
    sites.reporter.acknowledged["default/canonical/client/run/1"] = "VIOLATED"

    sites.restore_primary()
    sites.await_status("the standby primary could take over now; automatic failover is on")
    assert open_site(sites.context, "primary").home.generation == 2
    assert sites.health("primary", "active") == 503
    assert sites.served["primary"].events("backed") == []
    sites.assert_nothing_lost()
    sites.await_told("dr has been the active site since")

    sites.served["primary"].process.kill()
    remove_namespace(KafkaSettings.of(sites.context.site("primary").kafka), sites.context.namespace)
    assert "left nothing more to recover" in sites.run("site", "status").out


@pytest.mark.release
def test_the_operator_hears_of_a_missing_standby_until_it_works_again(sites):
    sites.lose_primary()
    sites.await_told("dr/site/primary")
    until(lambda: sites.served["dr"].events("standby_missing"), "the voter's alert")
    failed = {labels["alert"] for labels, count in sites.served["dr"].metric("finality_failed_parts") if count}
    assert "STANDBY_MISSING" in failed
    sites.stack.heal(120)  # Its Kafka answers again, but none of its services runs.
    time.sleep(150)
    assert not sites.told("resolved", "dr/site/primary")
    sites.restore_primary()
    sites.await_told("dr/site/primary", "resolved")
    assert sites.run("site", "failback").code == 0
    sites.await_told("primary has been the active site since")
    sites.await_flow()
    sites.assert_nothing_lost()


@pytest.mark.release
def test_the_loss_of_the_witness_or_the_standby_stops_nothing_and_a_person_can_back_a_lone_site(sites):
    since_s = time.monotonic()
    sites.redis["witness"].freeze()
    sites.await_told("the witness cannot be used")
    sites.redis["witness"].kill()
    sites.redis["witness"].start()
    time.sleep(LAPSE_S)
    sites.served["dr"].process.kill()
    sites.redis["dr"].kill()
    time.sleep(LAPSE_S)
    assert sites.served["primary"].events("not_backed") == []

    sites.redis["witness"].kill()
    sites.await_health("primary", "active", 503)
    log = open_site(sites.context, "primary")
    time.sleep(2)
    published = [len(list(log.records("log", partition))) for partition in range(2)]
    sites.await_told("it reaches neither the Redis of dr nor the witness")
    assert [len(list(log.records("log", partition))) for partition in range(2)] == published
    assert sites.run("site", "back").code == 2
    assert sites.run("site", "back", "--fenced", "killed").code == 0
    sites.await_flow()
    sites.assert_nothing_lost()
    assert sites.table.longest_pause_s(since_s) > 10
    assert sites.epoch() == 1


@pytest.mark.release
def test_lag_prevents_the_failover_until_a_person_decides(make):
    sites = make('max_lag = "5s"\n')
    sites.begin()
    sites.served["dr"].process.stop()
    sites.start("dr", "--only", "ingest,reconciler,projector,api,validator")
    time.sleep(10)
    sites.lose_primary()
    sites.await_told("dr does not take over, because its replication lag exceeds failover.max_lag")
    assert sites.epoch() == 1
    assert sites.health("dr", "accepting") == 200
    sites.redis["witness"].kill()
    assert sites.run("site", "failover", "--fenced", "killed").code == 0
    sites.await_flow()
    sites.redis["witness"].start()
    sites.restore_primary()
    sites.assert_nothing_lost()


@pytest.mark.release
def test_the_operator_is_asked_to_repeat_a_command_that_only_the_old_site_got(make):
    sites = make('max_lag = "5m"\n')  # The command may be slow while the standby is frozen.
    sites.begin()
    contract = sites.config.with_name("contract.yaml")
    contract.write_text(
        "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\nmetadata: {name: late}\nspec: {selector: {series: late}}"
    )
    sites.served["dr"].process.signal(signal.SIGSTOP)
    time.sleep(2)
    assert sites.run("contracts", "apply", contract, "--site", "primary").code == 0
    sites.lose_primary()
    sites.served["dr"].process.signal(signal.SIGCONT)
    sites.await_flow()
    sites.restore_primary()
    sites.await_told("reached only primary before the failover")
    sites.await_status("the standby primary could take over now")
    assert sites.run("contracts", "apply", contract).code == 0
    sites.await_told("reached only primary before the failover", "resolved")


@pytest.mark.release
def test_restarts_and_a_pause_cause_no_failover_and_a_switchover_moves_the_lease(sites):
    sites.served["primary"].process.stop()
    time.sleep(LAPSE_S)
    assert "a voter of the active site was stopped" in sites.served["dr"].logs("failover_suspended")["message"]
    sites.start("primary")
    sites.await_flow()
    for name in sites.redis:
        sites.redis[name].kill()
        sites.redis[name].start()
        time.sleep(LAPSE_S)
    assert sites.served["primary"].events("not_backed") == []

    assert sites.run("site", "pause", "--for", "10m").code == 0
    sites.await_status("automatic failover is suspended, because a command has paused it")
    sites.served["primary"].process.kill()
    time.sleep(LAPSE_S)
    sites.start("primary")
    sites.await_flow()
    assert sites.run("site", "pause", "--for", "0s").code == 0
    sites.await_status("the standby dr could take over now; automatic failover is on")
    assert sites.epoch() == 1

    assert sites.run("site", "switchover").code == 0
    sites.await_flow()
    assert [sites.health(site, "active") for site in SITES] == [503, 200]
    sites.await_status("the standby primary could take over now")
    sites.served["dr"].process.kill()
    sites.await_health("primary", "active")
    sites.assert_nothing_lost()


@pytest.mark.release
def test_half_an_hour_of_overload_on_every_core_causes_no_failover(sites):
    with ExitStack() as busy:
        for _ in range(2 * os.cpu_count()):
            # The kernel may share the CPUs between sessions, so each loop gets its own.
            loop = "import signal; signal.alarm(1_900)\nwhile True: pass"
            process = busy.enter_context(subprocess.Popen([sys.executable, "-c", loop], start_new_session=True))
            busy.callback(process.kill)
        time.sleep(1_800)
    assert sites.epoch() == 1
    assert sites.served["primary"].events("not_backed") == []
    sites.assert_nothing_lost()
