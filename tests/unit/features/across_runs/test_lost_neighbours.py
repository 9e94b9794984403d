"""Another run's absence proves nothing where its report may have been lost."""

from types import SimpleNamespace

import pytest

from finality.core.log.cross_run_evidence import Findings
from finality.features.across_runs.evaluate_terms import decide
from finality.index.runs import LATEST, StoredRun
from support.across_runs.dependent_runs import MINUTE, contract

NOTHING = SimpleNamespace(runs=lambda *_: [], member_runs=lambda *_: [])


@pytest.mark.parametrize(
    ("term", "minute", "verdict"),
    [("after", 95, "UNKNOWN"), ("after", 105, "UNMET"), ("followedBy", 105, "UNKNOWN"), ("followedBy", 95, "UNMET")],
)
def test_only_a_gap_in_the_period_of_the_other_run_counts(term, minute, verdict):
    rules = contract("c", {term: [{"series": "other", "within": "10m"}]})
    at = str(100 * MINUTE)
    run = StoredRun(job="acme/s/i/run/1", phase="SUCCEEDED", start=at, end=at, basis="b")
    record = decide(run, rules, NOTHING, LATEST, None, lambda since, until: since <= minute * MINUTE <= until).record
    assert record.items[f"{term}.other"].verdict == verdict
    after_restart = decide(run, rules, NOTHING, LATEST, Findings("b", record.items, 1))
    assert after_restart.record is None


def test_an_upstream_run_that_has_ended_without_times_is_awaited():
    rules = contract("c", {"after": [{"series": "other", "within": "10m"}]})
    at = str(100 * MINUTE)
    run = StoredRun(job="acme/s/i/run/1", phase="SUCCEEDED", start=at, end=at, time=str(MINUTE), basis="b")
    settling = [StoredRun(job="acme/s/i/run/2", phase="SUCCEEDED", time=str(MINUTE))]
    history = SimpleNamespace(runs=lambda *_: settling, member_runs=lambda *_: settling)
    assert decide(run, rules, history, 101 * MINUTE) == (None, True, 101 * MINUTE + 1)
