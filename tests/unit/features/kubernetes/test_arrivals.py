"""A StatefulJob is reported as applied only when its contract is in every partition of the input."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from finality.core.records import COMMAND, KIND, TICK, Record
from finality.features.kubernetes import contract_propagation
from finality.features.kubernetes.controller import Result

SITE = SimpleNamespace(kafka=None, names=SimpleNamespace(topic=str), genesis=SimpleNamespace(partitions=2))


class Input:
    """Two partitions. read: how many records were read. certified: what the certified log answers."""

    def __init__(self):
        self.records = {0: [], 1: []}
        self.read = 0
        self.certified = {}

    def add(self, partition, number=0):
        """Append a command with this number, or a tick."""
        value = json.dumps({"epoch": 1, "number": number, "op": "contract-delete", "tenant": "a", "name": "b"})
        rows = self.records[partition]
        rows.append(Record(partition, len(rows), None, value.encode(), [(KIND, COMMAND if number else TICK)]))

    def ends(self, kafka, topic, partitions):
        return {partition: len(rows) for partition, rows in self.records.items()}

    def rest(self, kafka, topic, partition, offset):
        self.read += len(self.records[partition][offset:])
        return self.records[partition][offset:]


@pytest.fixture
def topic(monkeypatch):
    found = Input()
    monkeypatch.setattr(contract_propagation, "end_offsets", found.ends)
    monkeypatch.setattr(contract_propagation, "read_to_end", found.rest)
    monkeypatch.setattr(contract_propagation, "await_command", lambda site, place, wait: found.certified)
    return found


def applied(number, kind="StatefulJob", reported=None):
    return Result({"kind": kind, "status": {"version": reported}}, "Applied", version="new", place=(1, number))


def after_a_pass(newest, waiting=None):
    waiting = waiting or contract_propagation.Arrivals()
    waiting.mark(SITE)
    waiting.existing((1, newest))
    return waiting


def test_each_contract_waits_for_the_last_partition_and_each_record_is_read_once(topic):
    topic.add(0)
    waiting = after_a_pass(4)
    results = [applied(5), applied(6)]
    topic.add(0, 5)
    topic.add(1)
    assert waiting.in_force(SITE, results) == []
    topic.add(1, 5)
    after_a_pass(6, waiting)
    assert waiting.in_force(SITE, results) == results[:1]
    for partition in (0, 1):
        topic.add(partition, 6)
    assert waiting.in_force(SITE, results) == results
    assert (topic.read, waiting.is_reading) == (5, False)


def test_cron_jobs_and_reported_or_invalid_resources_do_not_wait(topic):
    results = [applied(5, "CronJob"), applied(3, reported="new"), Result({"kind": "StatefulJob"}, "Invalid")]
    assert after_a_pass(4).in_force(SITE, results) == results


def test_a_new_leader_checks_the_certified_log_for_its_predecessors_contract(topic):
    waiting = after_a_pass(5)
    results = [applied(5)]
    topic.certified = {0: {}}
    assert waiting.in_force(SITE, results) == []
    topic.certified = {0: {}, 1: {}}
    assert waiting.in_force(SITE, results) == results
