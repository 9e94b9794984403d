"""A run that waits only for a ticket is announced before its outcome, and by the same rules as any other miss."""

from finality.features.actions.known_actions import KnownAction, KnownActions
from finality.features.alerts.rules import misses_from_entries
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import HOUR, MIDNIGHT


def site_with_ticket(watched, monkeypatch, on="VIOLATED", **spec):
    known = KnownActions({"default": {"ticket": KnownAction(rerun=False)}})
    monkeypatch.setattr(misses_from_entries, "actions_in", lambda *_: known)
    return watched(load={"compensations": [{"on": on, "action": "ticket", "expires": "5h"}], **spec})


def test_the_failure_threshold_applies(watched, monkeypatch):
    site = site_with_ticket(watched, monkeypatch, alerts={"failureThreshold": 2})
    for expected in ([], ["VIOLATED"]):
        run = site.run("load", "FAILED")
        site.wait(MINUTE)
        assert not site.jobs.job(run.job).run.outcome
        assert site.sent() == expected


def test_a_missed_slot_is_not_called_a_failure(watched, monkeypatch):
    site = site_with_ticket(watched, monkeypatch, expect={"cron": "0 2 * * *", "grace": "15m"})
    site.until(MIDNIGHT + 3 * HOUR)
    site.wait(MINUTE)
    site.wait(MINUTE)
    assert site.missed() == [], "It has no outcome yet."
    assert site.sent() == ["VIOLATED"]
    assert site.bodies[0]["data"]["summary"].startswith("load (default) missed its 02:00 UTC slot: no run had started")


def test_a_late_run_misses_at_its_deadline_and_not_when_its_report_arrives(watched, monkeypatch):
    site = site_with_ticket(watched, monkeypatch, "EXPIRED", deadline="2m")
    start = site.time
    site.wait(5 * MINUTE)
    site.run("load")
    site.wait(MINUTE)
    times = {"start": str(start), "end": str(start + 3 * MINUTE)}
    site.event({"job": "default/canonical/prod/run/late", "name": "load", "phase": "SUCCEEDED", **times})
    site.wait(MINUTE)
    site.wait(MINUTE)
    assert site.sent() + site.sent() == ["EXPIRED", "recovered"]
