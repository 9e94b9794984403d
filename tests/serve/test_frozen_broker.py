"""The queries that someone on call needs still answer through the API while the broker or Redis is frozen."""

import pytest

from support.waiting import until

pytestmark = pytest.mark.release
WARNING = "warning: the API cannot refresh its data"


def test_queries_answer_with_their_age_and_changes_are_rejected(teams, stack1):
    acme = teams.populate("acme")
    assert teams.remote("rollouts start acme-next.yaml").code == 0
    assert "payroll" in teams.remote("rollouts status").out
    expected = {
        "jobs list": acme["job"],
        f"jobs show {acme['job']}": "VIOLATED",
        "alerts list": acme["alert"],
        f"alerts why {acme['job']}": "acme: ",
        "contracts list": "payroll",
        "contracts expected": "ledger",
        "rollouts status": "payroll",
        "sources show": "payments",
    }
    (broker,) = stack1.brokers()
    broker.pause()
    try:
        answers = {line: teams.remote(line) for line in expected}
        rejected = [teams.remote(line) for line in (f"alerts acknowledge {acme['alert']}", "report --check")]
    finally:
        broker.resume()
    for line, text in expected.items():
        done = answers[line]
        assert done.code == 0, (line, done)
        assert text in done.out, (line, done)
        assert done.err.count(WARNING) == 1, (line, done)
    assert "history is unavailable" in answers[f"jobs show {acme['job']}"].err
    assert [done.code for done in rejected] == [3, 3], rejected
    assert "cannot reach Kafka, so it has rejected this request" in rejected[0].err

    until(lambda: WARNING not in teams.remote("alerts list").err, "current answers")
    assert "acknowledged by" not in teams.remote("alerts list").out
    assert teams.remote(f"alerts acknowledge {acme['alert']} --comment restoring").code == 0
    assert ": restoring" in teams.remote("alerts list").out


def test_queries_say_that_results_are_missing_while_redis_is_frozen(teams, stack1):
    job = "acme/canonical/prod/run/unseen"
    stack1.redis.pause()
    try:
        teams.root.send([{"job": job, "phase": "FAILED"}])
        until(lambda: WARNING in teams.remote("jobs list").err, "the warning")
    finally:
        stack1.redis.resume()
    until(lambda: WARNING not in teams.remote("jobs list").err, "current answers")
    teams.served.shows(job, "VIOLATED")
