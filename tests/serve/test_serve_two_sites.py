"""Two sites with one `finality serve` each. An operator only follows the runbooks and starts no service."""

from __future__ import annotations

import shlex

import pytest

from finality.core.event import encode_event
from finality.core.records import GENESIS, KIND, Coordinate
from finality.kafka.client.read_to_end import describe, read_to_end
from finality.settings import load_context
from finality.site.open_site import open_site
from finality.sources.registry import source_by_name
from manual.pages import runbook
from serve.served import write_config
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import finality
from support.waiting import until

ALWAYS = ("projector", "api", "validator")
ACTIVE = ("ingest", "reconciler", *ALWAYS)
STANDBY = ("ingest", "copier", "standby", *ALWAYS)


class Case(SiteCase):
    """Also counts the events that the API of the second site has accepted."""

    def _sent(self, work):
        sent = super()._sent(work)
        topic = self.dr.names.raw("canonical")
        source = source_by_name("canonical")
        topic_id, partitions = describe(self.dr.kafka, topic)
        for partition in range(partitions):
            sent[topic_id, partition] = [
                (Coordinate(record.offset, 0), encode_event(source.map(record.value, record.headers).events[0]))
                for record in read_to_end(self.dr.kafka, topic, partition)
            ]
        return sent


@pytest.fixture
def case(stack1, tmp_path, serve):
    made = Case(tmp_path, stack1)
    yield made
    serve.kill_all()
    made.close()


def start_both(case, serve):
    """Both sites, with a third of the load sent and replicated."""
    case.write_input(0, case.site.genesis_value, ((KIND, GENESIS),))  # It is ignored, so the sites' offsets differ.
    primary = serve(case.config)
    dr = serve(case.config, site="dr")
    work = Workload(borg_rows(600))
    load = case.raw_load(work, each=2)
    primary.runs(*ACTIVE)
    dr.runs(*STANDBY, "ingest from primary")
    while load.sent < len(work.rows) // 3:
        load.step()
    until(lambda: (dr.get("jobs?limit=1") or {}).get("jobs"), "the first job at the standby site")
    return primary, dr, work, load


def operate(case, line, code=0, meanwhile=lambda: None):
    """Run one line of a runbook. A busy test machine gets more time than the default."""
    patience = ["--wait", "240"] if "failback" in line else []
    command = case.finality(*shlex.split(line)[1:], *patience)
    command.assert_exits(code, meanwhile)
    return command.output


def fail_back(case, load):
    for line in runbook("Failback"):
        operate(case, line, meanwhile=load.step)


def assert_nothing_lost(case, work, load, active, standby):
    """The first site is active again: each event counts once, and both dashboards show the same outcomes."""
    load.finish()
    case.flush()
    case.verify_site(open_site(load_context(str(case.config)), "primary"), work)
    wanted = {key: outcome for key, (_, outcome) in work.outcomes.items()}
    for site in (active, standby):

        def shown(site=site):
            page = site.get("jobs?limit=1000") or {"jobs": []}
            return {row["key"]: row["outcome"] for row in page["jobs"]}

        until(lambda shown=shown: shown() == wanted, lambda site=site: f"all outcomes at {site.process}")


def test_two_new_sites_set_themselves_up(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    primary = serve(config)
    dr = serve(config, site="dr")
    primary.runs(*ACTIVE)
    dr.runs(*STANDBY, "ingest from primary")
    dr.send("acme/canonical/prod/nightly/1", "FAILED")  # The standby's API hands events to the active site.
    dr.shows("acme/canonical/prod/nightly/1", "VIOLATED")
    assert primary.logs("alerts_begin")
    assert dr.events("alerts_begin") == []
    assert finality("--config", config, "verify", "--against", "dr", folder=tmp_path).code == 0


def test_a_switchover_and_back_under_load(case, serve):
    primary, dr, work, load = start_both(case, serve)
    check, switch, status = runbook("Switchover")
    operate(case, check)
    operate(case, switch, meanwhile=load.step)
    dr.runs(*ACTIVE, "ingest from primary")
    primary.runs(*STANDBY, "ingest from dr")
    assert "standby" in operate(case, status)
    dr.logs("alerts_begin")
    dr.send("acme/canonical/prod/nightly/1", "SUCCEEDED")
    primary.shows("acme/canonical/prod/nightly/1", "SATISFIED")

    fail_back(case, load)
    primary.runs(*ACTIVE, "ingest from dr")
    dr.runs(*STANDBY, "ingest from primary")
    work.outcomes["acme/canonical/prod/nightly/1"] = ("SUCCEEDED", "SATISFIED")
    assert_nothing_lost(case, work, load, primary, dr)
    for site in (primary, dr):
        assert len(site.events("running", replica="r1")) == 1, "the voter keeps its state through a role change"


def test_a_forced_failover_while_the_first_site_is_down_and_the_failback(case, serve, stack1):
    lost, dr, work, load = start_both(case, serve)
    for _ in range(20):
        load.step()
    case.flush()
    status, fail_over, fork = runbook("Failover")
    broker = stack1.brokers("primary")[0]
    lost.process.kill()
    broker.kill()
    try:
        operate(case, status, 3)
        operate(case, fail_over)
        dr.runs(*ACTIVE, "ingest from primary")
        dr.logs("kafka_away", service="ingest", origin="primary")
        dr.send("acme/canonical/prod/nightly/1", "FAILED")  # One component waits for Kafka, and the others work.
        dr.shows("acme/canonical/prod/nightly/1", "VIOLATED")
    finally:
        broker.start(deadline_s=120)

    until(lambda: finality("--config", case.config, *fork.split()[1:], folder=case.folder).code == 0, fork)
    primary = serve(case.config)
    assert "finality site failback" in primary.logs("not_replicating")["message"]
    until(lambda: primary.components() == {"serve", "api", "validator"}, lambda: str(primary.components()))
    fail_back(case, load)
    primary.runs(*ACTIVE, "ingest from dr")
    dr.runs(*STANDBY, "ingest from primary")
    assert open_site(load_context(str(case.config)), "primary").home.generation == 2
    work.outcomes["acme/canonical/prod/nightly/1"] = ("FAILED", "VIOLATED")
    assert_nothing_lost(case, work, load, primary, dr)


def test_a_replaced_site_that_still_runs_steps_down(case, serve):
    primary, dr, work, load = start_both(case, serve)
    case.finality("site", "takeover", "--forced", "--accept-fork").assert_exits(0, meanwhile=load.step)
    primary.logs("role", role="archive")
    until(lambda: primary.components() == {"serve", "api", "validator"}, "the engine to stop")
    dr.runs(*ACTIVE, "ingest from primary")
    fail_back(case, load)
    primary.runs(*ACTIVE, "ingest from dr")
    dr.runs(*STANDBY, "ingest from primary")
    assert_nothing_lost(case, work, load, primary, dr)
