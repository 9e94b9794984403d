"""A site with alerts in every state is upgraded, rolled back and upgraded again. Each function is one turn."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from datetime import UTC, datetime

from promises.model import iso
from promises.releases.stored_site import SECOND

_WATCH_S = 240  # A miss is due at its receivers within two minutes.
_BY_SERIES = {"groupBy": "series"}
_FIRING = {"open", "doubtful", "merged-a", "merged-b", "upstream", "dependant", "slot", "cancelled-next"}


def before_upgrade(site):
    """The previous release leaves open, silenced, unconfirmed and merged alerts, and misses that need no alert."""
    site.memo |= {"since": iso(site.site.now()), "runs": {}}
    for name in ("open", "doubtful", "silenced", "upstream", "cancelled-next", "recovered", "closed", "excused"):
        site.apply("acme", name, alerts=_BY_SERIES)
    site.apply("acme", "merged", selector={"series": "merged-*"})
    site.apply("acme", "dependant", after=[{"series": "upstream", "within": "1h"}], evidenceWait="1m")
    site.apply("acme", "below-threshold", alerts={"failureThreshold": 3})
    slot = datetime.fromtimestamp(site.next_slot(1) // SECOND + 60, UTC)
    site.apply("acme", "slot", expect={"cron": f"{slot.minute} {slot.hour} * * *", "grace": "10s"})
    site.request("acme", "silences", {"tenant": "acme", "series": "silenced", "reason": "Maintenance.", "minutes": 600})

    for name in ("open", "silenced", "upstream", "cancelled-next", "recovered", "closed", "merged-a"):
        _run(site, name, "FAILED")
    _run(site, "below-threshold", "FAILED")
    excused = _run(site, "excused", "FAILED")
    site.site.wait(60)
    merged = [_run(site, "open", "FAILED"), _run(site, "merged-b", "FAILED"), _run(site, "dependant", is_met=False)]
    _run(site, "recovered")
    site.finish("cancelled-next", "second", "CANCELLED")
    site.command("jobs", "excuse", excused, "--reason", "planned work")
    site.request("acme", "operations/alerts/close", {"alert": _alert_of(site, "closed")})
    site.site.wait(_WATCH_S)
    site.lost_response_receivers.add("acme")
    doubtful = _run(site, "doubtful", "FAILED")
    site.site.wait(30)

    roots = [_first_run(site, name) for name in ("open", "merged-a", "upstream")]
    assert [_receipt(site, job)["alert"] for job in merged] == [_receipt(site, job)["alert"] for job in roots]
    states = [_receipt(site, job)["state"] for job in (roots[0], merged[0], doubtful, _first_run(site, "silenced"))]
    assert states == ["sent", "merged", "pending", "silenced"], states
    assert _firing(site) == _FIRING, site.sent("acme")
    with closing(sqlite3.connect(site.site.folder / "primary.sqlite")) as tables, tables:
        tables.execute("insert into facts values ('test', 'kept')")  # A rebuild would drop this row.


def after_upgrade(site):
    _check_restart(site, _FIRING)
    assert _receipt(site, _first_run(site, "doubtful"))["state"] == "sent"
    _replace_failing_series(site, recovering="open", failing="upgraded")


def after_rollback(site):
    _check_restart(site, _FIRING - {"open"} | {"upgraded"})
    _replace_failing_series(site, recovering="upgraded", failing="rolled-back")


def after_second_upgrade(site):
    _check_restart(site, _FIRING - {"open"} | {"rolled-back"})
    _replace_failing_series(site, recovering="rolled-back", failing="upgraded-again")
    before = _openings(site)
    (silence,) = site.request("acme", "silences")
    site.request("acme", "operations/alerts/unsilence", {"silence": silence["id"]})
    site.site.wait(90)
    assert _series_of_new_openings(site, before) == ["silenced"]


def _check_restart(site, firing):
    """Check that no alert opens or ends, and that every run of the earlier turns is listed and counted."""
    before = _openings(site)
    site.site.wait(_WATCH_S)
    assert _series_of_new_openings(site, before) == []
    assert _firing(site) == firing, site.sent("acme")
    listed = {job["key"]: job["outcome"] for job in site.request("acme", "jobs?limit=1000")["jobs"]}
    assert {key: listed.get(key) for key in site.memo["runs"]} == site.memo["runs"]

    report = site.request("acme", f"report?since={site.memo['since']}")
    met = sum(row["met"] for row in report["contracts"])
    missed = sum(row["missed"] for row in report["contracts"])
    outcomes = list(site.memo["runs"].values())
    # The slot is empty.
    assert met == outcomes.count("SATISFIED"), report
    assert missed == outcomes.count("VIOLATED") + 1, report

    statuses = {row["name"]: row["status"] for row in site.request("acme", "series")["series"]}
    for name in statuses.keys() & {"open", "upgraded", "rolled-back"}:
        assert statuses[name] == ("failing" if name in firing else "ok"), statuses
    with closing(sqlite3.connect(site.site.folder / "primary.sqlite")) as tables:
        assert tables.execute("select text from facts where name = 'test'").fetchall() == [("kept",)]


def _replace_failing_series(site, recovering, failing):
    """Check that an alert of the other version ends under its own ID, and that a new failure opens an alert."""
    before = _openings(site)
    alert = _alert_of(site, recovering)
    site.apply("acme", failing, alerts=_BY_SERIES)
    _run(site, recovering)
    _run(site, failing, "FAILED")
    site.site.wait(90)
    assert _series_of_new_openings(site, before) == [failing]
    last = [one for one in site.sent("acme") if one["data"]["alert"] == alert][-1]
    assert last["type"] == "finality.alert.resolved", last
    assert last["data"].get("why") == "recovered", last


def _run(site, series, phase="SUCCEEDED", is_met=True):
    job = site.finish(series, len(site.memo["runs"]), phase)
    site.memo["runs"][job] = "SATISFIED" if phase == "SUCCEEDED" and is_met else "VIOLATED"
    return job


def _first_run(site, series):
    return next(job for job in site.memo["runs"] if f"/{series}/" in job)


def _receipt(site, job):
    (receipt,) = site.request("acme", f"jobs/{job}/notifications")["notifications"]
    return receipt


def _openings(site):
    """Return the openings by message ID. An opening whose response was lost may be sent again with its ID."""
    return {one["id"]: one["data"] for one in site.sent("acme") if one["type"] == "finality.alert.opened"}


def _series_of_new_openings(site, before):
    return [data.get("series") or data["summary"] for ident, data in _openings(site).items() if ident not in before]


def _alert_of(site, series):
    return next(data["alert"] for data in _openings(site).values() if data.get("series") == series)


def _firing(site):
    """Return the series in the alerts that are open at the receiver."""
    series = {}
    for one in site.sent("acme"):
        alert = one["data"]["alert"]
        named = {job["series"] for job in one["data"]["jobs"]}
        series[alert] = set() if one["type"] == "finality.alert.resolved" else series.get(alert, set()) | named
    return set().union(*series.values())
