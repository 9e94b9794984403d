"""The filter of jobs with an outcome: no false "not in it", few false "perhaps", and read by its description alone."""

from __future__ import annotations

from hashlib import sha256

from finality.api.stream.outcome_bloom_filter import HASHES, Layer, OutcomeFilter, _places

KEYS = [f"acme/canonical/prod/nightly/{number}" for number in range(20_000)]


def may_hold(outcomes: OutcomeFilter, tenant: str, key: str) -> bool:
    """As the filter itself looks before it adds a key."""
    places = _places(key)
    return any(layer.holds(places) for owner, _, layer in outcomes.layers() if owner == tenant)


def by_the_description(key: str, layers: list[Layer]) -> bool:
    """As `schemas/validator.proto` tells others to look."""
    digest = sha256(key.encode()).digest()
    a = int.from_bytes(digest[:8], "big")
    b = int.from_bytes(digest[8:16], "big")
    return any(
        all(
            layer.content[bit // 8] & 1 << bit % 8
            for bit in ((a + i * b) % 2**64 % (len(layer.content) * 8) for i in range(HASHES))
        )
        for layer in layers
    )


def test_layered_filter_has_no_false_negatives_and_few_false_positives() -> None:
    outcomes = OutcomeFilter()
    for key in KEYS[:15_000]:
        outcomes.add("acme", key)
    assert all(may_hold(outcomes, "acme", key) for key in KEYS[:15_000])
    wrong = sum(may_hold(outcomes, "acme", key) for key in KEYS[15_000:])
    assert wrong < 30, "of 5,000"
    assert not may_hold(outcomes, "umbra", KEYS[0]), "another tenant's jobs are in another filter"
    layers = [layer for tenant, _, layer in outcomes.layers() if tenant == "acme"]
    assert [number for _, number, _ in outcomes.layers()] == [0, 1, 2]
    assert [by_the_description(key, layers) for key in KEYS] == [may_hold(outcomes, "acme", key) for key in KEYS]


def test_adding_a_job_again_uses_no_capacity() -> None:
    outcomes = OutcomeFilter()
    for _ in range(3):
        for key in KEYS[:100]:
            outcomes.add("acme", key)
    ((_, _, layer),) = outcomes.layers()
    assert layer.jobs == 100


def test_the_filter_stops_growing_once_jobs_leave_the_retention() -> None:
    now = 0
    outcomes = OutcomeFilter(retention_s=2_000, clock=lambda: now)
    for now in range(60_000):
        outcomes.add("acme", f"job-{now}")
    assert sum(layer.jobs for _, _, layer in outcomes.layers()) < 45_000
    assert all(may_hold(outcomes, "acme", f"job-{number}") for number in range(58_000, 60_000))
