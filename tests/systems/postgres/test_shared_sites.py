"""Running sites whose job index is in PostgreSQL."""

import json
import shlex
from contextlib import ExitStack

import pytest

from finality.settings import load_context
from manual.pages import runbook
from serve.served import OPTIONS, Served, request, write_config
from serve.test_serve_two_sites import ACTIVE, STANDBY
from support.cases.running import finality as start
from support.command import finality
from support.waiting import until


def key(number):
    return f"acme/canonical/prod/nightly/{number}"


def send(site, numbers):
    for number in numbers:
        site.send(key(number), "FAILED")


def lists_exactly(site, count):
    """The rows and the counts beside them agree, so nothing was indexed twice."""

    def found():
        page = site.get("jobs?limit=1000")
        summary = site.get("summary")
        return page and summary and (sorted(row["key"] for row in page["jobs"]), summary["outcomes"])

    # A new API rejects anonymous callers until it has read the notes of the other site, which may hold tokens.
    until(lambda: request(f"{site.url}/api/v1/summary")[0] != 401, "anonymous access")
    wanted = (sorted(map(key, range(count))), {"VIOLATED": count})
    until(lambda: found() == wanted, lambda: f"{count} jobs: {found()}, {site.process}")


def value(site, metric):
    return sum(number for _, number in site.metric(metric))


@pytest.fixture
def configure(postgres, stack1, tmp_path):
    return lambda *sites: write_config(tmp_path, stack1, sites, f'[index]\nurl = "{postgres.url}"\n')


@pytest.fixture
def run(tmp_path):
    """Starts one component in a process of its own."""
    with ExitStack() as running:

        def started(config, component, name):
            process = start(tmp_path / f"{name}.log", config, "run", component, *OPTIONS)
            running.callback(process.kill)
            return Served(process)

        yield started


def test_events_are_certified_while_the_database_is_down_or_dropped(postgres, configure, serve, tmp_path):
    config = configure("primary")
    site = serve(config)
    site.runs(*ACTIVE, "indexer")
    send(site, range(5))
    lists_exactly(site, 5)

    postgres.crash()
    status, text = request(f"{site.url}/api/v1/jobs")
    assert status == 503, text
    assert "PostgreSQL is unavailable" in text, text
    send(site, range(5, 10))
    until(lambda: value(site, "finality_outcomes_total") >= 10, "the outcomes to be published")
    assert "PostgreSQL" in site.logs("component_failed")["message"]
    assert site.page("/readyz")[0] == 200
    refused = finality("--config", config, "series", "list", folder=tmp_path)
    assert refused.code == 3, refused
    assert "PostgreSQL cannot be reached" in refused.err, refused
    postgres.start()
    lists_exactly(site, 10)

    postgres.sql(f'drop schema "{load_context(str(config)).namespace}_primary" cascade')
    send(site, range(10, 12))
    lists_exactly(site, 12)
    site.shows(key(11), "VIOLATED")

    def alerted():
        return [alert["jobs"] for alert in site.get("job-alerts") or ()]

    until(lambda: alerted() == [12], lambda: f"an alert about 12 jobs, not {alerted()}")
    explained = finality("--config", config, "jobs", "explain", key(3), "--json", folder=tmp_path)
    assert key(3) in json.dumps(explained.document)
    assert [path for path in tmp_path.rglob("*.sqlite") if path.parent.name != "state"] == []


def test_indexers_share_the_partitions_and_replace_one_that_is_killed(configure, serve, run):
    config = configure("primary")
    site = serve(config, "--only", "ingest,reconciler,projector,api")
    site.runs("ingest", "reconciler", "projector", "api")
    indexers = [run(config, "indexer", name) for name in ("first", "second")]
    until(lambda: [value(one, "finality_indexer_partitions") for one in indexers] == [1, 1], "one partition each")
    send(site, range(20))
    lists_exactly(site, 20)
    assert all(value(one, "finality_indexer_rows_total") > 0 for one in indexers)

    replica = run(config, "api", "replica")
    lists_exactly(replica, 20)
    assert value(replica, "finality_index_rows_total") == 0, "a new replica reads none of the old entries"

    indexers[0].process.kill()
    send(site, range(20, 40))
    until(lambda: value(replica, "finality_index_lag_records") > 0, "the replica to report the indexers' lag")
    lists_exactly(replica, 40)
    assert value(indexers[1], "finality_indexer_partitions") == 2


def test_the_index_of_a_replaced_site_loses_the_entries_that_the_failover_lost(configure, serve, postgres, tmp_path):
    """The last job is certified in the first epoch at the old site, and again in the second at the new one."""

    def operate(line):
        done = finality("--config", config, *shlex.split(line)[1:], folder=tmp_path, seconds=400)
        assert done.code == 0, done

    def epochs():
        schema = f'"{load_context(str(config)).namespace}_primary"'
        return postgres.sql(f"select epoch from {schema}.jobs join {schema}.entries using (id) order by key")

    config = configure("primary", "dr")
    primary = serve(config)
    dr = serve(config, site="dr")
    primary.runs(*ACTIVE, "indexer")
    send(primary, range(3))
    lists_exactly(dr, 3)
    dr.process.stop()
    send(primary, [3])
    lists_exactly(primary, 4)
    assert epochs() == [(1,)] * 4
    primary.process.stop()

    dr = serve(config, "--only", "standby,reconciler,ingest,projector,api,indexer", site="dr")
    dr.logs("running", replica="r1")  # The command gives a voter only five seconds to show that it runs.
    operate("finality site takeover --forced --accept-fork")
    lists_exactly(dr, 4)
    dr.process.stop()
    primary = serve(config)
    dr = serve(config, site="dr")
    for line in runbook("Failback"):
        operate(f"{line} --wait 240")
    primary.runs(*ACTIVE, "indexer", "ingest from dr")
    dr.runs(*STANDBY, "ingest from primary", "indexer")
    send(primary, [4])
    for site in (primary, dr):
        lists_exactly(site, 5)
    assert epochs() == [(1,), (1,), (1,), (2,), (3,)]
