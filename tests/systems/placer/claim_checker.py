"""Checks commitments from outside. It shares no code with the placer, and reads only JSON and the clients' notes."""

from __future__ import annotations

import json
from collections import Counter


def excess(held, limits, zone_of):
    """held: pairs of a node and millicores. limits: the most millicores, by node and by zone."""
    sums = Counter()
    for node, cpu in held:
        sums[node] += cpu
        sums[zone_of[node]] += cpu
    return {place: total for place, total in sums.items() if total > limits[place]}


def check_topic(values, limits, zone_of):
    """Fail if any prefix of the topic overcommits. Returns the claims that are left, and counts of what happened."""
    held = {}
    seen = Counter()
    writer = None
    expected = 0
    for offset, record in enumerate(map(json.loads, values)):
        if record["number"] == 0:
            writer = record["writer"]
            expected = 0
            seen["writers"] += 1
        if (record["writer"], record["number"]) != (writer, expected):
            continue
        expected += 1
        if claim := record.get("claim"):
            key = f"{claim['tenant']}/{claim['id']}"
            assert held.get(key, (claim["node"],))[0] == claim["node"], f"{key} moved at offset {offset}"
            seen["grants"] += key not in held
            held[key] = (claim["node"], claim["cpu"])
            assert not (over := excess(held.values(), limits, zone_of)), f"overcommitted at offset {offset}: {over}"
        elif "release" in record:
            del held[record["release"]]
            seen[record["cause"]] += 1
    return held, seen


def check_clients(spans, limits, zone_of):
    """Fail if what the clients believed they held at one time overcommits. spans: (from, until, node, millicores)."""
    for moment, *_ in spans:
        held = [(node, cpu) for begin, end, node, cpu in spans if begin <= moment < end]
        assert not (over := excess(held, limits, zone_of)), f"overcommitted at {moment}: {over}"
