"""Release 1.2 leaves missed, withdrawn and added slots, and the current code continues them."""

from __future__ import annotations

import json
from collections import Counter

from promises.model import iso
from promises.releases.stored_site import SECOND

_MINUTE = 60 * SECOND
_EVERY = {"every": "10m", "grace": "2m"}
_SCHEDULES = {
    "calendar": {"cron": "*/10 * * * *", "grace": "2m"},
    "added": _EVERY,
    "healthy": _EVERY,
    "silent": _EVERY,
    "withdrawn": {"successEvery": "10m", "grace": "2m"},
}


def before_upgrade(site):
    """Times are minutes since a slot, at which every series runs."""
    site.wait_until(site.next_slot(10) - _MINUTE)
    site.memo |= {"since": iso(site.now / SECOND), "zero": site.next_slot(10)}
    for name, expect in _SCHEDULES.items():
        site.apply("acme", name, expect=expect, objective={"met": "90%"})
    _report(site, 0, dict.fromkeys(_SCHEDULES, 0))
    _report(site, 9, {"healthy": 9})
    _report(site, 18, {"healthy": 18, "added": 18})
    _report(site, 23, {"added": 4, "calendar": 10, "withdrawn": 11})
    _report(site, 26, {"healthy": 26, "added": 26, "withdrawn": 20})
    _expect_misses(site, 27, {"added": 1, "calendar": 1, "silent": 2})
    report = site.command("report", "--since", site.memo["since"])
    (site.site.folder / "saved.json").write_text(json.dumps(report))


def after_upgrade(site):
    code, text = site.site.command("verify", "--report", str(site.site.folder / "saved.json"))
    assert code == 0, text
    _expect_misses(site, 29, {"added": 1, "calendar": 1, "silent": 2})
    for minute in (30, 40):  # The interval in which the site was stopped is not judged.
        _report(site, minute, dict.fromkeys(_SCHEDULES.keys() - {"silent"}, minute))
    _expect_misses(site, 44, {"added": 1, "calendar": 1, "silent": 3})


def _report(site, minute, starts):
    site.wait_until(site.memo["zero"] + minute * _MINUTE + 3 * SECOND)
    for name, started in starts.items():
        start = site.memo["zero"] + started * _MINUTE + SECOND
        site.send(name, started, "SUCCEEDED", start=start, end=start + SECOND, at=start + SECOND)


def _expect_misses(site, minute, wanted):
    site.wait_until(site.memo["zero"] + minute * _MINUTE)
    report = site.command("report", "--since", site.memo["since"])
    found = +Counter({row["contract"]: row["runs"]["missed"] for row in report["contracts"]})
    assert found == wanted, found
