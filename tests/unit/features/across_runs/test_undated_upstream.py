"""An upstream run whose ending arrived first has no times until its outcome."""

from unittest.mock import Mock

import pytest

from finality.core.contracts.document import After
from finality.features.across_runs.upstream_and_follow_up import after_finding
from finality.index.runs import StoredRun

SECOND = 10**9


@pytest.mark.parametrize(("start", "again"), [("", 500 * SECOND + 1), (str(90 * SECOND), 0)])
def test_a_dependant_is_evaluated_again_because_that_run_may_turn_out_to_be_a_later_one(start, again):
    upstream = StoredRun(job="a/s/i/run/up", phase="SUCCEEDED", series="load", start=start, time=str(90 * SECOND))
    history = Mock(**{"runs.return_value": [upstream], "member_runs.return_value": [upstream]})
    run = StoredRun(job="a/s/i/run/down", phase="SUCCEEDED", start=str(100 * SECOND))
    assert after_finding(run, After("load", within="1m"), "UTC", history, 500 * SECOND) == again


def finding(run, known, *upstream):
    def runs(tenant, series, span, limit):
        return [one for one in upstream if min(span) <= one.began <= max(span)]

    history = Mock(runs=runs, member_runs=lambda tenant, series, member, *rest: runs(tenant, series, *rest))
    return after_finding(run, After("load", within="1m"), "UTC", history, known * SECOND)


def entry(job, phase="SUCCEEDED", outcome="", **seconds):
    times = {name: str(value * SECOND) for name, value in seconds.items()}
    return StoredRun(job=f"a/s/i/run/{job}", series="load", phase=phase, outcome=outcome, **times)


def test_a_run_that_started_before_the_period_may_have_ended_in_it():
    run = entry("down", start=200, time=210)
    assert finding(run, 500, entry("up", start=100, time=190)) == 0
    assert finding(run, 500, entry("up", outcome="SATISFIED", start=100, end=190)).verdict == "MET"
    assert finding(run, 500, entry("up", outcome="SATISFIED", start=100, end=130)).actual == "no run in the 1m before"


def test_an_older_failure_decides_nothing_while_the_reports_of_an_outage_arrive():
    run = entry("down", start=400, time=300)
    older = entry("older", "FAILED", "VIOLATED", start=100, end=390)
    assert finding(run, 0, older) == 300 * SECOND + 1
    assert finding(run, 500, older, entry("newer", time=300)) == 500 * SECOND + 1
    assert finding(run, 500, older).verdict == "UNMET"
