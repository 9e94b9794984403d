"""A run that has ended but has no outcome yet does not change what is suggested."""

from __future__ import annotations

from contextlib import closing

import pytest
import yaml

from finality.features.contracts.stored_runs import Effort, Period
from finality.features.contracts.suggest import suggest_from_index
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, key, run
from support.across_runs.indexed_site import IndexedSite

DAY = 24 * 60 * MINUTE
FIRST = 20_000 * DAY


@pytest.mark.parametrize("last_metrics", [{"rows": "905"}, {}], ids=["with its metric", "before its metric"])
def test_a_metric_keeps_its_bound_while_the_last_run_settles(tmp_path, last_metrics):
    last_end = FIRST + 8 * DAY + 10 * MINUTE
    applied = [contract("night", {"settle": "2m"})]
    with closing(IndexedSite(tmp_path / "index.sqlite", applied)) as site:
        site.tick(last_end - 20 * MINUTE)
        for day in range(8):
            start = FIRST + day * DAY
            for event in run("night", day, start, start + 10 * MINUTE, metrics={"rows": str(900 + day)}):
                site.event(event)
        site.run_until(last_end, 5 * MINUTE)
        for event in run("night", 8, last_end - 10 * MINUTE, last_end, metrics=last_metrics):
            site.event(event)
        site.tick(last_end + SECOND)
        assert not site.jobs.job(key("night", 8)).run.outcome
        found = suggest_from_index(site.jobs, None, applied, Period(0, last_end + SECOND), "UTC", Effort(1_000, 60))
    (suggestion,) = found.contracts
    assert yaml.safe_load(suggestion.text)["spec"].get("targetState") == {"metrics": {"rows": ">= 810"}}
    assert suggestion.flagged == 0
