"""A run's label can name any action request, so its error must stay within its own tenant."""

import pytest

from finality.features.alerts.rules.misses_from_entries import _add_error
from finality.index.runs import StoredRun
from support.across_runs.dependent_runs import MINUTE


@pytest.mark.parametrize(("tenant", "shown"), [("default", "disk full"), ("other", "")])
def test_only_its_own_tenant_gets_the_error_of_a_rerun(watched, tenant, shown):
    site = watched(load={"limits": {"runTime": "1m"}})
    job = site.start("load")["job"]
    site.wait(5 * MINUTE)
    site.wait(5 * MINUTE)
    outbox = site.case.alerting.outbox

    _add_error(job, StoredRun(job=f"{tenant}/canonical/prod/run/again", message="disk full"), outbox)

    assert outbox.misses.latest("subject", job).run.message == shown
