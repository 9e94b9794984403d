"""The claims API on real Kafka: concurrent clients, killed placers, a second writer, and jobs that end."""

from __future__ import annotations

import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from finality.kafka.client.read_to_end import read_to_end
from support.command import faults_of
from support.waiting import until
from systems.placer.claim_checker import check_clients, check_topic

ZONE_OF = {f"n{number}": "abc"[number % 3] for number in range(9)}
TABLES = (
    'max_lease = "8s"\nzones = {a = {ratio = 0.5}, b = {cpu = 7}, c = {ratio = 1.5, cpu = 15}}\n'
    + "[placement.clusters.own.nodes]\n"
    + "".join(f'{node} = {{cpu = 4, memory = "16Gi", zone = "{zone}"}}\n' for node, zone in ZONE_OF.items())
)
LIMITS = {node: {"a": 2_000, "b": 4_000, "c": 6_000}[zone] for node, zone in ZONE_OF.items()}
LIMITS |= {"a": 6_000, "b": 7_000, "c": 15_000}
LEASE_S = 8


def client(placed, number, stop):
    """Claim, work and release until told to stop. One claim in ten is abandoned. Returns its spans and statuses."""
    chance = random.Random(number)
    spans = []
    statuses = Counter()
    for turn in count():
        ident = f"c{number}-{turn}"
        cpu = chance.choice((500, 1_000, 2_000, 3_000))
        while not stop.is_set():
            sent = time.time()
            answer = placed.claim(ident, f"{cpu}m", lease_seconds=LEASE_S)
            statuses[answer.status_code] += 1
            if answer.is_success:
                break
            time.sleep(chance.uniform(0.2, 0.6))
        else:
            return spans, statuses
        began = time.time()
        time.sleep(chance.uniform(0.05, 0.8))
        is_abandoned = chance.random() < 0.1
        spans.append((began, min(sent + LEASE_S, time.time() + LEASE_S * is_abandoned), answer.json()["node"], cpu))
        while not is_abandoned and not stop.is_set() and not placed.request("DELETE", f"claims/{ident}").is_success:
            time.sleep(0.3)
    raise AssertionError


def test_32_clients_and_killed_placers_overcommit_nothing_and_leak_nothing(placed):
    placed.configure(TABLES)
    placed.start_site()
    placer = placed.start_placer()
    chance = random.Random(44)
    stop = threading.Event()
    with ThreadPoolExecutor(32) as pool:
        clients = [pool.submit(client, placed, number, stop) for number in range(32)]
        try:
            for _ in range(8):
                time.sleep(chance.uniform(0.3, 3.0))
                placer.process.kill()
                placer = placed.start_placer()
            time.sleep(2)
        finally:
            stop.set()
    spans = [span for one in clients for span in one.result()[0]]
    statuses = sum((one.result()[1] for one in clients), Counter())
    assert statuses.keys() == {200, 409, 503}, "the clients met a full cluster and a dead placer"
    check_clients(spans, LIMITS, ZONE_OF)
    until(lambda: not placed.claims(), "the abandoned claims to expire")
    placed.request("DELETE", "claims/none").raise_for_status()  # Everything before this request is now in the topic.
    values = [record.value for record in read_to_end(placed.kafka(), placed.names.placement, 0)]
    left, seen = check_topic(values, LIMITS, ZONE_OF)
    print(seen, statuses)
    assert left == {}
    assert seen["writers"] >= 9
    assert seen["grants"] >= len(spans) > 50
    assert seen["expired"] > 0
    assert {row["zone"]: value for row, value in placer.metric("finality_placer_zone_used_cores")} == dict.fromkeys(
        "abc", 0
    )
    for check, evidence in ((check_topic, values), (check_clients, spans)):
        with pytest.raises(AssertionError, match="overcommitted"):  # The zones were full, and the checker can tell.
            check(evidence, {place: most * 0.6 if len(place) == 1 else most for place, most in LIMITS.items()}, ZONE_OF)


def test_a_claim_survives_a_second_placer_and_ends_with_its_job(placed):
    placed.configure(TABLES.replace('"8s"', '"10m"'))
    site = placed.start_site()
    first = placed.start_placer()
    job = "default/canonical/own/run/1"
    placed.apply_contract("default")
    asked = {"job": job, "series": "nightly", "lease_seconds": 600, "nodes": ["n1"]}
    assert placed.claim("one", 3, **asked).json()["node"] == "n1"
    assert placed.claim("one", 3, **asked).json()["node"] == "n1", "a renewal needs no more room"
    assert placed.claim("two", 3, nodes=["n1"]).status_code == 409

    second = placed.start_placer("primary", "--listen", "127.0.0.1:0")
    first.logs("placer_replaced")
    refused = placed.claim("three", 1)
    assert refused.status_code == 503
    assert refused.json()["detail"] == "another placer has taken over at this site"
    assert [value for _, value in second.metric("finality_placer_claims")] == [1]
    second.process.kill()
    assert placed.claims() == {"one": "n1"}, "the first placer takes over again"

    site.send(job, "SUCCEEDED")
    until(lambda: not placed.claims(), "the claim to end with its job")
    assert "has already ended" in placed.claim("one", 3, **asked).json()["detail"]

    shown = placed.command("decisions", "show", "--json").document
    assert faults_of("decisions-show", shown) == []
    assert [(row["id"], row["result"]) for row in shown["placements"]] == [("two", "rejected"), ("one", "granted")]
    assert "filtered out n1: it has no room" in placed.command("decisions", "show", "--job", "two").out
    assert faults_of("jobs-explain", placed.command("jobs", "explain", job, "--json").document) == []
    assert "└ granted on n1 in cluster own, " in placed.command("jobs", "explain", job).out
    assert [row["node"] for row in site.get(f"jobs/{job}/explanation")["placements"]] == ["n1"]


def test_one_process_refuses_claims_while_kafka_is_frozen_and_divides_a_pool(placed, stack1):
    pool = 'tenants = {a = "gold", b = "bronze"}\npools.all = {workers = 13, fleets = ["a", "b"]}\n'
    fleets = "".join(f'[fleets.{name}]\ntenants = ["{name}"]\nmin_workers = 10\n' for name in "ab")
    placed.configure(pool + TABLES.replace('"8s"', '"10m"') + fleets)
    site = placed.start_site("placer", "scaler")
    until(lambda: placed.claim("before", 3, nodes=["n1"], lease_seconds=600).is_success, "the first claim")
    until(lambda: [row["workers"] for row in site.get("fleets")] == [9, 4], lambda: f"{site.get('fleets')}")
    (broker,) = stack1.brokers()
    broker.pause()
    try:
        assert placed.claim("during", 1, nodes=["n1"], lease_seconds=600).status_code == 503
    finally:
        broker.resume()
    until(lambda: placed.claim("during", 1, nodes=["n1"], lease_seconds=600).is_success, "the repeated claim")
    assert placed.claims() == {"before": "n1", "during": "n1"}
    assert placed.claim("after", "1m", nodes=["n1"]).status_code == 409
