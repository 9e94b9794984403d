"""The site stops for longer than the time for retries, while a message of an ended alert is still unsent."""

import pytest

from finality.features.alerts.alert_state import ALERTS
from finality.features.alerts.outbox.miss_records import MISSES
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY
from support.web.alert_receivers import Fault


def end_an_unsent_alert(site):
    site.case.servers["webhook"].faults.extend([Fault(503)] * 1_000)
    site.run("backup", "FAILED")
    site.run("backup")
    assert site.sent() == []
    [alert] = ALERTS.all(site.case.kept.notes, site.case.wall_ns()).values()
    assert not alert.is_open


def stop(site, days):
    site.case.now += days * DAY // 10**6
    site.use_receivers()
    site.wait(days * DAY + MINUTE)


@pytest.mark.parametrize("days", [4, 30])
def test_the_retries_start_again_when_the_site_returns(watched, days):
    site = watched()
    end_an_unsent_alert(site)

    stop(site, days)
    assert site.sent() == []
    site.case.servers["webhook"].faults.clear()
    site.wait(MINUTE)

    assert site.sent() == ["VIOLATED", "recovered"]
    later = site.case.wall_ns() + 8 * DAY
    assert not ALERTS.all(site.case.kept.notes, later)
    assert not MISSES.all(site.case.kept.notes, later)


def test_a_restart_does_not_revive_retries_that_have_ended(watched):
    site = watched()
    end_an_unsent_alert(site)
    site.wait(3 * DAY + MINUTE)
    assert site.sent() == []

    site.case.servers["webhook"].faults.clear()
    stop(site, 1)

    assert site.sent() == []
    [miss] = MISSES.all(site.case.kept.notes, site.case.wall_ns()).values()
    assert miss.receipts["webhook"].state == "failed"
