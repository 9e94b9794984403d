"""Every kind of consumer lives through a failover with lag, a failback and a switchover."""

from __future__ import annotations

import signal
from collections import Counter
from contextlib import ExitStack, closing

import pytest

from finality.kafka.client.connection import KafkaSettings
from finality.kafka.group_offsets import GroupOffsets
from finality.settings import load_context
from serve.served import write_config
from support.cases.consumer_examples import JavaExample, PythonExample
from support.cases.group_consumers import ConnectSink, ConsoleGroup, LibraryGroup
from support.cases.table_consumer import Table, TableConsumer
from support.command import finality
from support.runbooks import Load
from support.waiting import until

TIMEOUT_S = 120


def await_jobs(readers, jobs):
    """Wait until each function in `readers` returns at least these jobs."""

    def missing():
        return {name: len(lacks) for name, read in readers.items() if (lacks := set(jobs) - set(read()))}

    until(lambda: not missing(), lambda: f"the missing outcomes {missing()}", timeout_s=TIMEOUT_S)


@pytest.mark.parametrize(
    "group_types",
    [[LibraryGroup], pytest.param([ConsoleGroup, ConnectSink], marks=pytest.mark.release)],
    ids=["library", "java"],
)
def test_consumers_stay_exact_through_a_failover_with_lag(serve, stack1, tmp_path, group_types):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    context = load_context(str(config))
    namespace = context.namespace
    groups = [kind(tmp_path, namespace) for kind in group_types]
    config.write_text(f"{config.read_text()}[outputs]\nsync_groups = {[group.name for group in groups]}\n")
    sites = {name: dict(site.kafka) for name, site in context.sites.items()}
    (broker,) = stack1.brokers("primary")

    def command(*words):
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == 0, done

    def have_offsets(site, *topics):
        names = [f"{namespace}.{topic}" for topic in topics]
        readers = [GroupOffsets(KafkaSettings.of(sites[site]), group.name) for group in groups]
        counts = {len(reader.read(names, (0, 1))) for reader in readers}
        for reader in readers:
            reader.discard()
        return counts == {2 * len(names)}

    def start_groups(site):
        for group in groups:
            group.start(sites[site]["bootstrap.servers"])

    def stop_groups():
        for group in groups:
            group.stop()

    def more_jobs():
        load.await_more()
        return list(load.sent)

    command("setup", "apply", "--partitions", "2")
    primary = serve(config, "--only", "ingest,reconciler,projector,copier")
    serve(config, "--only", "ingest,reconciler,projector", site="dr")
    copier = serve(config, "--only", "copier", site="dr")
    with ExitStack() as running:
        load = Load(sites, f"{namespace}.raw.canonical")
        running.callback(load.stop)
        running.callback(stop_groups)
        running.callback(broker.resume)

        def consumer(table=None, **options):
            return running.enter_context(closing(TableConsumer(sites, table, namespace=namespace, **options)))

        cannot_undo = consumer(read_at="standby-only")
        at_active = consumer(read_at="active")
        stopped = consumer(read_at="active")
        example = running.enter_context(closing(PythonExample(tmp_path, sites, namespace)))
        start_groups("primary")
        at_standby = {"standby-only": cannot_undo.jobs, "example": example.jobs}
        java = []
        if ConsoleGroup in group_types:
            java.append(running.enter_context(closing(JavaExample(tmp_path, sites["dr"], namespace))))
            at_standby["java"] = java[0].jobs
        following = {"active": at_active.jobs} | {group.name: group.jobs for group in groups}
        await_jobs(at_standby | following, more_jobs())
        until(lambda: have_offsets("dr", "outcomes"), "the groups' offsets at dr", timeout_s=TIMEOUT_S)
        await_jobs(at_standby, more_jobs())

        copier.process.kill()
        replicated = more_jobs()
        withdrawn = sorted(set(more_jobs()) - set(replicated))
        await_jobs(following | {"stopped": stopped.jobs}, withdrawn)
        stopped.close()
        stop_groups()
        primary.process.signal(signal.SIGSTOP)
        broker.pause()
        command("site", "failover", "--to", "dr", "--accept-fork")
        load.site = "dr"
        serve(config, "--only", "copier", site="dr")
        start_groups("dr")
        for program in (example, *java):
            program.crash()
        before = more_jobs()
        await_jobs(following | {"example": example.jobs}, set(more_jobs()) - set(before))
        assert set(withdrawn) <= {row.outcome.job for row in at_active.table.undone}
        assert not set(cannot_undo.table.jobs()) - set(replicated), "it waits while there is no standby"

        broker.resume()
        primary.process.signal(signal.SIGCONT)
        command("site", "failback", "--prepare", "--wait", "120")
        assert have_offsets("primary", "outcomes", "outcomes.g2"), "the command waits until the groups can move"
        for program in java:
            program.move(sites["primary"])
        await_jobs(at_standby | following, more_jobs())
        command("site", "failback", "--to", "primary", "--wait", "120")
        load.site = "primary"
        stop_groups()
        start_groups("primary")
        example.crash()
        for program in java:
            program.move(sites["dr"])
        await_jobs(at_standby | following, more_jobs())
        command("site", "switchover", "--to", "dr")
        load.await_more()
        load.stop()
        resumed = consumer(Table(stopped.table.rows, stopped.table.positions))
        await_jobs(at_standby | following | {"resumed": resumed.jobs}, load.sent)

        assert example.jobs() == cannot_undo.table.jobs()
        for program in java:
            assert program.jobs() == example.jobs()
        assert max(Counter(example.jobs()).values()) == 1
        assert cannot_undo.table.undo_count == 0
        assert not any(row.was_withdrawable for row in cannot_undo.table.rows)
        assert set(withdrawn) <= {row.outcome.job for row in resumed.table.undone}
        for table in (cannot_undo.table, at_active.table, resumed.table):
            assert table.jobs() == example.jobs()
            latest = {row.outcome.job: row.outcome.outcome for row in table.rows}
            assert latest.items() >= load.sent.items()
        values = {}
        for row in (*at_active.table.undone, *at_active.table.rows, *cannot_undo.table.rows):
            assert values.setdefault(row.outcome.id, row.outcome.value) == row.outcome.value, "an ID names one entry"
        for group in groups:
            assert Counter(group.jobs())[next(iter(load.sent))] == 1, "the group never started from the beginning"
