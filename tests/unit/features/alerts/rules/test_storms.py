"""A storm opens one alert however late it is read, shows its true count, and costs a bounded amount for each miss."""

from contextlib import closing
from unittest.mock import patch

import pytest

from finality.features.alerts.listing import Listing, alert_row
from finality.features.alerts.outbox import state_machine, tenant_limits
from finality.features.alerts.rules import log_cursor
from finality.index.read_index import IndexReader
from support.storm_site import StormSite

SERIES = range(240)
OWN_ALERTS = 30


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(tenant_limits, "MAX_OPEN_ALERTS", OWN_ALERTS)
    monkeypatch.setattr(state_machine, "_MANY", 10)
    monkeypatch.setattr(log_cursor, "_AT_ONCE", 16)
    monkeypatch.setattr(log_cursor, "_AT_LEAST", 16)
    with closing(StormSite(tmp_path)) as made:
        yield made


def read(site, steps=10_000, step_ms=2_000):
    for _ in range(steps):
        count = site.problems.step()
        site.case.run(step_ms, step_ms)
        if not count:
            break


def openings_and_endings(site):
    site.case.run(200_000, 20_000)
    return [kind for kind, _ in site.messages() if kind != "reminder"]


def own_alerts(site):
    return sum(bool(alert.series) and not alert.is_summary for alert in site.case.alerting.outbox.alerts.values())


@pytest.mark.parametrize("steps", [0, 4], ids=["over before it is read", "over while it is read"])
@pytest.mark.slow
def test_a_storm_that_has_recovered_opens_one_alert(site, steps):
    site.report("FAILED", SERIES)
    read(site, steps)
    site.report("SUCCEEDED", SERIES)
    read(site)
    assert openings_and_endings(site) == ["opened", "resolved"]
    assert all(miss.receipts["webhook"].at for miss in site.case.alerting.outbox.misses.all.values())
    assert site.case.servers["webhook"].bodies[-1]["data"]["count"] == len(SERIES)


def test_recovered_series_stay_in_the_alert_of_the_storm_when_there_is_room_again(site):
    site.report("FAILED", range(OWN_ALERTS))
    read(site)
    site.report("FAILED", range(OWN_ALERTS, 40))
    read(site)
    site.report("SUCCEEDED", range(OWN_ALERTS))
    read(site)
    site.case.run(100_000, 20_000)
    site.report("FAILED", range(40, 45))
    site.report("SUCCEEDED", range(40, 45))
    read(site)
    assert own_alerts(site) == OWN_ALERTS
    assert openings_and_endings(site) == ["opened"]


@pytest.mark.slow
def test_the_list_counts_the_series_of_a_storm_and_not_its_alerts(site):
    site.report("FAILED", SERIES)
    read(site)
    listing = Listing()
    listing.take(site.case.kept.notes, site.case.wall_ns())
    (row,) = [row for row in map(alert_row, listing.alerts(site.case.now)) if not row["merged_into"]]
    assert row["title"] == "240 jobs of default have failed"
    assert row["jobs"] == 240


def test_reading_a_storm_walks_its_misses_only_a_few_times(site):
    site.report("FAILED", SERIES)
    with patch.object(state_machine, "describe_alert", side_effect=state_machine.describe_alert) as describe:
        read(site, step_ms=60)
    walked = sum(len(call.args[1]) for call in describe.call_args_list)
    assert walked <= 10 * len(SERIES)


def test_a_miss_needs_three_queries_of_the_index(site):
    site.report("FAILED", SERIES)
    with patch.object(IndexReader, "_asking", autospec=True, side_effect=IndexReader._asking) as asking:
        while site.problems.step():
            pass
    assert asking.call_count <= 3.5 * len(SERIES)
