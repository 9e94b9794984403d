"""A site at which release 1.2 has renamed series is upgraded. Each function is one turn."""

from __future__ import annotations

_BY_SERIES = {"groupBy": "series"}


def before_upgrade(site):
    """`failing` fails under its new name, `closed` had failed under its old one, and `reused` has run since."""
    for name in ("failing", "closed", "reused"):
        site.apply("acme", name, alerts=_BY_SERIES)
        site.finish(name, 1, "FAILED" if name == "closed" else "SUCCEEDED")
    site.apply("acme", "nightly", expect={"cron": "0 3 * * *", "grace": "1m"})
    site.site.wait(60)
    for name in ("failing", "closed", "reused", "nightly"):
        site.command("series", "rename", name, f"{name}-2")
    site.site.wait(10)
    site.finish("failing-2", 1, "FAILED")
    site.finish("reused-2", 1, "FAILED")
    site.finish("reused", 2)
    site.site.wait(120)
    assert _messages(site) == ["opened", "closed", "opened", "opened"], _messages(site)


def after_upgrade(site):
    site.site.wait(240)
    assert _messages(site)[4:] == [], _messages(site)
    runs = {row["name"]: len(row["runs"]) for row in site.request("acme", "series")["series"]}
    assert runs == {"failing-2": 2, "closed-2": 1, "reused": 2, "reused-2": 1}, runs
    site.finish("failing", 2)
    site.site.wait(90)
    assert _messages(site)[4:] == ["recovered"], _messages(site)


def _messages(site):
    return [one["data"].get("why") or one["type"].rpartition(".")[2] for one in site.sent("acme")]
