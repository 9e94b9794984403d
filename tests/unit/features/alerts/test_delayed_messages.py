"""What people are told if their message is delayed until its job has recovered, while the alert stays open."""

from contextlib import closing

import pytest

from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.mail_text import mail_text
from finality.features.alerts.try_receivers import sample_news
from support.api.alert_case import MINUTE
from support.api.team_case import TeamCase


@pytest.fixture
def case():
    with closing(TeamCase("webhook", recipients=("#all",))) as case:
        yield case


def flap(case, times):
    for _ in range(times):
        for change in (case.fail, case.recover):
            change("load")
            case.run(MINUTE, 10_000)


@pytest.mark.parametrize("failures", [2, 3, 4])
def test_a_first_message_says_that_the_job_has_recovered_and_the_next_failure_is_sent(case, failures):
    case.slack.closed["#all"] = "ekm_access_denied"
    flap(case, failures)
    case.slack.closed.clear()
    case.run(MINUTE, 5_000)
    (message,) = case.slack.channels["#all"]
    assert message.colour == "green"
    assert message.replies == []
    assert message.text.startswith("Recovered, but still watched: load (acme) is OK again")
    assert "disk full" in message.text
    case.fail("load")
    case.run(MINUTE, 5_000)
    assert message.colour == "red"
    assert len(message.replies) == 1


def test_a_delayed_update_about_a_relapse_mentions_the_recovery(case):
    flap(case, 2)
    case.slack.closed["#all"] = "ekm_access_denied"
    flap(case, 1)
    case.slack.closed.clear()
    case.run(MINUTE, 5_000)
    message = case.slack.channels["#all"][-1]
    assert message.colour == "red"
    assert "OK again for now" not in message.text
    assert ["OK again for now" in reply.text for reply in message.replies] == [True]


def test_a_mail_lists_the_runs_of_a_series_newest_first():
    runs = (("load", 62), ("sync", 70), ("load", 55), ("load", 58))
    jobs = tuple(BrokenJob(f"{name}-{minute}", {}, {}, minute * MINUTE, 1, series=name) for name, minute in runs)
    lines = mail_text(sample_news("", 0)._replace(mark="", jobs=jobs)).splitlines()
    assert [line.split()[1] for line in lines if "Key:" in line] == ["load-62", "load-58", "load-55", "sync-70"]
