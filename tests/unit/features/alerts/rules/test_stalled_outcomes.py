"""An overdue run that never gets its outcome does not hold back a recovery."""

import pytest

from finality.features.alerts.checkpoints import position_of
from support.across_runs.dependent_runs import MINUTE


def overdue(watched, **spec):
    site = watched(load={"limits": {"runTime": "1m"}, "alerts": {"groupBy": "series"}, **spec})
    started = site.start("load")
    site.wait(3 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    return site, started


@pytest.mark.parametrize("trouble", ["another phase", "lost ending"])
@pytest.mark.parametrize("is_checked_first", [False, True])
def test_a_later_success_ends_the_alert_and_the_next_miss_opens_one(watched, trouble, is_checked_first):
    site, started = overdue(watched)
    if trouble == "another phase":
        site.event(started | {"phase": "CANCELLING", "at": str(site.time)})
    else:
        site.case.alerting.outbox.misses.latest("subject", started["job"]).entry = position_of(1, 1_000)
    site.wait(MINUTE)
    assert not is_checked_first or site.sent() == []
    site.run("load")
    assert site.sent() == ["recovered"]
    site.start("load")
    site.wait(3 * MINUTE)
    assert site.sent() == ["EXPIRED"]


def test_a_success_from_before_the_limit_is_no_recovery(watched):
    site = watched(load={"limits": {"runTime": "1m"}, "alerts": {"groupBy": "series"}, "settle": "30s"})
    started = site.start("load")
    site.run("load")
    site.wait(3 * MINUTE)
    assert site.sent() == ["EXPIRED"]
    site.end(started, "FAILED")
    for _ in range(6):
        site.wait(MINUTE // 6)
        assert "recovered" not in site.sent()
