"""Outcomes, agent reports, annotations and policies steer the choice of a node."""

from __future__ import annotations

import pytest

from finality.core.errors import UsageError
from finality.core.results.node_reports import NodeReport, Pressure
from finality.features.placement.request import stability_of
from support.placement.modelled_cluster import ModelledCluster, policy

PAIR = {"a": {}, "b": {}}
FAST, SLOW = ({"finality.dev/class": name} for name in ("fast", "slow"))


def test_a_node_with_misses_is_avoided_for_that_series_and_gets_one_more_chance_at_a_time():
    own = ModelledCluster(PAIR)
    own.ran("a", 2, missed=True)
    own.ran("b", 6)
    assert own.reasons() == {"a": "the last 2 runs of this series missed their contract there"}
    assert own.reasons(series="other") == own.reasons(tenant="other") == {}
    own.now += 1_800
    assert [own.claim(), own.claim()] == ["a", "b"]
    own.ran("a", missed=True)
    own.ran("b", 9)
    own.now += 1_800
    assert "a" in own.reasons(), "the next chance takes twice as long"
    own.now += 1_800
    assert own.reasons() == {}
    own.ran("a")
    assert own.reasons() == {}


def test_a_nightly_series_does_not_return_to_the_node_the_next_night():
    own = ModelledCluster(PAIR)
    own.ran("a", missed=True)
    own.now += 86_400
    assert own.claim() == "b"


def test_misses_exclude_no_node_if_the_series_fails_everywhere_or_nothing_else_has_room():
    own = ModelledCluster(PAIR)
    own.ran("a", 3, missed=True)
    own.claim(4, nodes=["b"])
    assert own.rank().best().name == "a"
    assert own.rank().remarks == ["Only nodes with recent misses have room."]
    own = ModelledCluster(PAIR | {"c": {}})
    own.ran("a", 3, missed=True)
    own.ran("b", 3, missed=True)
    assert own.reasons() == {}


def test_a_new_series_prefers_nodes_where_other_series_did_not_miss():
    own = ModelledCluster(PAIR)
    for series in "xyz":
        own.ran("a", missed=True, series=series)
    assert own.claim() == "b"


def test_nodes_rank_by_pressure_with_unreported_nodes_in_between():
    own = ModelledCluster({"pressed": {}, "unknown": {}, "calm": {}})
    at = int(own.now * 1_000)
    reports = {n: NodeReport(node=n, at=at, pressure=Pressure(cpu=p)) for n, p in (("pressed", 0.8), ("calm", 0.01))}
    own.engine.set_reports(reports, own.now)
    scores = own.rank().explained("granted", None).scores
    assert [(row.node, row.health) for row in scores] == [("calm", 0.99), ("unknown", None), ("pressed", 0.2)]


@pytest.mark.parametrize("prefix", ["finality.dev/", "scheduler.k8s.io/"])
def test_annotations_admit_only_nodes_that_are_known_to_be_stable(prefix):
    good = {"stable_seconds": 5, "mean_stable_seconds": 6 * 3_600, "cpu_drift": 0.15, "at": int(1.8e12)}
    changes = {
        "good": {},
        "brief": {"mean_stable_seconds": 6 * 3_600 - 1},
        "drifting": {"cpu_drift": 0.16},
        "new": {"cpu_drift": None},
        "disturbed": {"stable_seconds": 0},
        "stale": {"at": int(1.8e12) - 200_000},
    }
    own = ModelledCluster({name: {} for name in (*changes, "silent")})
    own.engine.set_reports({name: NodeReport(node=name, **good | row) for name, row in changes.items()}, own.now)
    limits = {f"{prefix}min-remaining-lifetime-hours": "6", f"{prefix}exclude-node-if-cpu-drift-above": "0.15"}
    ranking = own.rank(stability=stability_of(limits | {f"{prefix}require-stable-resources": "true"}))
    assert [node.name for node in ranking.nodes] == ["good"]
    assert ranking.filtered["its stability is unknown, because it has no recent agent report"] == ["stale", "silent"]
    ignored = own.rank(stability=stability_of(limits))
    assert ignored.filtered == {}
    assert "ignored" in ignored.remarks[0]


@pytest.mark.parametrize("text", ["six", "nan", "-1", ""])
def test_an_invalid_annotation_is_an_error(text):
    with pytest.raises(UsageError, match="min-remaining-lifetime-hours is"):
        stability_of({"finality.dev/min-remaining-lifetime-hours": text})


def test_the_delay_limit_uses_declared_values_until_a_class_has_measurements():
    nodes = {"f": FAST | {"finality.dev/delay-ms": "30"}, "s": SLOW | {"finality.dev/delay-ms": "80"}, "u": {}}
    own = ModelledCluster(nodes, policy(scope=["namespace:t"], max_end_to_end_delay_ms=42))
    assert own.reasons(namespace="t") == {
        "s": "policy p: class slow has a delay of 80 ms, above 42 ms",
        "u": "policy p: class default has an unknown delay",
    }
    assert own.reasons(namespace="other") == own.reasons(tenant="other", namespace="t") == {}
    own.ran("f", 3, latency_ms=50)
    own.ran("s", 3, latency_ms=42)
    assert own.reasons(namespace="t").keys() == {"f", "u"}


def test_a_series_that_was_slow_everywhere_is_not_blocked_for_ever():
    own = ModelledCluster({"f": FAST}, policy(max_end_to_end_delay_ms=42))
    assert "No class of node is known" in own.rank().remarks[0]
    own.ran("f", 3, latency_ms=50)
    assert own.claim() is None
    own.now += 1_801
    assert own.claim() == "f"


@pytest.mark.parametrize(("value", "excluded"), [(0.9424, set()), (0.9423, {"s"})])
def test_the_precision_drop_is_relative_to_the_best_class(value, excluded):
    own = ModelledCluster({"f": FAST, "s": SLOW}, policy(allowed_precision_drop_percent=0.8, precision_metric="f1"))
    own.ran("f", 3, metrics={"f1": 0.95})
    own.ran("s", 3, metrics={"f1": value})
    assert own.reasons().keys() == excluded


def test_a_preferred_label_wins_until_its_nodes_are_full():
    action = {"type": "topology_aware_placement", "param": "nvlink-aware"}
    own = ModelledCluster({"a": {"nvlink-aware": "false"}, "b": {"nvlink-aware": "true"}}, policy(actions=[action]))
    assert [own.claim(2) for _ in range(3)] == ["b", "b", "a"]


def test_preemptible_nodes_are_used_only_after_the_timeout_and_only_as_a_fallback():
    action = {"type": "preemptible_fallback", "timeout_sec": 3}
    own = ModelledCluster({"spot": {"eks.amazonaws.com/capacityType": "SPOT"}, "a": {}}, policy(actions=[action]))
    assert own.claim(4, since=own.now - 10) == "a"
    assert own.claim(id="waits") is None
    own.now += 2.9
    assert own.claim(id="waits") is None
    own.now += 0.2
    assert own.claim(id="waits") == "spot"


def test_a_claim_stays_in_its_cluster_until_its_objective_is_at_risk_there():
    own = ModelledCluster({"e1": {"cluster": "east"}, "e2": {"cluster": "east"}, "w": {"cluster": "west"}})
    own.ran("e1", 8)
    own.ran("e1", missed=True)
    assert own.rank(clusters=("west", "east")).best().cluster == "east"
    own.ran("e2", missed=True)
    moved = own.rank(clusters=("east", "west"))
    assert moved.best().cluster == "west"
    assert moved.remarks == ["The objective is at risk in cluster east, where 2 of the last 10 runs missed."]
    own.engine.objectives = {("t", "lenient"): 0.7}
    assert own.rank(clusters=("east", "west"), contract="lenient").best().cluster == "east"
