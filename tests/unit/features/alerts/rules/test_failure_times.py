"""A failure is reported late and its retry is cancelled, so only the input log says when it happened."""

import pytest

from support.across_runs.dependent_runs import MINUTE, SECOND

RETRY = {"settle": "5m"}
RERUN = {"settle": "2m", "compensations": [{"on": "VIOLATED", "action": "again", "budget": 1, "expires": "5m"}]}


def play(watched, terms, failed_s, is_success_first):
    """Return the notifications and the status.

    The failure happens `failed_s` after the start of a run that will succeed.
    """
    site = watched(db=terms | {"alerts": {"groupBy": "series"}})
    failing = site.start("db", attempt=1)
    site.wait(MINUTE)
    good = site.start("db")
    times = {} if failed_s is None else {"at": str(site.time + failed_s * SECOND)}
    site.wait(30 * SECOND)
    site.event({"job": failing["job"], "attempt": 1, "phase": "FAILED"} | times)
    site.wait(3 * MINUTE)
    retry = {"job": failing["job"], "attempt": 2, "start": str(site.time)}
    site.event(retry | {"phase": "RUNNING", "at": str(site.time)})
    endings = [(good, "SUCCEEDED"), (retry, "CANCELLED")]
    sent = []
    for run, phase in endings if is_success_first else reversed(endings):
        site.wait(10 * SECOND)
        site.end(run, phase)
        site.wait(6 * MINUTE)
        sent += site.sent()
    return sent + site.sent(), site.series("db").status


@pytest.mark.parametrize("terms", [RETRY, RERUN])
@pytest.mark.parametrize("is_success_first", [False, True])
@pytest.mark.parametrize(("failed_s", "ending"), [(-1, ["recovered"]), (1, []), (None, [])])
def test_only_a_success_that_started_after_the_failure_recovers_it(watched, terms, is_success_first, failed_s, ending):
    assert play(watched, terms, failed_s, is_success_first) == (["VIOLATED", *ending], "ok" if ending else "failing")


def test_a_mass_cancellation_recovers_too(watched):
    site = watched(db=RETRY | {"alerts": {"groupBy": "series"}})
    jobs = [site.start("db", attempt=1)["job"] for _ in range(100)]
    site.wait(MINUTE)
    failed = str(site.time - SECOND)
    site.run("db")
    for job in jobs:
        site.event({"job": job, "attempt": 1, "phase": "FAILED", "at": failed})
        site.event({"job": job, "attempt": 2, "phase": "CANCELLED", "at": str(site.time)})
    for minutes in (1, 6, 1):
        site.wait(minutes * MINUTE)
    assert (site.sent() + site.sent(), site.series("db").status) == (["VIOLATED", "recovered"], "ok")
