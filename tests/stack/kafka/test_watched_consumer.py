"""The consumer at two real sites: what the loss of the standby costs, its status, and the offsets that it commits."""

from __future__ import annotations

import signal
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from confluent_kafka import Consumer

from finality.consumer import OutcomeConsumer, group_commits
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.group_offsets import GroupOffsets
from manual.pages import fenced
from support.cases.consumer_examples import PAGE, JavaExample, PythonExample
from support.cases.table_consumer import TableConsumer
from support.cases.written_outcomes import WrittenOutcomes
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until


class TwoSites:
    """An outcomes topic with two partitions at each site. Aborted records give dr other offsets."""

    def __init__(self, stack, kafka):
        self.namespace = fresh_name()
        self.clusters = {"primary": kafka, "dr": KafkaCase(KafkaSettings.of({"bootstrap.servers": stack.dr.bootstrap}))}
        self.settings = {name: dict(case.settings.options) for name, case in self.clusters.items()}
        self.primary = WrittenOutcomes(kafka, self.namespace, 2)
        self.dr = WrittenOutcomes(self.clusters["dr"], self.namespace, 2, is_standby=True)
        self.dr.write(range(1, 4), is_aborted=True)
        self.write(range(1, 6))

    def write(self, indexes):
        self.dr.write(indexes)
        self.primary.write(indexes)

    def group_lag(self, site):
        """What a lag monitor shows for each partition of the group that has the namespace's name."""
        settings = self.clusters[site].settings
        with closing(GroupOffsets(settings, self.namespace)) as offsets:
            commits = offsets.read([self.primary.name], (0, 1))
        ends = end_offsets(settings, self.primary.name)
        return [ends[partition] - commit.offset for (_, partition), commit in sorted(commits.items())]


@pytest.fixture
def sites(stack1, kafka):
    return TwoSites(stack1, kafka)


def sites_and_lags(consumer):
    return [(one.site, one.lag) for one in consumer.status().values()]


@pytest.mark.parametrize("fault", ["frozen", pytest.param("behind", marks=pytest.mark.release)])
def test_a_lost_standby_costs_at_most_15_seconds_and_the_wait_is_logged(sites, stack1, caplog, fault):
    (broker,) = stack1.brokers("dr")
    with closing(TableConsumer(sites.settings, namespace=sites.namespace)) as consumer:
        until(lambda: sites_and_lags(consumer) == [("dr", 0)] * 2, lambda: f"no lag: {consumer.status()}")
        try:
            if fault == "frozen":
                broker.pause()
            sites.primary.write([6])
            written_at_s = time.time()
            until(lambda: len(consumer.table.rows) == 12, "the new outcomes")
        finally:
            broker.resume()
        assert 8 < consumer.table.rows[-1].applied_at_s - written_at_s < 15
        assert consumer.table.rows[-1].was_withdrawable
        assert caplog.messages[0].startswith("waiting for a standby to publish the latest entries, because")
        assert consumer.status()[0].warning.startswith("reading at the active site primary")
        assert sites_and_lags(consumer) == [("primary", 0)] * 2
        sites.dr.write([6])
        until(lambda: sites_and_lags(consumer) == [("dr", 0)] * 2, lambda: f"the return: {consumer.status()}")
        assert len(consumer.table.rows) == 12


def test_the_status_and_the_group_show_a_consumer_that_waits_or_has_stopped_polling(sites, monkeypatch):
    monkeypatch.setattr(group_commits, "_INTERVAL_S", 0.2)
    options = {"namespace": sites.namespace, "group": sites.namespace, "read_at": "standby-only"}
    with OutcomeConsumer(sites.settings, **options) as consumer:

        def group_lags():
            return [sites.group_lag("primary"), sites.group_lag("dr")]

        def poll():
            consumer.poll(0.1)

        until(lambda: group_lags() == [[0, 0], [0, 0]], lambda: f"no lag: {group_lags()}", poll)
        idle_since_ns = time.time_ns()
        until(lambda: consumer.status()[0].last_progress_ns > idle_since_ns, "the progress of an idle consumer", poll)

        sites.primary.write(range(6, 9))
        until(lambda: consumer.status()[0].warning.startswith("waiting for a standby"), "the warning", poll)
        assert sites_and_lags(consumer) == [("dr", 3)] * 2
        assert time.time_ns() - consumer.status()[0].last_progress_ns > 2 * 10**9
        assert group_lags() == [[4, 4], [0, 0]]  # The transaction's marker takes an offset too.

        sites.dr.write(range(6, 9))
        first = until(lambda: consumer.poll(0.1), "a batch")[0]
        sites.write([9])
        until(lambda: consumer.status()[first.partition].lag >= 1, "the lag, without a poll")
        assert group_lags() == [[6, 6], [6, 6]], "a batch counts only when its caller has come back"
        until(lambda: group_lags() == [[0, 0], [0, 0]], lambda: f"no lag: {group_lags()}", poll)
    assert consumer.status() == {}


def test_a_group_of_another_program_is_reported_and_left_alone(sites, monkeypatch, caplog):
    monkeypatch.setattr(group_commits, "_INTERVAL_S", 0.2)
    with closing(Consumer(sites.settings["dr"] | {"group.id": sites.namespace, "enable.auto.commit": False})) as member:
        member.subscribe([sites.dr.name])
        until(member.assignment, "the member's partitions", lambda: member.poll(0.1))
        with closing(TableConsumer(sites.settings, namespace=sites.namespace, group=sites.namespace)) as consumer:
            until(lambda: "at dr are not up to date: the group has members" in caplog.text, "the warning")
            until(lambda: len(consumer.table.rows) == 10, "the outcomes")
    assert sites.group_lag("dr") == []


def test_a_second_process_of_the_example_applies_no_batch_again(sites, tmp_path):
    with (
        closing(PythonExample(tmp_path, sites.settings, sites.namespace, "first")) as first,
        closing(PythonExample(tmp_path, sites.settings, sites.namespace, "second")) as second,
    ):
        indexes = iter(range(6, 10_000))

        def refused():
            return [one for one in (first, second) if one.process.code is not None]

        (stopped,) = until(refused, "the end of one process", lambda: sites.write([next(indexes)]))
        assert "another process has moved partition" in stopped.process.output
        running = first if stopped is second else second
        if running.process.code is not None:  # Each can lose the race in another partition.
            running.crash()
        last = next(indexes)
        sites.write([last])
        wanted = sorted(f"t/s/i/run/{partition}-{index}" for partition in (0, 1) for index in range(1, last + 1))
        until(lambda: running.jobs() == wanted, "each outcome once")


def test_the_health_check_of_the_manual(sites):
    example = {}
    exec(fenced(PAGE, "python")[1], example)
    with OutcomeConsumer(sites.settings, namespace=sites.namespace) as consumer:
        assert not example["is_healthy"](consumer)
        until(lambda: example["is_healthy"](consumer), "a healthy consumer", lambda: consumer.poll(0.1))
        example["time"] = SimpleNamespace(time_ns=lambda: time.time_ns() + 61 * 10**9)
        assert not example["is_healthy"](consumer)


@pytest.mark.release
def test_the_java_example_stops_for_a_second_process_and_for_another_history(sites, kafka, tmp_path):
    def jobs_up_to(last):
        return sorted(f"t/s/i/run/{partition}-{index}" for partition in (0, 1) for index in range(1, last + 1))

    with closing(JavaExample(tmp_path, sites.settings["dr"], sites.namespace)) as java:
        until(lambda: java.jobs() == jobs_up_to(5), lambda: f"the outcomes of {java.process}")
        java.process.signal(signal.SIGSTOP)
        sites.write(range(6, 9))
        with closing(JavaExample(tmp_path, sites.settings["primary"], sites.namespace, "second")) as second:
            until(lambda: second.jobs() == jobs_up_to(8), lambda: f"the outcomes of {second.process}")
        java.process.signal(signal.SIGCONT)
        until(lambda: java.process.code == 1, lambda: f"the end of {java.process}")
        assert "another process has moved partition" in java.process.output

    other = WrittenOutcomes(kafka, fresh_name(), 2)
    other.write(range(1, 20), history=b"another")
    with closing(JavaExample(tmp_path, other.sites["primary"], other.namespace)) as java:
        until(lambda: java.process.code == 1, lambda: f"the end of {java.process}")
        assert "has none of the stored entries, which end at index 8" in java.process.output
