"""The active site keeps working, whatever state the other site is in."""

from __future__ import annotations

import json

from finality.core.names import Names
from finality.kafka.client.connection import open_admin
from finality.kafka.setup.cluster_topics import KafkaSite, create_missing
from finality.kafka.setup.topic_plan import topics
from finality.kafka.setup.whole_namespace import remove_namespace
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import write_config
from support.command import finality
from support.waiting import until

JOB = "acme/canonical/prod/nightly/"
CONTRACT = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}


class Sites:
    """Two sites after a failover to `dr`, whose ingest therefore also reads the source topics of `primary`."""

    def __init__(self, folder, stack, serve):
        self._folder = folder
        self._serve = serve
        self.config = write_config(folder, stack, ("primary", "dr"), f'[archive]\nlocation = "{folder}/archive"\n')
        self.lost = serve(self.config)
        self.active = serve(self.config, site="dr")
        self.lost.logs("listening")
        self.finish(self.lost, "first")
        self.other = open_site(load_context(str(self.config)), "primary")
        self.lost.process.kill()

    def run(self, *words):
        done = finality("--config", self.config, *words, folder=self._folder)
        assert done.code == 0, done
        return done

    def finish(self, sender, name):
        sender.send(JOB + name, "SUCCEEDED")
        self.active.shows(JOB + name, "SATISFIED")

    def works(self, state):
        """The active site takes a command and gives an outcome, without having exited."""
        file = self._folder / f"{state}.json"
        file.write_text(json.dumps(CONTRACT | {"metadata": {"name": state}, "spec": {"selector": {"series": state}}}))
        self.run("contracts", "apply", file)
        self.finish(self.active, state)
        assert self.active.process.code is None, self.active.process

    def restart(self):
        self.active.process.stop()
        assert self.active.process.code == 0, self.active.process
        self.active = self._serve(self.config, site="dr")

    def wipe(self):
        remove_namespace(self.other.kafka, self.other.names.namespace)

    def create_empty_topics(self):
        """`site add` writes the genesis after it has created the topics."""
        names = Names.of(self.other.names.namespace, 2)
        plans = topics(names, 2, 1, ["canonical"])
        create_missing(open_admin(self.other.kafka, "test"), KafkaSite(self.other.kafka, names), plans, 60)


def test_the_active_site_survives_every_state_of_the_standby(serve, stack1, tmp_path):
    sites = Sites(tmp_path, stack1, serve)
    sites.run("site", "failover", "--fenced", "killed")
    sites.active.logs("running", service="ingest", origin="primary")

    broker = stack1.brokers("primary")[0]
    broker.kill()
    try:
        sites.works("unreachable")
    finally:
        broker.start(deadline_s=120)

    sites.wipe()
    sites.works("empty")
    sites.create_empty_topics()
    sites.works("half-created")
    until(lambda: "is empty" in sites.active.process.output, lambda: f"a read of the empty site by {sites.active}")
    sites.restart()
    sites.works("restarted")

    sites.run("site", "add", "primary")
    standby = serve(sites.config)
    sites.works("rebuilt")
    sites.finish(standby, "sent-to-the-standby")
    standby.shows(JOB + "rebuilt", "SATISFIED")

    standby.process.stop()
    sites.run("site", "remove", "primary", "--force")
    sites.wipe()
    sites.works("removed")
    sites.restart()
    sites.works("removed-and-restarted")


def test_a_standby_takes_over_from_a_site_that_has_lost_its_topics(serve, stack1, tmp_path):
    sites = Sites(tmp_path, stack1, serve)
    sites.active.process.stop()
    sites.wipe()
    sites.active = serve(sites.config, site="dr")

    def is_ready():
        assert sites.active.process.code is None, sites.active.process
        words = ("site", "failover", "--fenced", "wiped", "--dry-run")
        return finality("--config", sites.config, *words, folder=tmp_path).code == 0

    until(is_ready, "a standby that can take over")
    sites.run("site", "failover", "--fenced", "wiped")
    sites.works("alone")
