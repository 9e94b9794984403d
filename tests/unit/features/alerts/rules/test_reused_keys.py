"""A key that the state machine has forgotten stands for a new run when it is used again."""

from finality.core.jobs.ageing.eviction import evict_old_jobs
from support.across_runs.dependent_runs import MINUTE
from support.across_runs.watched_site import DAY


def test_a_new_run_is_not_taken_for_the_recovered_miss_that_had_its_key(watched):
    site = watched(db={"alerts": {"groupBy": "series"}})
    state = site.parts[0].fold.state
    state.memory = DAY
    old = site.run("db", "FAILED")
    assert site.sent() == ["VIOLATED"]
    site.run("db")
    assert site.sent() == ["recovered"]
    site.wait(2 * DAY)
    site.wait(2 * DAY)
    evict_old_jobs(state)
    new = site.end({"job": old.job, "series": "db", "start": str(site.time - MINUTE)}, "FAILED")
    assert new.kind == "outcome"
    assert site.sent() == ["VIOLATED"]
