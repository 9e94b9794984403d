"""An alert on an error budget across restarts, silences and quiet periods."""

import pytest

from finality.features.alerts.silences import SILENCES, Silence
from finality.features.series.editor import Editor
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY, HOUR
from support.api.alert_case import AlertCase, problem

LEDGER = {"selector": {"job": "ledger*"}, "objective": {"met": "95%"}}


def silence(site, series):
    row = Silence("*", "*", "migration", "operator", site.case.now, site.case.now + HOUR // 10**6, series=series)
    SILENCES.put(site.case.kept.notes, series, row, site.case.wall_ns())


def sent_during(site, minutes):
    found = site.sent()
    for _ in range(minutes):
        site.wait(MINUTE)
        found += site.sent()
    return found


def test_a_restart_repeats_no_budget_that_is_known(watched):
    site = watched(ledger=LEDGER)
    site.run("ledger", "FAILED")
    assert sent_during(site, 2) == ["VIOLATED"]
    assert site.case.alerting.outbox.misses.latest("tenant", "default").cause == "BUDGET"
    site.run("ledger", "FAILED")
    assert site.sent() == []
    site.use_receivers()
    assert sent_during(site, 2) == []


def test_a_budget_that_burns_again_in_one_incident_sends_no_notification(watched):
    site = watched(ledger=LEDGER)
    site.run("ledger", "FAILED")
    assert sent_during(site, 2) == ["VIOLATED"]
    site.case.alerting.only("BUDGET", ())
    site.case.run(5_000)
    site.use_receivers()
    site.run("ledger", "FAILED")
    assert sent_during(site, 2) == []


def test_the_budget_of_a_miss_below_the_threshold_joins_the_alert_of_its_dependant(watched):
    site = watched(ledger=LEDGER | {"alerts": {"failureThreshold": 3}}, report={"after": [{"series": "ledger"}]})
    site.run("ledger", "FAILED")
    site.run("report", "FAILED")
    assert sent_during(site, 2) == ["VIOLATED"]
    assert site.case.alerting.outbox.misses.latest("tenant", "default").receipts["webhook"].state in ("sent", "merged")


def test_a_recovered_budget_stays_resolved_between_rare_runs(watched):
    site = watched(ledger=LEDGER)
    site.case.restart(causes=("BUDGET",))
    site.use_receivers()
    site.run("ledger", "FAILED")
    assert site.sent() == ["BUDGET"]
    site.wait(DAY)
    site.run("ledger")
    assert site.sent() == ["recovered"]
    site.wait(12 * HOUR)
    assert site.sent() == []


def test_a_hung_run_does_not_burn_the_budget_again_when_it_is_closed(watched):
    site = watched(ledger=LEDGER | {"limits": {"runTime": "10m"}})
    site.case.restart(causes=("BUDGET",))
    site.use_receivers()
    job = site.start("ledger")["job"]
    site.wait(20 * MINUTE)
    assert site.sent() == ["BUDGET"]
    site.wait(20 * DAY)
    assert site.sent() == ["recovered"]
    for _ in range(100):
        if not site.jobs.job(job).run.outcome:
            site.wait(2 * DAY)
    assert "STALE" in site.jobs.job(job).run.marks
    assert site.sent() == []


def test_a_silence_on_a_series_covers_the_budget_until_another_series_misses(watched):
    site = watched(ledger=LEDGER)
    site.case.restart(causes=("BUDGET",))
    site.use_receivers()
    silence(site, "ledger")
    site.run("ledger", "FAILED")
    assert sent_during(site, 2) == []
    site.run("ledger.eu", "FAILED")
    assert site.sent() == ["BUDGET"]


def test_a_silenced_miss_and_its_budget_open_one_alert_after_the_silence(watched):
    site = watched(ledger=LEDGER)
    silence(site, "ledger")
    site.run("ledger", "FAILED")
    assert sent_during(site, 2) == []
    site.wait(HOUR)
    assert sent_during(site, 2) == ["VIOLATED"]


@pytest.mark.parametrize("cause", ["DRIFT", "AT_RISK", "PROBE"])
def test_a_silence_on_a_series_covers_the_conditions_of_its_runs(cause):
    case = AlertCase("webhook")
    row = Silence("*", "*", "migration", "operator", case.now, case.now + 3_600_000, series="ledger")
    SILENCES.put(case.kept.notes, "one", row, case.wall_ns())
    for number, series in enumerate(("ledger", "other")):
        case.alerting.broken(problem(number, case.now, cause, series=series))
        case.run(5_000)
        assert case.servers["webhook"].requests == number
    case.close()


def test_an_excuse_closes_the_alert_of_a_budget_with_its_reason(watched):
    site = watched(ledger=LEDGER | {"alerts": {"failureThreshold": 3}})
    run = site.run("ledger", "FAILED")
    assert sent_during(site, 2) == ["BUDGET"]
    Editor(site.registry, site.jobs, "planned").excuse(run)
    assert sent_during(site, 3) == ["closed"]
    (alert,) = site.case.alerting.outbox.alerts.values()
    assert "planned" in alert.dismissal
