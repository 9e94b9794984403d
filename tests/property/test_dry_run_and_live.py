"""A dry run and a live site give the same outcomes, whatever happens to events, the validator and the site."""

from __future__ import annotations

import json
import random

import pytest

from finality.core.records import EVENT
from support.across_runs.dependent_runs import MINUTE, SECOND, SPECS, contract, dry_run, history, verdicts
from support.across_runs.indexed_site import IndexedSite

START = 480_000 * 60 * MINUTE


def fail_over(site, file, contracts, rng):
    """The other site lacks the newest input. Events are sent again; ticks and evidence are lost."""
    kept = max(2, len(site.log) - rng.randrange(40))
    other = IndexedSite(file, contracts)
    for record in site.log[:kept]:
        other.fold(*record)
    other.failover_time = site.time
    other.start_validator()
    for _, kind, value in site.log[kept:]:
        if kind == EVENT:
            other.event(json.loads(value))
    site.close()
    return other


def live(contracts, events, folder, rng):
    site = IndexedSite(folder / "0.sqlite", contracts)
    site.tick(START)
    site.start_validator()
    delays = (0, 0, 0, 0, 20 * SECOND, 20 * MINUTE, 200 * MINUTE)
    arrivals = sorted((int(event["at"]) + rng.choice(delays), number) for number, event in enumerate(events))
    failover = rng.randrange(len(events))
    for count, (arrival, number) in enumerate(arrivals):
        site.tick(arrival)
        site.event(events[number])
        site.validate(rng.randrange(4))
        if count == failover:
            site = fail_over(site, folder / "1.sqlite", contracts, rng)
        elif rng.random() < 0.05:
            site.kill_validator()
        elif site.sender is None and rng.random() < 0.3:
            site.start_validator()
    if site.sender is None:
        site.start_validator()
    site.run_until(site.time + 40 * MINUTE, 2 * MINUTE)
    site.close()
    return site.latest_entries


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(3, 20))])
def test_dry_run_and_live_site_agree_through_delays_kills_and_failover(seed, tmp_path):
    rng = random.Random(seed)
    contracts = [contract(name, spec, settle=rng.choice(("none", "30s"))) for name, spec in SPECS.items()]
    events = history(seed, START, 8)
    expected = {job: verdicts(entry) for job, entry in dry_run(contracts, events, tmp_path).said.items()}
    assert {job: verdicts(entry) for job, entry in live(contracts, events, tmp_path, rng).items()} == expected
    assert all(outcome for outcome, _, _ in expected.values())


def test_the_histories_meet_and_miss_every_term(tmp_path):
    contracts = [contract(name, spec) for name, spec in SPECS.items()]
    seen = set()
    for seed in range(6):
        for entry in dry_run(contracts, history(seed, START, 8), tmp_path).said.values():
            seen |= {(item, row["verdict"]) for item, row in entry.get("evidence", {}).get("items", {}).items()}
    items = ("relative.runTime", "relative.metrics.rows", "after.import", "after.report", "followedBy.cloud")
    assert seen >= {(item, verdict) for item in items for verdict in ("MET", "UNMET")}
    assert ("relative.runTime", "NO_HISTORY") in seen
