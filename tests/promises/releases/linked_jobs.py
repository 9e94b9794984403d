"""Release 1.3 joins all jobs that share a name, and the current code divides them into runs."""

from __future__ import annotations

import json
from collections import Counter

from promises.model import iso
from promises.releases.stored_site import SECOND

_PHASES = ("SUCCEEDED", "SUCCEEDED", "FAILED", "SUCCEEDED", "FAILED", "SUCCEEDED", "SUCCEEDED")


def before_upgrade(site):
    site.memo["since"] = iso(site.now / SECOND)
    for name in ("nightly", "retried"):
        site.apply("acme", name, objective={"met": "90%"})
    site.finish("retried", "first", "FAILED")
    site.site.wait(30)
    site.memo["middle"] = iso(site.now / SECOND)
    for night, phase in enumerate(_PHASES):
        site.site.wait(60)
        site.finish("nightly", night, phase, labels={"finality.continues": "instance-1"})
    site.finish("retried", "second", "FAILED", labels={"finality.continues": "first"})
    site.site.wait(90)
    report = site.command("report", "--since", site.memo["middle"])
    assert _counts(report) == {"nightly": {"met": 1}, "retried": {"missed": 1}}, _counts(report)
    (site.site.folder / "saved.json").write_text(json.dumps(report))
    site.memo["messages"] = len(site.sent("acme"))


def after_upgrade(site):
    site.site.wait(90)
    code, text = site.site.command("verify", "--report", str(site.site.folder / "saved.json"))
    assert code == 0, text
    earlier = _counts(site.command("report", "--since", site.memo["since"], "--until", site.memo["middle"]))
    assert earlier == {"nightly": {}, "retried": {"missed": 1}}, earlier
    later = _counts(site.command("report", "--since", site.memo["middle"]))
    assert later == {"nightly": {"met": 5, "missed": 2}, "retried": {}}, later
    statuses = {row["name"]: row["status"] for row in site.request("acme", "series")["series"]}
    assert statuses == {"nightly": "ok", "retried": "failing"}, statuses
    news = site.sent("acme")[site.memo["messages"] :]
    assert all(one["data"]["cause"] == "BUDGET" or one["type"].endswith("resolved") for one in news), news


def _counts(report):
    return {row["contract"]: dict(+Counter(row["runs"])) for row in report["contracts"]}
