"""One tenant's dependants cost little each, and take turns with those of other tenants."""

from contextlib import closing

import pytest

from finality.core.contracts.document import After
from finality.features.across_runs import evidence_sender
from finality.features.across_runs.evidence_sender import StepHistory
from finality.features.across_runs.upstream_and_follow_up import after_finding
from finality.index.runs import LATEST, StoredRun
from support.across_runs.dependent_runs import MINUTE, SECOND, contract, run
from support.across_runs.indexed_site import IndexedSite

DAY = 24 * 60 * MINUTE
MIDNIGHT = 20_000 * DAY
NOON = MIDNIGHT + DAY // 2
DEPENDANT = StoredRun(job="t/s/i/run/down", phase="SUCCEEDED", start=str(NOON))


class CountedHistory:
    def __init__(self, runs):
        self._runs = sorted(runs, key=lambda one: one.began)
        self.read = 0

    def runs(self, tenant, series, span, limit):
        found = [one for one in self._runs if min(span) <= one.began <= max(span)]
        found = (found[::-1] if span[0] > span[1] else found)[:limit]
        self.read += len(found)
        return found

    def member_runs(self, tenant, series, member, span, limit):
        return self.runs(tenant, series, span, limit)


def upstream(start, end, **fields):
    times = {"start": str(start), "end": str(end)}
    return StoredRun(job=f"t/s/i/run/{start}", phase="SUCCEEDED", outcome="SATISFIED", **times, **fields)


@pytest.mark.parametrize("period", [{"within": "1h"}, *({"period": name} for name in ("hour", "day", "week", "month"))])
def test_the_search_ends_at_the_period_of_the_term(period):
    last = MIDNIGHT - SECOND * 10 - 40 * DAY * (period.get("period") in ("week", "month"))
    history = CountedHistory([upstream(last - number * SECOND, last) for number in range(1_000)])
    assert after_finding(DEPENDANT, After(series="up", **period), "UTC", history, LATEST).verdict == "UNMET"
    assert history.read <= 60


@pytest.mark.parametrize("period", [{"within": "1h"}, {"period": "day"}])
@pytest.mark.parametrize("start", [NOON - 50 * MINUTE, MIDNIGHT - MINUTE])
def test_the_upstream_run_is_found_behind_backfills_even_if_it_began_before_the_period(period, start):
    wanted = upstream(start, NOON - 45 * MINUTE)
    backfills = [upstream(NOON - number * SECOND, NOON, labels={"trigger": "backfill"}) for number in range(1, 99)]
    history = CountedHistory([wanted, *backfills])
    assert after_finding(DEPENDANT, After(series="up", **period), "UTC", history, LATEST).job == wanted.job


def test_the_dependants_of_one_step_share_their_search():
    history = CountedHistory([upstream(MIDNIGHT - number * SECOND, MIDNIGHT) for number in range(1, 99)])
    shared = StepHistory(history)
    for number in range(100):
        dependant = StoredRun(job=DEPENDANT.job, phase="SUCCEEDED", start=str(NOON + number))
        assert after_finding(dependant, After(series="up", within="1h"), "UTC", shared, LATEST).verdict == "UNMET"
    assert history.read <= 60


@pytest.mark.parametrize("span", [(0, 9), (9, 0), (5, 0), (4, 0), (5, 9), (6, 9), (9, 3), (LATEST, 0), (0, 0)])
def test_a_shared_search_gives_the_same_runs(span):
    history = CountedHistory([upstream(start, 9) for start in (1, 3, 5)])
    assert StepHistory(history).runs("t", "up", span, 2) == history.runs("t", "up", span, 2)


def test_a_step_ends_with_its_time_budget_and_serves_every_tenant(tmp_path, monkeypatch):
    report = contract("report", {"after": [{"series": "import"}]})
    with closing(IndexedSite(tmp_path / "index", [report], 1, fold=4)) as site:
        site.start_validator()
        site.tick(NOON)
        site.validate()
        for number in range(50):
            for event in run("report", number, NOON - MINUTE, NOON):
                site.event(event)
        site.sender.notice([StoredRun(job="other/s/i/run/1", basis="b")])
        evaluated = []

        def slowly(self, key):
            evaluated.append(key.partition("/")[0])
            site.time += SECOND // 10

        monkeypatch.setattr(evidence_sender.EvidenceSender, "_evaluate", slowly)
        assert site.sender.step() <= 3
        assert "other" in evaluated
        site.validate(30)
        assert len(evaluated) == 51
