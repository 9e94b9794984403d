"""A slot's run is reported so late that a make-up run has started too."""

import pytest

from finality.core.event import ORDER_LABEL
from support.across_runs.dependent_runs import MINUTE, run
from support.across_runs.run_counts import alerts_status_and_report
from support.across_runs.watched_site import HOUR, MIDNIGHT

SLOT = MIDNIGHT + 2 * HOUR
TERMS = {
    "expect": {"cron": "0 2 * * *", "grace": "5m"},
    "compensations": [{"on": "VIOLATED", "action": "again", "budget": 1, "expires": "1h"}],
    "alerts": {"groupBy": "series"},
}


@pytest.mark.parametrize("is_success_first", [False, True])
@pytest.mark.parametrize(("ended_minutes", "ending", "status"), [(3, ["recovered"], "ok"), (12, [], "failing")])
def test_a_make_up_run_recovers_the_late_run_if_it_started_after_its_miss(
    watched, is_success_first, ended_minutes, ending, status
):
    site = watched(db=TERMS)
    site.until(SLOT + 10 * MINUTE)
    request = site.parts[0].fold.state.requests.last(site.entries[0]["job"]).id
    make_up = site.start("db", labels={ORDER_LABEL: request}, repairs=request)
    site.wait(5 * MINUTE)
    success = [make_up | {"phase": "SUCCEEDED", "at": str(site.time)}]
    late = run("db", "late", SLOT, SLOT + ended_minutes * MINUTE, "CANCELLED", slot=str(SLOT))
    for events in (success, late) if is_success_first else (late, success):
        site.send_events(events)
        site.wait(MINUTE)
    assert (site.sent() + site.sent(), site.series("db").status) == (["VIOLATED", *ending], status)


@pytest.mark.parametrize("phase", ["CANCELLED", "RUNNING"])
@pytest.mark.parametrize(("started_minutes", "category"), [(1, "repaired"), (7, "missed")])
def test_a_late_success_counts_whatever_becomes_of_the_make_up_run(watched, phase, started_minutes, category):
    site = watched(db=TERMS)
    site.until(SLOT + 10 * MINUTE)
    request = site.parts[0].fold.state.requests.last(site.entries[0]["job"]).id
    make_up = site.start("db", labels={ORDER_LABEL: request}, repairs=request)
    site.send_events(run("db", "late", SLOT + started_minutes * MINUTE, SLOT + 8 * MINUTE, slot=str(SLOT)))
    site.wait(MINUTE)
    site.event(make_up | {"phase": phase, "at": str(site.time)})
    site.wait(2 * HOUR)
    assert alerts_status_and_report(site) == (["VIOLATED", "recovered"], "ok", [category])
