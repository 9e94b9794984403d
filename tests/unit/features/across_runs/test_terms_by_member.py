"""A run of another instance or for another period does not stand in for the right one."""

from __future__ import annotations

import json

import pytest

from finality.core.records import EVENT
from support.across_runs.dependent_runs import MINUTE, dry_run
from support.across_runs.watched_site import DAY, MIDNIGHT

AFTER = {"after": [{"series": "load", "within": "26h"}]}


def verdict(site, said, folder):
    """The live outcome, which a dry run must give too."""
    events = [json.loads(value) for _, kind, value in site.log if kind == EVENT]
    assert dry_run(site.contracts(), events, folder).said[said.job]["outcome"] == said.outcome
    return said.outcome


@pytest.mark.parametrize(("instance", "outcome"), [("prod", "VIOLATED"), ("staging", "SATISFIED"), ("bi", "SATISFIED")])
def test_after_prefers_the_own_instance(watched, tmp_path, instance, outcome):
    site = watched(report=AFTER)
    site.run("load", "FAILED")
    site.run("load", instance="staging")
    assert verdict(site, site.run("report", instance=instance), tmp_path) == outcome


def test_after_follows_an_upstream_series_that_has_moved(watched):
    site = watched(report=AFTER)
    outcomes = []
    site.run("load", "FAILED")
    for _ in range(7):
        site.wait(DAY)
        site.run("load", instance="new")
        outcomes.append(site.run("report").outcome)
    assert outcomes == ["VIOLATED"] * 6 + ["SATISFIED"]


@pytest.mark.parametrize("term", [{"within": "26h"}, {"period": "day"}])
@pytest.mark.parametrize(("days", "trigger"), [(40, "scheduled"), (1, "backfill"), (None, "backfill"), (0, "backfill")])
def test_after_uses_a_backfill_only_for_its_own_period(watched, tmp_path, term, days, trigger):
    site = watched(report={"after": [{"series": "load", **term}]})
    site.run("load", "FAILED", slot=str(MIDNIGHT))
    site.run("load", labels={"trigger": trigger}, **({} if days is None else {"slot": str(MIDNIGHT - days * DAY)}))
    assert verdict(site, site.run("report"), tmp_path) == ("SATISFIED" if days == 0 else "VIOLATED")


@pytest.mark.parametrize("other", [{"instance": "staging"}, {"labels": {"host": "small"}}])
def test_a_baseline_has_only_runs_of_the_same_member(watched, tmp_path, other):
    site = watched(load={"splitBy": ["host"], "relative": {"metrics.rows": {"atLeast": "0.8x", "of": "previous"}}})
    site.run("load", metrics={"rows": "1000"})
    site.run("load", metrics={"rows": "5"}, **other)
    assert verdict(site, site.run("load", metrics={"rows": "5"}), tmp_path) == "VIOLATED"


def test_a_follow_up_in_staging_does_not_count_for_production(watched):
    site = watched(load={"followedBy": [{"series": "check", "within": "5m"}]})
    site.run("check")
    job = site.run("load").job
    site.run("check", instance="staging")
    site.wait(6 * MINUTE)
    assert site.latest_entries[job]["outcome"] == "VIOLATED"
