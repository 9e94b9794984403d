"""Setup and a site on brokers with the defaults and limits of the services that the manual lists."""

import json
import os
import subprocess
import sys
from contextlib import ExitStack

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from finality.core.errors import UsageError
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import end_offsets, read_to_end
from finality.kafka.setup.cluster_topics import KafkaSite, options_of
from serve.served import OPTIONS, Served
from support.cases.running import Running
from support.command import CommandResult
from support.servers.broker_proxy import BrokerProxy
from support.servers.redis_servers import RedisServer, flavours
from support.tree import ROOT
from support.waiting import until
from systems.managed.provider_broker import provider_broker
from systems.managed.test_managed_servers import refused_settings

DAY_MS = 86_400_000
OLDER = "message.timestamp.difference.max.ms"
# Source: the description of a new topic in Amazon's guide to its migration utility for Couchbase.
EXPRESS = {f"log.message.timestamp.{name}.max.ms": DAY_MS for name in ("before", "after", "difference")}
POLICY = {"create.topic.policy.class.name": "TopicPolicy"}
JOB = "acme/canonical/prod/nightly/1"
VARIABLES = {
    "PATH": os.environ["PATH"],
    "PYTHONPATH": str(ROOT / "services"),
    "AWS_REGION": "eu-west-1",
    "AWS_ACCESS_KEY_ID": "a-key",
    "AWS_SECRET_ACCESS_KEY": "a-secret",
    "AWS_EC2_METADATA_DISABLED": "true",
}


class Site:
    """A configuration that logs in to a new broker with IAM."""

    def __init__(self, held, folder, namespace, defaults, kafka=None, **options):
        self._held = held
        self._folder = folder
        self._namespace = namespace
        self.broker = held.enter_context(provider_broker(folder, defaults, **options))
        self.settings = KafkaSettings.of({"bootstrap.servers": self.broker.address})
        redis = held.enter_context(RedisServer(flavours()["valkey"]))
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "AWS_MSK_IAM"}
        table = {"bootstrap.servers": self.broker.iam_address} | login | (kafka or {})
        config = folder / "finality.toml"
        config.write_text(
            f'namespace = "{namespace}"\n[sites.primary.redis]\nurl = "{redis.url}"\n[sites.primary.kafka]\n'
            + "".join(f'"{name}" = {json.dumps(value)}\n' for name, value in table.items())
        )
        self._line = [sys.executable, "-m", "finality", "--config", str(config)]
        self._variables = VARIABLES | {"HOME": str(folder)}

    def run(self, *words):
        done = subprocess.run(
            [*self._line, *words], env=self._variables, capture_output=True, text=True, timeout=400, check=False
        )
        return CommandResult(done.returncode, done.stdout, done.stderr)

    def succeeds(self, *words):
        done = self.run(*words)
        assert done.code == 0, done
        return done

    def shows_a_failed_run(self):
        log = self._folder / "serve.log"
        process = Running("serve", [*self._line, "serve", *OPTIONS], log, self._folder, self._variables, fresh=True)
        self._held.callback(process.kill)
        served = Served(process)
        until(lambda: served.page("/readyz")[0] == 200, lambda: f"readiness: {process}", timeout_s=180)
        served.send(JOB, "FAILED")
        served.shows(JOB, "VIOLATED")
        until(self._has_outcome, lambda: f"the output topic: {process}", timeout_s=180)

    def _has_outcome(self):
        topic = f"{self._namespace}.outcomes"
        partitions = end_offsets(self.settings, topic)
        rows = (row for one in partitions for row in read_to_end(self.settings, topic, one, isolation="read_committed"))
        return any(row.key == JOB.encode() for row in rows)

    def accepts_an_old_record(self, topic):
        errors = []
        producer = Producer(self.settings.options)
        producer.produce(topic, b"{}", b"key", timestamp=DAY_MS, on_delivery=lambda error, _: errors.append(error))
        producer.flush(60)
        return errors == [None]


@pytest.fixture
def site(tmp_path):
    with ExitStack() as held:
        yield lambda *words, **options: Site(held, tmp_path, *words, **options)


@pytest.mark.parametrize("is_kafka3", [False, True], ids=["kafka4", "kafka3"])
def test_msk_express_takes_old_records(site, is_kafka3):
    here = site("express", EXPRESS, is_kafka3=is_kafka3)
    assert not refused_settings(here.succeeds("setup", "apply", "--partitions", "1"))
    here.succeeds("setup", "check")
    admin = open_admin(here.settings, "test")
    options = options_of(admin, KafkaSite(here.settings, None), ["express.log"], 30)["express.log"]
    assert (OLDER in options) == is_kafka3
    assert options["flush.messages"] == "1", "this broker is alone"
    assert options.get(OLDER) != str(DAY_MS)
    here.shows_a_failed_run()
    assert here.accepts_an_old_record("express.deltas")


def test_topics_that_another_tool_creates_from_the_plan_take_old_records(site):
    here = site("planned", EXPRESS, is_kafka3=True)
    plan = json.loads(here.succeeds("setup", "plan", "--json", "--partitions", "1").out)
    admin = open_admin(here.settings, "test")
    one_copy = {"min.insync.replicas": "1"}
    topics = [NewTopic(row["name"], row["partitions"], 1, config=row["options"] | one_copy) for row in plan["topics"]]
    for future in admin.create_topics(topics).values():
        future.result(60)
    here.succeeds("setup", "apply", "--no-create", "--partitions", "1")
    here.succeeds("setup", "check")
    assert here.accepts_an_old_record("planned.deltas")


@pytest.mark.parametrize(
    ("namespace", "defaults", "refused"),
    [
        ("provisioned", {"unclean.leader.election.enable": "true"}, set()),
        (
            "confluent",
            POLICY | {"message.max.bytes": 2_097_164},
            {"compression.type", "unclean.leader.election.enable"},
        ),
    ],
)
def test_msk_provisioned_and_confluent_cloud_work_with_their_defaults(site, namespace, defaults, refused):
    here = site(namespace, defaults)
    assert refused_settings(here.succeeds("setup", "apply", "--partitions", "1")) == refused
    here.succeeds("setup", "check")
    here.shows_a_failed_run()


def test_commands_and_a_site_start_with_the_four_logins_a_second_of_a_small_msk_broker(site):
    here = site("small", {}, logins_per_s=4)
    here.succeeds("setup", "apply")
    here.succeeds("setup", "check")
    here.shows_a_failed_run()
    assert 0 < here.broker.log.read_text().count("Too many connects") < 2_500


def test_a_command_that_never_gets_a_login_blames_the_limit(site):
    here = site("none", {}, {"reconnect.backoff.ms": 4_000}, logins_per_s=0)
    done = here.run("setup", "apply")
    assert done.code == 3, done
    assert "limits the rate of logins" in done.err
    assert here.broker.log.read_text().count("Too many connects") > 1


class WithoutDeleteRecords(BrokerProxy):
    """Replaces the key of DeleteRecords (21) in responses to ApiVersions (18) with one that no client knows."""

    def rewrite_response(self, api, frame):
        return frame.replace(b"\x00\x15\x00\x00\x00\x02", b"\x03\xe8\x00\x00\x00\x02") if api == 18 else frame


def test_a_cluster_without_delete_records_is_told_which_request_it_lacks(site):
    with WithoutDeleteRecords() as proxy:
        here = site("serverless", POLICY, proxy=proxy)
        here.succeeds("setup", "apply", "--partitions", "1")
        with pytest.raises(UsageError, match="does not support the request DeleteRecords") as raised:
            delete_before(here.settings, "serverless.input", 0, 1)
        assert "3.6" not in str(raised.value)
