"""The drill and the verifier each compute the goals about notifications and reruns."""

from __future__ import annotations

import pytest

from finality.core.alerts import Failure
from finality.features.drills.production.lifecycle import readiness_problems
from finality.features.drills.report import witness_goals
from finality.features.drills.scenario import read_scenario
from finality.site.changes.process_reports import ProcessReport
from finality.verify.drill_report.journal import Witnessed

START = [{"do": "witness"}, {"do": "trial", "failing": "bad", "healthy": "good", "since": 1_000}]
RERUN = {"do": "rerun", "job": "bad"}
NOTIFIED = {"do": "notified", "job": "bad", "received": 8_000}


@pytest.mark.parametrize(
    ("journal", "results"),
    [
        ([*START, RERUN, NOTIFIED, NOTIFIED | {"received": 9_000}], [0, 0, 0, 7_000]),
        (START, [1, 1, 0, None]),
        ([*START, RERUN, RERUN, NOTIFIED], [0, 1, 0, 7_000]),
        ([*START, RERUN, NOTIFIED, RERUN | {"job": "good"}], [0, 0, 1, 7_000]),
        ([*START, RERUN, NOTIFIED | {"job": "good"}], [1, 0, 1, None]),
        (START[:1], [None] * 4),
        ([{"do": "readiness", "problems": ["a"]}, {"do": "readiness", "problems": ["a", "b"]}], [2]),
        ([{"do": "begin"}], []),
    ],
)
def test_the_drill_and_the_verifier_compute_the_expected_goal_results(journal, results):
    found = {name: value for name, _, value in witness_goals(read_scenario("quick").scenario, journal)}
    witnessed = Witnessed()
    for line in journal:
        witnessed.read(line)
    assert list(found.values()) == results
    assert witnessed.results() == found


def test_production_needs_every_receiver_and_action_at_both_sites():
    whole = ProcessReport("p", "", 0, 0, "", receivers=("pager",), actions=("acme/rerun",))
    disabled = ProcessReport("q", "", 0, 0, "", failures=(Failure("RECEIVER_DISABLED", "pager", "pager is off", 0),))
    assert readiness_problems({"primary": [whole], "dr": [whole]}, ["pager"]) == []
    assert len(readiness_problems({"primary": [], "dr": []}, ["pager"])) == 2
    assert readiness_problems({"primary": [whole, disabled], "dr": []}, ()) == [
        "no running executor at dr reports the action acme/rerun",
        "no running validator at dr reports the receiver pager",
        "pager is off",
    ]
