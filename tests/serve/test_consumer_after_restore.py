"""A restore begins an epoch, so a consumer undoes the outcomes that it has lost and gets all new ones."""

from __future__ import annotations

from contextlib import closing

import pytest

from finality.settings import load_context
from serve.own_topics import command
from serve.served import write_config
from support.cases.consumer_examples import JavaExample
from support.cases.table_consumer import Table, TableConsumer
from support.waiting import until

CONTRACT = """\
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: load, tenant: acme}
spec: {selector: {series: load}, settle: none}
"""


def send(site, prefix, count):
    jobs = [f"acme/canonical/prod/run/{prefix}-{number}" for number in range(count)]
    for job in jobs:
        site.send(job, "FAILED", series="load")
    return jobs


def read(config, table, jobs, **options):
    """Continue a table until it has exactly these jobs."""
    context = load_context(str(config))
    sites = {name: dict(site.kafka) for name, site in context.sites.items()}
    with closing(TableConsumer(sites, table, namespace=context.namespace, **options)) as consumer:
        until(lambda: consumer.jobs() == sorted(jobs), lambda: f"{len(jobs)} outcomes: {consumer.jobs()}")
    return table


def archived_site(serve, stack, folder):
    """Return a site, its configuration, and the jobs that its archive has."""
    config = write_config(folder, stack, more='[archive]\nlocation = "archive"\n')
    site = serve(config, "--only", "api,ingest,reconciler,projector")
    until(lambda: site.page("/readyz")[0] == 200, "the site")
    (folder / "contract.yaml").write_text(CONTRACT)
    command(config, "contracts", "apply", "contract.yaml")
    saved = send(site, "saved", 5)
    read(config, Table(), saved)
    command(config, "archive", "write", "--once")
    return site, config, saved


def restored_site(serve, stack, folder, name, sites=("primary",)):
    """Restore the archive into another namespace, which stands for a new cluster."""
    serve.kill_all()
    (folder / name).mkdir()
    config = write_config(folder / name, stack, sites)
    command(config, "archive", "restore", "--location", folder / "archive")
    command(config, "setup", "apply")
    words = ("api", "token", "add", "--name", "test", "--role", "admin", "--tenant", "*", "--json")
    token = command(config, *words).document["token"]
    site = serve(config)
    site.token = token
    until(lambda: site.status("jobs") == 200, lambda: f"the API of {site.process}")
    return site, config


def test_a_consumer_undoes_what_a_restore_has_lost_and_gets_every_new_outcome(serve, stack1, tmp_path):
    site, config, saved = archived_site(serve, stack1, tmp_path)
    lost = send(site, "lost", 40)
    table = read(config, Table(), saved + lost)

    site, config = restored_site(serve, stack1, tmp_path, "new")
    read(config, table, saved + send(site, "new", 20))

    assert sorted(row.outcome.job for row in table.undone) == sorted(lost)
    assert {row.outcome.contract[0] for row in table.rows} == {"load"}
    assert command(config, "verify", "--json").document["ok"]


@pytest.mark.release
def test_a_backup_that_is_restored_twice_gets_a_standby_and_switches_over(serve, stack1, tmp_path):
    site, config, saved = archived_site(serve, stack1, tmp_path)
    table = Table()

    def keep_both_tables(config, jobs):
        read(config, table, jobs)
        context = load_context(str(config))
        with closing(JavaExample(tmp_path, context.site("primary").kafka, context.namespace)) as java:
            until(lambda: java.jobs() == sorted(jobs), lambda: f"the table of {java.process}")

    keep_both_tables(config, saved + send(site, "lost", 20))
    site, config = restored_site(serve, stack1, tmp_path, "first")
    keep_both_tables(config, saved + send(site, "lost-again", 10))
    site, config = restored_site(serve, stack1, tmp_path, "second", ("primary", "dr"))
    serve(config, site="dr")
    jobs = saved + send(site, "new", 20)
    read(config, table, jobs)
    assert len(table.undone) == 30

    read(config, Table(), jobs, read_at="standby-only")
    command(config, "site", "switchover", "--to", "dr")
    read(config, table, jobs + send(site, "switched", 4), read_at="standby-only")
    assert len(table.undone) == 30
    for name in ("primary", "dr"):
        assert command(config, "verify", "--site", name, "--json").document["ok"]
