"""The Slack bot keeps one message for each incident. The Web API is the stand-in in `support/web/slack_api.py`."""

import json
import time
from contextlib import closing

import pytest

from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS, Acknowledgement
from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.audit_notifications import news_of_change
from finality.features.alerts.http_post import http_post
from finality.features.alerts.listing import Listed, alert_row
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.receivers.alertmanager import Alertmanager
from finality.features.alerts.receivers.factory import kind_of
from finality.features.alerts.receivers.pagerduty import PagerDuty
from finality.features.alerts.receivers.standard_webhook import webhook_body
from finality.features.alerts.slack_threads import MESSAGES
from finality.features.alerts.try_receivers import try_receivers
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.features.series.profile import Profile
from finality.settings import AlertOptions, ReceiverOptions
from finality.site.audit.changes import change_of
from support.api.alert_case import HOUR, MINUTE
from support.api.team_case import TeamCase
from support.web.slack_api import TOKEN, SlackApiServer

RUNBOOK = "https://wiki.example.com/load"


@pytest.fixture
def case():
    with closing(TeamCase(recipients=("#all",))) as case:
        yield case


def open_incident(case, **fields):
    job = case.fail("load", **fields)
    case.run(5_000)
    (message,) = case.slack.channels["#all"]
    return job, message


def acknowledge(case):
    (alert,) = case.alerting.outbox.alerts.values()
    ACKNOWLEDGEMENTS.put(case.kept.notes, alert.id, Acknowledgement(alert.opened, "dana", case.now), case.wall_ns())
    case.run(3_000)
    return alert


def add_bot(site):
    server = site.case.servers["bot"] = SlackApiServer(lambda: site.case.now, "#all")
    server.release = lambda: None
    site.use_receivers(bot=ReceiverOptions("slack", server.url, TOKEN, recipients=("#all",)))
    return server.channels["#all"]


def pass_minutes(site, minutes):
    for _ in range(minutes):
        site.wait(MINUTE * 10**6)
        site.sent()


@pytest.mark.parametrize("restarts", [False, True])
def test_an_incident_edits_one_message_and_posts_updates_in_its_thread(case, restarts):
    between = case.restart if restarts else lambda: None
    _, message = open_incident(case, by_series=False, profile=Profile("data", runbook=RUNBOOK))
    assert message.colour == "red"
    assert "OSError: disk full" in message.text
    between()
    alert = acknowledge(case)
    assert message.colour == "blue"
    assert "Acknowledged by: dana" in message.text
    assert message.replies == []
    page = f"https://finality.example.com/alerts?id={alert.id}"
    assert message.buttons == {"Open the incident": page, "Runbook": RUNBOOK}
    between()
    case.fail("report", by_series=False, message="KeyError: day")
    case.run(MINUTE, 5_000)
    (update,) = message.replies
    assert "KeyError: day" in update.text
    assert message.colour == "red"  # The acknowledgement does not cover the failure of another series.
    assert "dana" not in message.text
    assert "report" in message.text
    assert not message.text.startswith("Update")
    between()
    case.recover("load")
    case.recover("report")
    case.run(5_000)
    assert message.colour == "green"
    assert "dana" not in message.text
    assert "Error: " in message.text
    assert [reply.colour for reply in message.replies] == ["red", "green"]
    between()
    case.run(HOUR, 10 * MINUTE)
    assert case.slack.channels["#all"] == [message]
    assert message.edits in (3, 4)  # The end of the acknowledgement can be an edit of its own.
    assert case.slack.throttled == 0


def test_an_incident_that_returns_gets_a_new_message_and_needs_a_new_acknowledgement(case):
    open_incident(case)
    acknowledge(case)
    case.recover("load")
    case.run(5_000)
    case.fail("load")
    case.run(10_000)
    assert [message.colour for message in case.slack.channels["#all"]] == ["green", "red"]


@pytest.mark.parametrize("by_series", [False, True])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_flapping_job_sends_few_messages_and_none_stays_green_while_it_fails(case, by_series, restarts):
    colours = []
    for number in range(5):
        case.fail("load", by_series=by_series, message=f"OSError: number {number}")
        case.run(MINUTE, 5_000)
        colours.append(case.slack.channels["#all"][-1].colour)
        case.recover("load")
        case.run(MINUTE, 5_000)
        colours.append(case.slack.channels["#all"][-1].colour)
        if restarts:
            case.restart()
    assert colours == ["red", "green", "red", "green", *["red"] * 6]
    _, returned = case.slack.channels["#all"]
    assert ["number 2" in reply.text for reply in returned.replies] == [True]
    case.run(HOUR, 5 * MINUTE)
    case.run(5_000)
    assert returned.colour == "green"
    assert [reply.colour for reply in returned.replies] == ["red", "green"]


def test_a_job_that_fails_again_beside_another_is_announced_once(case):
    _, message = open_incident(case, by_series=False)
    for _ in range(4):
        case.fail("report", by_series=False)
        case.run(MINUTE, 5_000)
        case.recover("report")
        case.run(MINUTE, 5_000)
    assert len(message.replies) == 2


@pytest.mark.parametrize("is_over", [False, True])
def test_a_redaction_edits_the_message_its_replies_and_its_note(case, is_over):
    job, message = open_incident(case, message="login failed for hunter2", remind_ms=HOUR)
    case.run(HOUR + MINUTE, 10 * MINUTE)
    if is_over:
        case.recover("load")
        case.run(5_000)
    case.restart()
    assert ["hunter2" in one.text for one in (message, message.replies[0])] == [True, True]
    REDACTIONS.put(case.kept.notes, job, Redaction("acme"), case.wall_ns())
    case.run(10_000)
    assert "hunter2" not in str([one.arguments for one in (message, *message.replies)])
    assert "hunter2" not in str(MESSAGES.all(case.kept.notes, case.wall_ns()))
    assert "load" in message.text
    assert message.colour == ("green" if is_over else "red")


def test_the_text_of_a_job_adds_no_mention_link_or_button(case):
    text = "<!channel> @channel @here <@U123> <#C1> `<https://evil.example|Open>` *now* https://evil.example &lt;" * 9
    fields = {"name": text, "message": text, "text": text, "url": "https://evil.example/run"}
    case.fail(text, profile=Profile(text, text), **fields)
    case.run(5_000)
    (message,) = case.slack.channels["#all"]
    assert "<!channel>" in message.text
    case.recover(text)
    case.run(5_000)
    for one in (message, *message.replies):
        assert one.mentions_and_links == []
        assert list(one.buttons) == ["Open the incident"]
    assert message.colour == "green"
    assert len(message.replies) == 1


@pytest.mark.parametrize("fault", [429, 503, "service_unavailable", "internal_error", "token_revoked"])
def test_posts_and_edits_are_retried_after_a_passing_fault(case, fault):
    case.slack.faults.append(fault)
    case.fail("load")
    case.run(25_000)
    assert len(case.slack.requests) == (1 if fault == 429 else 2), "Retry-After is 30 seconds"
    case.run(15_000)
    (message,) = case.slack.channels["#all"]
    case.slack.faults.append(fault)
    acknowledge(case)
    assert message.colour == "red"
    case.run(40_000)
    assert message.colour == "blue"
    assert len(case.slack.requests) == 4


def test_an_edit_that_slack_rejects_is_not_repeated_and_the_thread_continues(case):
    _, message = open_incident(case)
    case.slack.faults.append("edit_window_closed")
    acknowledge(case)
    case.run(5 * MINUTE, MINUTE)
    assert case.slack.requests == ["chat.postMessage", "chat.update"]
    case.recover("load")
    case.run(5_000)
    assert len(message.replies) == 1


def test_the_recovery_becomes_a_new_message_if_the_first_was_deleted(case):
    open_incident(case)
    case.slack.channels["#all"].clear()
    acknowledge(case)
    assert MESSAGES.all(case.kept.notes, case.wall_ns()) == {}
    case.recover("load")
    case.run(5_000)
    assert [message.colour for message in case.slack.channels["#all"]] == ["green"]


def test_a_channel_without_threads_gets_the_recovery_as_a_message(case):
    open_incident(case)
    case.slack.faults.append("restricted_action_non_threadable_channel")
    case.recover("load")
    case.run(15_000)
    assert [message.colour for message in case.slack.channels["#all"]] == ["green", "green"]


def test_a_busy_bot_stays_within_the_limits_for_posts_and_edits(case):
    tenants = [f"t{number}" for number in range(60)]
    for tenant in tenants:
        case.fail("load", tenant=tenant)
    case.run(70_000, 500)
    for alert in case.alerting.outbox.alerts.values():
        ACKNOWLEDGEMENTS.put(case.kept.notes, alert.id, Acknowledgement(alert.opened, "dana", case.now), case.wall_ns())
    case.run(100_000, 500)
    assert [message.colour for message in case.slack.channels["#all"]] == ["blue"] * 60
    assert case.slack.throttled == 0


def test_a_message_turns_green_while_its_alert_stays_open_for_another_team(case):
    case.notify("load", "#data")
    case.fail("invoices", by_series=False)
    _, everything = open_incident(case, by_series=False)
    (own,) = case.slack.channels["#data"]
    case.recover("load")
    case.run(10_000)
    assert own.colour == "green"
    assert own.text.startswith("Recovered")
    assert own.replies == []
    assert everything.colour == "red"
    case.fail("load", by_series=False, message="KeyError: day")
    case.run(10_000)
    assert own.colour == "red"
    assert "KeyError: day" in own.text
    edits = own.edits
    case.run(MINUTE)
    assert own.edits <= edits + 1


def test_the_bot_takes_a_test_alert_and_an_audit_entry_without_a_thread():
    with closing(SlackApiServer(lambda: time.time_ns() // 10**6, "#all", "#audit")) as slack:
        bot = ReceiverOptions("slack", slack.url, TOKEN, recipients=("#all",))
        assert [row.is_taken for row in try_receivers(AlertOptions(receivers={"bot": bot}))] == [True, True]
        change = change_of(
            {"owner": "a"}, {"owner": "<!here>"}, id="1", at=1, by="dana", kind="series", tenant="acme", name="load"
        )
        http_post(kind_of("bot", bot, "#audit").post(news_of_change(change), 1), 30)
        (message,) = slack.channels["#audit"]
        assert "<!here>" in message.text
        assert message.mentions_and_links == []


def test_the_message_turns_to_the_series_that_still_fails(case):
    case.fail("a", by_series=False, message="KeyError: a", profile=Profile("team-a", runbook=RUNBOOK))
    case.run(1_000)
    case.fail("b", by_series=False, message="KeyError: b", profile=Profile("team-b"))
    case.run(MINUTE)
    (message,) = case.slack.channels["#all"]
    assert message.text.startswith("b (acme) failed")
    case.recover("b")
    case.run(10_000)
    title, _, owner = message.text.splitlines()
    assert title == "a (acme) failed: KeyError: a"
    assert owner == "Owner: team-a"
    assert message.colour == "red"
    assert message.buttons["Runbook"] == RUNBOOK
    assert message.replies == []
    case.fail("c", by_series=False, message="KeyError: c")
    case.run(MINUTE)
    assert f"Also: a failed: KeyError: a (owner: team-a, runbook: {RUNBOOK})" in message.text


def test_further_runs_with_the_same_error_cause_no_edit(case):
    _, message = open_incident(case)
    for _ in range(3):
        case.fail("load")
        case.run(10_000)
    case.restart()
    case.run(10_000)
    assert message.edits == 0


def test_the_recovery_keeps_the_value_that_missed(case):
    _, message = open_incident(case, message="", owed={"metrics.rows": "> 0"}, got={"metrics.rows": "0"})
    case.recover("load")
    case.run(5_000)
    problem = "The problem was: failed: wrote 0 rows; the contract requires more than 0"
    assert message.colour == "green"
    assert message.text.splitlines()[1:] == [problem]


@pytest.mark.parametrize("name", ["two\nlines", "x" * 200])
def test_a_series_with_an_unusual_name_is_not_listed_as_its_own_dependant(case, name):
    case.fail(name)
    case.run(5_000)
    (message,) = case.slack.channels["#all"]
    assert "ffect" not in message.text
    case.recover(name)
    case.run(5_000)
    assert message.colour == "green"
    assert "ffect" not in message.text


def test_a_redaction_keeps_the_error_of_another_job(case):
    jobs = [case.fail(name, by_series=False, message=f"KeyError: secret-{name}") for name in "ab"]
    case.run(5_000)
    (message,) = case.slack.channels["#all"]
    for job, left in zip(jobs, ([False, True], [False, False]), strict=True):
        REDACTIONS.put(case.kept.notes, job, Redaction("acme"), case.wall_ns())
        case.run(10_000)
        for text in (str(message.arguments), str(MESSAGES.all(case.kept.notes, case.wall_ns()))):
            assert [f"secret-{name}" in text for name in "ab"] == left


def test_a_dependant_has_its_own_error_and_leads_once_the_root_has_recovered(watched):
    dependant = {"owner": "analytics", "runbook": RUNBOOK, "after": [{"series": "src", "within": "1h"}]}
    site = watched(src={"owner": "ingest"}, dep=dependant)
    messages = add_bot(site)
    site.run("src", "FAILED", message="OSError: disk full")
    site.run("dep", "FAILED", message="KeyError: day")
    pass_minutes(site, 2)
    (message,) = messages
    assert message.text.startswith("src (default) failed (1 more job affected): OSError: disk full")
    assert f"Also: dep on prod failed: KeyError: day (owner: analytics, runbook: {RUNBOOK})" in message.text
    site.run("src")
    pass_minutes(site, 1)
    title = "src (default) is OK again, but dep is still failing: KeyError: day"
    lines = message.text.splitlines()
    assert lines[0] == title
    assert lines[-1] == "Owner: analytics"
    assert message.buttons["Runbook"] == RUNBOOK
    (alert,) = site.case.alerting.outbox.alerts.values()
    row = alert_row(Listed(alert, ""))
    assert row["title"] == title
    assert row["error"] == "KeyError: day"
    assert row["root"]["series"] == "src"
    site.run("src", "FAILED", message="OSError: disk full")
    pass_minutes(site, 1)
    assert "OK again" not in message.text


def test_the_message_says_how_late_an_overdue_run_has_ended(watched):
    site = watched(load={"deadline": "2m"})
    messages = add_bot(site)
    started = site.start("load")
    pass_minutes(site, 4)
    (message,) = messages
    assert "had not ended by its 00:02 UTC deadline" in message.text
    site.end(started)
    pass_minutes(site, 1)
    assert " after its 00:02" in message.text


def test_payloads_keep_a_recovered_root_and_title_the_failing_dependant():
    root = BrokenJob("acme/a/b/c/1", {}, {}, 0, 1, series="src", message="OSError: disk full", what="failed")
    dependant = BrokenJob("acme/a/b/c/2", {}, {}, 0, 1, series="dep", message="KeyError: day", what="failed")
    news = AlertNotification("id", 1, True, "acme", "src", "VIOLATED", 1, (root, dependant), 0, 0, "")
    news = news._replace(root=root, is_incident=True, is_root_ok=True, affected=("dep",), affected_count=1)
    title = "src (acme) is OK again, but dep is still failing: KeyError: day"
    data = json.loads(webhook_body(news))["data"]
    assert data["summary"] == title
    assert data["root"]["series"] == "src"
    assert json.loads(PagerDuty("", "key").post(news, 0).body)["payload"]["summary"] == title
    assert json.loads(Alertmanager("http://127.0.0.1:9").post(news, 0).body)[0]["annotations"]["summary"] == title
