"""What an alert's title claims about an upstream job of which no run is known."""

import pytest

from finality.features.across_runs.evidence_sender import EvidenceSender
from support.across_runs.dependent_runs import MINUTE


@pytest.mark.parametrize(("has_gap", "claim"), [(False, "had not run"), (True, "is not known to have run")])
def test_the_title_claims_no_upstream_run_only_without_an_ingest_gap(watched, has_gap, claim):
    site = watched(load={}, report={"after": [{"series": "load"}]})
    site.sender = EvidenceSender(site.jobs, site, site, has_gap=lambda since, until: has_gap)
    site.run("report")
    site.wait(MINUTE)
    site.wait(20 * MINUTE)

    assert site.sent() == ["UNPROVEN" if has_gap else "VIOLATED"]
    assert site.bodies[0]["data"]["summary"].startswith(f"load (default) {claim}")
