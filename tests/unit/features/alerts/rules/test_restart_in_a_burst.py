"""A tenant's entries overtake another tenant's burst. A restart in that burst loses and repeats no notification."""

from collections import Counter

import pytest

from finality.features.alerts.rules import log_cursor
from support.across_runs.dependent_runs import SECOND

BURST = 60


def report(site, tenant, series, number, phase):
    site.tick(site.time + SECOND)
    job = {"job": f"{tenant}/canonical/prod/run/{series}-{number}", "series": series, "phase": phase}
    site.event(job | dict.fromkeys(("start", "end", "at"), str(site.time)))


def messages(site):
    site.sent()
    return [(body["data"]["tenant"], body["data"]["series"], body["type"].split(".")[-1]) for body in site.bodies]


@pytest.mark.parametrize("steps", [1, 2, 4])
@pytest.mark.parametrize("has_sent", [False, True])
def test_a_restart_in_a_burst_notifies_each_miss_once(watched, monkeypatch, steps, has_sent):
    monkeypatch.setattr(log_cursor, "_AT_ONCE", 10)
    monkeypatch.setattr(log_cursor, "_AT_LEAST", 10)
    site = watched(other={})
    for number in range(BURST):
        report(site, "loud", "flood", number, "FAILED")
    quiet = [("open", "FAILED"), ("over", "FAILED"), *[("fine", "SUCCEEDED")] * 4, ("over", "SUCCEEDED")]
    for number, (series, phase) in enumerate(quiet):
        report(site, "quiet", series, number, phase)
    site.tick(site.time + 60 * SECOND)
    site.case.now = site.time // 10**6
    sent = []
    for _ in range(steps):
        site.problems.step()
        sent += messages(site) if has_sent else []
    read = Counter(miss.tenant for miss in site.case.alerting.outbox.misses.all.values())
    assert read == {"loud": 10 * steps, "quiet": 2}

    site.use_receivers()
    while site.problems.step():
        sent += messages(site)
    assert Counter(one for one in sent if one[2] != "reminder" or one[0] == "quiet") == {
        ("loud", "flood", "opened"): 1,
        ("quiet", "open", "opened"): 1,
        ("quiet", "over", "opened"): 1,
        ("quiet", "over", "resolved"): 1,
    }
    misses = site.case.alerting.outbox.misses.all.values()
    assert Counter(miss.tenant for miss in misses if miss.receipts["webhook"].reaches) == {"loud": BURST, "quiet": 2}
