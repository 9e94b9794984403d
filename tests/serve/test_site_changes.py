"""Sites are added, rebuilt, replaced and removed in an installation that retention has aged."""

from __future__ import annotations

import pytest

from finality.kafka.client.read_to_end import start_offsets
from finality.kafka.load_state import verified_state
from finality.kafka.setup.whole_namespace import remove_namespace
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import write_config
from support.command import finality
from support.servers.aging import age, mark
from support.waiting import until

pytestmark = pytest.mark.release
JOB = "acme/canonical/prod/nightly/"
ALWAYS = ("projector", "api", "validator")
STANDBY = ("ingest", "copier", "standby", *ALWAYS)
READY = "primary is active; the standby dr could take over now.\n"


class Installation:
    """One namespace, with a configuration file for each set of sites."""

    def __init__(self, folder, stack, serve):
        self.folder = folder
        self._serve = serve
        self.config = self._both = write_config(folder, stack, ("primary", "dr"))
        serve.configs.add(self._both)

    def only(self, name):
        head, *tables = self._both.read_text().split("[sites.")
        self.config = self.folder / f"{name}.toml"
        self.config.write_text(head + "".join(f"[sites.{table}" for table in tables if table.startswith(name)))

    def both(self):
        self.config = self._both

    def serve(self, site):
        return self._serve(self.config, site=site)

    def site(self, name):
        return open_site(load_context(str(self._both)), name)

    def run(self, *words, code=0):
        done = finality("--config", self.config, *words, folder=self.folder)
        assert done.code == code, done
        return done

    def is_healthy(self):
        until(
            lambda: finality("--config", self.config, "site", "status", folder=self.folder).code == 0,
            "a healthy status",
        )

    def finish(self, served, job):
        served.send(JOB + job, "SUCCEEDED")
        served.shows(JOB + job, "SATISFIED")


def is_saved_after(site, partition, old):
    saved = verified_state(site.kafka, site.names, site.genesis_value, site.home, partition)
    return saved.block.offset >= old[site.names.topic("log"), partition]


@pytest.fixture
def installation(tmp_path, stack1, serve):
    return Installation(tmp_path, stack1, serve)


def test_a_single_site_moves_to_another_cluster_with_its_retained_log(installation):
    here = installation
    here.only("primary")
    primary = here.serve("primary")
    here.finish(primary, "day-1")
    primary.process.stop()
    old = mark(here.site("primary"))
    primary = here.serve("primary")
    here.finish(primary, "day-390")
    token = here.run(
        "api", "token", "add", "--name", "on-call", "--role", "operator", "--tenant", "acme", "--json"
    ).document["token"]
    primary.process.stop()
    age(here.site("primary"), 401, old)
    age(here.site("primary"), 8)
    assert "2 partitions" in here.run("setup", "apply").err, "omitted options come from the installation"
    assert "created with --partitions 2, not 8" in here.run("setup", "apply", "--partitions", "8", code=2).err

    here.both()
    assert here.run("setup", "apply", "--json").document["created"]["dr"]
    primary = here.serve("primary")
    dr = here.serve("dr")
    primary.token = dr.token = token
    dr.runs(*STANDBY, "ingest from primary")
    assert here.run("site", "add", "dr", "--json").document["created"] == []
    here.is_healthy()
    until(
        lambda: finality("--config", here.config, "site", "status", folder=here.folder).out.startswith(READY),
        "a status that opens with the summary",
    )
    shown = here.run("jobs", "show", JOB + "day-390", "--site", "dr", "--json").document
    assert [row for row in shown["history"] if "SATISFIED" in str(row)], "the log before the saved state was copied"
    here.run("verify", "--against", "dr")
    assert "switch over" in here.run("site", "remove", "primary", code=2).err
    here.run("site", "switchover")
    here.finish(dr, "moved")
    here.run("site", "remove", "primary")
    for served in (primary, dr):
        served.process.stop()
    assert "was removed" in here.run("setup", "apply", code=2).err

    remove_namespace(here.site("primary").kafka, here.site("primary").names.namespace)
    here.only("dr")
    here.run("setup", "apply")
    dr = here.serve("dr")
    dr.token = token
    here.finish(dr, "alone")
    dr.shows(JOB + "day-390", "SATISFIED")
    here.is_healthy()
    here.run("verify")


def test_failover_and_failback_in_an_aged_installation(installation):
    here = installation
    primary = here.serve("primary")
    dr = here.serve("dr")
    here.finish(dr, "day-1")
    here.run("jobs", "limit", "acme", "5000")
    dr.process.stop()
    here.finish(primary, "while-away")
    assert "the standby dr cannot take over" in here.run("site", "status", code=1).err
    primary.process.stop()
    for name in ("primary", "dr"):
        age(here.site(name), 31)
    primary = here.serve("primary")
    dr = here.serve("dr")
    assert "finality site rebuild dr" in dr.logs("component_failed", service="copier")["message"]
    dr.process.stop()
    assert here.run("site", "rebuild", "dr", "--json").document["generation"] == 2
    assert here.run("site", "rebuild", "dr", "--json").document["generation"] == 2, "a second run changes nothing"
    dr = here.serve("dr")
    dr.runs(*STANDBY, "ingest from primary")
    dr.shows(JOB + "while-away", "SATISFIED")
    assert set(start_offsets(here.site("dr").kafka, here.site("dr").names.topic("log")).values()) == {0}

    primary.process.kill()
    here.run("site", "failover", "--fenced", "killed")
    here.finish(dr, "after-failover")
    here.run("site", "fork")
    assert "5000" in here.run("jobs", "limit").out.replace(",", "")
    dr.process.stop()
    old = mark(here.site("dr"))
    age(here.site("dr"), 8)
    remove_namespace(here.site("primary").kafka, here.site("primary").names.namespace)  # The cluster is replaced.
    assert here.run("site", "add", "primary", "--json").document["generation"] == 2
    dr = here.serve("dr")
    here.finish(dr, "day-400")
    site = here.site("dr")
    until(lambda: all(is_saved_after(site, partition, old) for partition in range(2)), "a new saved state")
    age(site, 401, old)  # The log no longer reaches back to the failover.

    primary = here.serve("primary")
    primary.runs(*STANDBY, "ingest from dr")
    here.run("site", "failback", "--wait", "240")
    here.finish(primary, "after-failback")
    dr.runs(*STANDBY, "ingest from primary")
    dr.shows(JOB + "after-failback", "SATISFIED")

    primary.process.stop()  # Now the standby is replaced, in an installation that has had takeovers.
    dr.process.stop()
    remove_namespace(site.kafka, site.names.namespace)
    here.run("setup", "apply")
    primary = here.serve("primary")
    dr = here.serve("dr")
    dr.runs(*STANDBY, "ingest from primary")
    here.finish(dr, "second-standby")
    here.run("jobs", "show", JOB + "second-standby", "--site", "dr")
    primary.process.kill()
    here.run("site", "failover", "--to", "dr", "--fenced", "killed")
    here.finish(dr, "second-failover")
    assert here.run("site", "fork", "--json").document["from"] == {"site": "primary", "generation": 2}
