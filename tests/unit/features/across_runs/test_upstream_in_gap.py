"""A gap explains an open upstream run only if that run's sender can have been cut off by it."""

import pytest

from finality.core.contracts.document import After
from finality.core.log.cross_run_evidence import MAY_BE_LOST
from finality.features.across_runs.upstream_and_follow_up import after_finding
from finality.index.runs import LATEST, StoredRun

SECOND = 10**9
GAP = (1_000 * SECOND, 1_100 * SECOND)


class OneRun:
    def __init__(self, run):
        self._run = run

    def runs(self, tenant, series, span, limit):
        return [self._run] if min(span) <= self._run.began <= max(span) else []

    def member_runs(self, tenant, series, member, span, limit):
        return self.runs(tenant, series, span, limit)


@pytest.mark.parametrize(
    ("stored", "actual"),
    [("", MAY_BE_LOST), (str(GAP[1]), MAY_BE_LOST), (str(GAP[1] + SECOND), "had not ended when this run started")],
)
def test_a_start_that_arrived_after_the_gap_shows_that_the_sender_retries(stored, actual):
    upstream = StoredRun(
        job="t/s/i/run/up", outcome="EXPIRED", phase="RUNNING", start=str(1_020 * SECOND), stored=stored
    )
    run = StoredRun(job="t/s/i/run/down", phase="SUCCEEDED", start=str(1_090 * SECOND))

    def has_gap(since, until):
        return GAP[0] <= until and since <= GAP[1]

    assert (
        after_finding(run, After(series="up", within="1h"), "UTC", OneRun(upstream), LATEST, has_gap).actual == actual
    )


@pytest.mark.parametrize("outcome", ["", "EXPIRED"])
def test_an_upstream_run_without_an_ending_decides_nothing_until_the_gaps_are_known(outcome):
    upstream = StoredRun(job="t/s/i/run/up", outcome=outcome, phase="RUNNING", start=str(990 * SECOND))
    run = StoredRun(job="t/s/i/run/down", phase="SUCCEEDED", start=str(1_110 * SECOND), time=str(1_200 * SECOND))
    term = After(series="up", within="1h")
    assert after_finding(run, term, "UTC", OneRun(upstream), 900 * SECOND) == run.time_ns
    found = after_finding(run, term, "UTC", OneRun(upstream), run.time_ns, lambda since, until: GAP)
    assert found.actual == MAY_BE_LOST
    assert found.verdict == "UNKNOWN"
