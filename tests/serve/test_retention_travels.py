"""New topics get the retention that operators have set, and `setup check` names what differs between the sites."""

from __future__ import annotations

from confluent_kafka.admin import ConfigResource

from finality.kafka.client.connection import open_admin
from finality.kafka.setup.cluster_topics import KafkaSite, options_of
from finality.kafka.setup.whole_namespace import remove_namespace
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import write_config
from support.command import finality
from support.servers.kafka_case import configure
from support.waiting import until

DAY_MS = 86_400_000


def retention_ms(site, topic):
    options = options_of(open_admin(site.kafka, "test"), KafkaSite(site.kafka, site.names), [topic], 60)
    return int(options[topic]["retention.ms"])


def set_retention(site, topic, wanted_ms):
    configure(open_admin(site.kafka, "test"), ConfigResource.Type.TOPIC, topic, {"retention.ms": str(wanted_ms)})
    until(lambda: retention_ms(site, topic) == wanted_ms, f"the retention of {topic}")


def test_a_failback_and_a_replaced_site_keep_a_changed_retention(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))

    def run(*words):
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == 0, done
        return done

    def site(name):
        return open_site(load_context(str(config)), name)

    run("setup", "apply", "--partitions", "2")
    assert run("setup", "check").err == "all topics are as planned\n"
    primary = site("primary")
    dr = site("dr")
    set_retention(primary, primary.names.topic("input"), 30 * DAY_MS)
    set_retention(dr, dr.names.topic("outcomes"), -1)
    set_retention(dr, dr.names.raw("canonical"), DAY_MS)
    assert run("setup", "check", "--json").document["between_sites"] == [
        ["primary", primary.names.topic("outcomes"), "retention.ms", str(7 * DAY_MS), "-1, as at dr"],
        ["dr", dr.names.raw("canonical"), "retention.ms", str(DAY_MS), f"{7 * DAY_MS}, as at primary"],
        ["dr", dr.names.topic("input"), "retention.ms", str(7 * DAY_MS), f"{30 * DAY_MS}, as at primary"],
    ]
    assert "retention differs" in run("setup", "check").err

    engine = ("--only", "ingest,reconciler,copier")
    lost = serve(config, *engine)
    serve(config, *engine, site="dr")
    until(lambda: finality("--config", config, "site", "status", folder=tmp_path).code == 0, "a standby")
    lost.process.kill()
    run("site", "failover", "--accept-fork")
    serve(config, *engine)
    run("site", "failback", "--prepare", "--wait", "240")
    primary = site("primary")
    assert primary.names.generation == 2
    found = [retention_ms(primary, primary.names.topic(kind)) for kind in ("input", "outcomes", "deltas")]
    assert found == [30 * DAY_MS, -1, 7 * DAY_MS]

    serve.kill_all()
    remove_namespace(primary.kafka, primary.names.namespace)
    run("site", "add", "primary")
    assert run("setup", "check", "--json").document["between_sites"] == []
    assert retention_ms(primary, primary.names.raw("canonical")) == DAY_MS
