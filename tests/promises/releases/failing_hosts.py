"""A site is upgraded and rolled back while jobs fail on two hosts. Each function is one turn."""

from __future__ import annotations

_SPECS = {"unsplit": {}, "split": {"splitBy": ["host"]}}
_FIRST_MESSAGES = [("split", "opened", "db1"), ("split", "reminder", "db2"), ("unsplit", "opened", "db1")]
_SECOND_HOST = ("unsplit", "reminder", "db2")


def before_upgrade(site):
    _fail_on_both_hosts(site)
    assert _news(site) == [*_FIRST_MESSAGES, _SECOND_HOST]


def in_release_1_2(site):
    """That release announces a second host only for a contract with `splitBy`."""
    _fail_on_both_hosts(site)
    assert _news(site) == _FIRST_MESSAGES


def after_upgrade(site, expected=()):
    site.site.wait(90)
    assert _news(site) == []
    _run_slot(site, ("db1", "db2"))
    assert _news(site) == list(expected)
    _run_slot(site, ("db2",))
    assert _news(site) == []
    assert {row["status"] for row in site.request("acme", "series")["series"]} == {"failing"}


def after_upgrade_from_1_2(site):
    after_upgrade(site, expected=[_SECOND_HOST])


def after_rollback(site):
    _run_slot(site, ("db2",))
    assert _news(site) == []


def after_second_upgrade(site):
    _run_slot(site, ("db2",))
    assert _news(site) == []
    _run_slot(site, ())
    assert _news(site) == [("split", "resolved", "recovered"), ("unsplit", "resolved", "recovered")]


def _fail_on_both_hosts(site):
    for name, spec in _SPECS.items():
        site.apply("acme", name, expect={"cron": "*/5 * * * *", "grace": "1m"}, alerts={"groupBy": "series"}, **spec)
    for failing in ((), (), ("db1",), ("db1", "db2")):
        _run_slot(site, failing)


def _run_slot(site, failing):
    site.wait_until(slot := site.next_slot(5))
    for name in _SPECS:
        for host in ("db1", "db2"):
            site.finish(name, f"{host}-{slot}", "FAILED" if host in failing else "SUCCEEDED", labels={"host": host})
    site.site.wait(70)


def _news(site):
    """Return the series, the kind, and the first host or the reason of each message since the last call."""
    sent = site.sent("acme")
    new = sent[site.memo.get("seen", 0) :]
    site.memo["seen"] = len(sent)
    messages = [(one["type"].rpartition(".")[2], one["data"]) for one in new]
    return sorted((data["series"], kind, data.get("why") or data["jobs"][0]["host"]) for kind, data in messages)
