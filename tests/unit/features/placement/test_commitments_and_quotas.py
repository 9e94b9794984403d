"""Nodes and zones are never overcommitted, and tenants and fleets share capacity by SLA class."""

from __future__ import annotations

from collections import Counter
from random import Random

import msgspec
import pytest

from finality.features.placement.capacity_ledger import Claim
from finality.features.placement.nodes import Use
from finality.features.placement.quotas import Quotas
from finality.features.scaling.decide_fleet_size import Governor, Limits
from finality.features.scaling.pools import Pools
from finality.options import FleetOptions
from finality.settings.placement_table import PlacementOptions
from support.placement.modelled_cluster import ModelledCluster

CLASSES = {"g": "gold", "s": "silver", "b": "bronze"}
EIGHT = {f"n{number}": {} for number in range(8)}  # 32 cores, so the quotas are 15, 10 and 7


def test_a_claim_must_fit_the_ratio_of_its_node_and_the_quota_of_its_zone():
    zones = {"half": {"ratio": 0.5}, "c/small": {"cpu": 5, "memory": "20Gi"}}
    own = ModelledCluster({"h": {"zone": "half"}, "x": {"zone": "small"}, "y": {"zone": "small"}}, zones=zones)
    assert [own.claim(cpu, nodes=["h"]) for cpu in (2.001, 1.5, 0.501, 0.5)] == [None, "h", None, "h"]
    assert own.claim(3, memory=16 << 30) == "x"
    assert own.reasons(2.001)["y"] == own.reasons(memory=5 << 30)["y"] == "the quota of zone small is used up"
    assert own.claim(2, memory=4 << 30) == "y"


def test_a_pod_between_filter_and_bind_reserves_its_capacity():
    own = ModelledCluster({"a": {}, "b": {}}, zones={"z": {"cpu": 5}})
    first = own.rank(3)
    own.engine.hold(first)
    assert own.claim(3) is None
    assert own.claim(1) is not None
    assert [own.engine.lacks_room(first.request, node, own.now) for node in first.nodes] == ["", ""]
    own.now += 31
    assert own.claim(3) is not None
    assert own.engine.lacks_room(first.request, first.nodes[0], own.now)


def test_the_sums_follow_any_order_of_claims_pods_and_nodes():
    own = ModelledCluster({"a": {}, "b": {"zone": "y"}})
    chance = Random(1)
    book = own.engine.book
    claims = {}
    pods = {}
    nodes = list(book.every_node())
    for _ in range(3_000):
        use = Claim("t", chance.choice("123"), "c", chance.choice("ab"), chance.randrange(1, 9), 1)
        uid = chance.choice("uvw")
        node = chance.choice(nodes)
        step = chance.randrange(6)
        if step == 0:
            book.put(claims.__setitem__(use.key, use) or use)
        elif step == 1:
            assert book.drop(use.key) == claims.pop(use.key, None)
        elif step < 4:
            pods[uid] = use if step == 2 else None
            book.set_pod("c", uid, pods[uid])
        elif step == 4:
            book.remove_node("c", node.name)
        else:
            book.set_node(msgspec.structs.replace(node, zone=chance.choice("yz")))
        counted = list(filter(None, pods.values()))
        counted += [row for row in claims.values() if (row.key, row.node) not in {(p.key, p.node) for p in counted}]
        zones = Counter()
        for one in book.every_node():
            assert one.use.cpu == sum(row.cpu for row in counted if row.node == one.name)
            zones["c", one.zone] += one.use.cpu
        assert Counter({zone: total.cpu for zone, total in book.zones.items()}) == zones
        assert book.tenants.get("t", Use()).cpu == sum(row.cpu for row in counted)


def test_weights_follow_the_class_and_the_risk():
    quotas = Quotas(CLASSES)
    quotas.met = {"g": 0.99, "s": 0.6}
    assert [quotas.weight(name) for name in CLASSES] == pytest.approx([1.5 * 1.05, 1.0 * 1.2, 0.7 * 1.05])


@pytest.mark.parametrize(
    ("uses", "met", "fragmentation", "cause"),
    [
        ((91, 91, 91), (0.9, 0.8, 0.7), 0, "sustained load"),
        ((91, 90, 91), (0.9, 0.8, 0.7), 0, ""),
        ((91, 91), (0.9, 0.7), 0, ""),
        ((91, 91, 91), (0.7, 0.7, 0.7), 0.25, ""),
        ((0,), (0.7,), 0.26, "fragmentation"),
    ],
)
def test_quotas_move_on_sustained_load_or_fragmentation(uses, met, fragmentation, cause):
    quotas = Quotas({"x": "silver", "y": "silver"})
    moves = [quotas.sample(200, {"x": use}, {"x": share}, fragmentation) for use, share in zip(uses, met, strict=True)]
    assert [(move.giver, move.taker, move.cause) for move in moves[-1]] == [("y", "x", cause)] * bool(cause)
    assert not any(moves[:-1])


@pytest.mark.parametrize(("giver", "taker", "cap"), [("g", "s", 0.15), ("s", "b", 0.08)])
def test_one_rebalancing_stays_within_its_cap(giver, taker, cap):
    quotas = Quotas({name: CLASSES[name] for name in (giver, taker)})
    quotas.shares = {giver: 0.9, taker: 0.1}
    quotas.sample(100, {}, {taker: 0.0}, 0.5)
    assert quotas.shares == pytest.approx({giver: 0.9 * (1 - cap), taker: 0.1 + 0.9 * cap})
    for _ in range(20):
        quotas.sample(100, {}, {taker: 0.0}, 0.5)
    assert quotas.shares == pytest.approx(quotas.targets())


def test_fragmentation_is_the_free_cpu_in_which_a_typical_request_does_not_fit():
    own = ModelledCluster({"a": {}, "b": {}, "c": {}}, tenants=CLASSES)
    assert {own.claim(3, tenant="g"), own.claim(3, tenant="s")} == {"a", "b"}
    own.engine.sharing.sample({"b": 0.0}, own.now)
    assert own.engine.sharing.fragmentation == pytest.approx(2 / 6)
    assert {(row.taker, row.cause) for row in own.engine.sharing.rebalancings} == {("b", "fragmentation")}


def test_idle_quota_is_lent_and_returns_to_a_tenant_that_waits():
    own = ModelledCluster(EIGHT, tenants=CLASSES)
    assert all(own.claim(tenant="b", id=f"{number}") for number in range(32))
    assert own.claim(2, tenant="g", id="waits") is None
    for number in (0, 8):
        own.engine.book.drop(f"b/{number}")
        assert set(own.reasons(tenant="b").values()) == {
            "the tenant's quota is used up, and other tenants are waiting for their own"
        }
    assert own.claim(2, tenant="g", id="waits") == "n0"
    own.engine.book.drop("b/1")
    assert own.claim(tenant="b") == "n1"


def test_under_constant_pressure_every_tenant_reaches_its_quota_even_an_unlisted_one():
    own = ModelledCluster(EIGHT, tenants={"g": "gold", "s": "silver"})
    running = []
    for turn in range(120):
        own.now += 1
        for key in running[:1]:
            own.engine.book.drop(running.pop(0) or key)
        for tenant in "gsb":
            for number in range(40):
                if not own.claim(tenant=tenant, id=(ident := f"{turn}-{number}")):
                    break
                running.append(f"{tenant}/{ident}")
    used = [own.engine.sharing.used(tenant) / 1_000 for tenant in "gsb"]
    assert used == pytest.approx([15, 10, 7], abs=1)


def test_small_jobs_do_not_starve_a_large_one():
    own = ModelledCluster({"a": {}, "b": {}})
    running = []
    granted = None
    for turn in range(40):
        own.now += 5
        if running:
            own.engine.book.drop(running.pop(0))
        for number in range(8):
            running += [f"t/{turn}-{number}"] if own.claim(id=f"{turn}-{number}") else []
            own.engine.withdraw(f"t/{turn}-{number}")
        granted = granted or (own.claim(4, tenant="large", id="one") and turn)
    assert 12 <= granted <= 22


def test_fleets_in_a_pool_get_their_quotas_and_lend_what_they_do_not_need():
    options = {"tenants": CLASSES, "pools": {"all": {"workers": 32, "fleets": ["g", "s", "b"]}}}
    fleets = {name: FleetOptions(tenants=(name,)) for name in (*CLASSES, "alone")}
    governors = {name: Governor(Limits(max_workers=50), 50) for name in fleets}
    pools = Pools(msgspec.convert(options, PlacementOptions), fleets, governors)
    assert pools.sizes == {"g": 15, "s": 10, "b": 7, "alone": 50}
    governors["g"].size = 1
    decisions = pools.apply(0.0, dict.fromkeys(fleets))
    assert pools.sizes == {"g": 1, "s": 18, "b": 13, "alone": 50}
    assert decisions["s"].before == 10
    assert decisions["s"].after == 18
    assert decisions["alone"] is None
    assert decisions["s"].rules[0].why == "it needs 50 and gets 18 of pool all, where its quota is 10.0"
