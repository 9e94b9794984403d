"""Each branch of a GitHub series fails and recovers by itself, and only a lasting one holds its alert open."""

import pytest

from support.across_runs.dependent_runs import SECOND
from support.across_runs.watched_site import HOUR

BY_SERIES = {"alerts": {"groupBy": "series"}}


def build(site, branch, phase, source="github", **labels):
    """Let a run start and end, and return what was sent."""
    site.wait(SECOND)
    event = {"job": f"default/{source}/prod/run/{site.time}", "name": "ci", "labels": {"branch": branch, **labels}}
    site.end(event | {"start": str(site.time), "precision": "ns"}, phase)
    return site.sent()


def test_only_its_own_branch_recovers_a_failure(watched):
    site = watched(ci=BY_SERIES)
    assert build(site, "main", "FAILED") == ["VIOLATED"]
    assert build(site, "fix", "SUCCEEDED") == []
    assert site.series("ci").status == "failing"
    assert build(site, "main", "SUCCEEDED") == ["recovered"]


@pytest.mark.parametrize(
    ("fold", "spec", "source"), [(6, {}, "github"), (7, {"splitBy": []}, "github"), (7, {}, "own")]
)
def test_branches_count_together_in_older_runs_other_sources_or_on_request(watched, fold, spec, source):
    site = watched(ci=BY_SERIES | spec)
    assert build(site, "main", "FAILED", source) == ["VIOLATED"]
    assert build(site, "fix", "SUCCEEDED", source) == ["recovered"]


@pytest.mark.parametrize(
    ("branch", "earlier_labels", "sent"),
    [
        ("fix", {}, ["aged"]),
        ("main", {}, []),
        ("master", {}, []),
        ("trunk", {"default_branch": "true"}, []),
        ("trunk", {"trigger": "scheduled"}, []),
    ],
)
def test_the_failure_of_a_one_off_branch_leaves_its_alert(watched, branch, earlier_labels, sent):
    site = watched(ci=BY_SERIES)
    build(site, "other", "SUCCEEDED", trigger="scheduled")
    build(site, branch, "SUCCEEDED", **earlier_labels)
    assert build(site, branch, "FAILED") == ["VIOLATED"]
    site.wait(2 * HOUR)
    assert site.sent() == sent
