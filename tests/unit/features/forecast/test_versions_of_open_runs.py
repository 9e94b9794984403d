"""The at-risk list judges each open run by its own version of the contract, whichever one is applied."""

from __future__ import annotations

import json
from contextlib import closing

import pytest

from finality.features.forecast.at_risk import Forecast
from support.across_runs.dependent_runs import MINUTE, contract, run
from support.across_runs.morning import DAY, MorningPipelineSite

TODAY = 20_577 * DAY + 300 * MINUTE  # 2026-05-04T05:00Z
OWN = contract("new", {"deadline": "1h"})
SHORTER = contract("new", {"deadline": "30m"})
UNLIMITED = contract("new", {})


@pytest.fixture
def site(tmp_path):
    with closing(MorningPipelineSite(tmp_path, TODAY, new={"deadline": "1h"})) as made:
        yield made


def due_times(site, minutes, applied, known=(OWN, SHORTER, UNLIMITED)):
    versions = {one.version: one for one in known}
    forecast = Forecast(site.jobs, TODAY + minutes * MINUTE, lambda *names: versions.get(names[-1]))
    return [(risk.contract, risk.due[11:16]) for _, risk in forecast.at_risk(applied)]


@pytest.mark.parametrize("applied", [[OWN], [SHORTER], [UNLIMITED], []], ids=["same", "shorter", "no-limit", "removed"])
def test_a_canary_keeps_its_deadline_however_the_rollout_ends(site, applied):
    for part in site.parts:
        part.command(op="rollout", document=json.loads(SHORTER.document), upto=100)
    site.send_all(run("new", 0, TODAY, None))
    assert "CANARY" in site.entries[-1]["marks"]

    assert due_times(site, 25, applied) == []
    assert due_times(site, 50, applied) == [("new", "06:00")]


def test_a_run_whose_version_is_unknown_gets_no_forecast_from_another(site):
    site.send_all(run("new", 0, TODAY, None))

    assert due_times(site, 25, [SHORTER], known=()) == []
