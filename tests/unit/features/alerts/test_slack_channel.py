"""What the Slack bot shows in the channel itself, and which channels it can use. The Web API is a stand-in."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from finality.core.errors import UsageError
from finality.features.alerts.tenant_receivers import explained
from finality.features.redaction.records import REDACTIONS, Redaction
from finality.features.series.destinations import parse_destination
from support.api.alert_case import HOUR, MINUTE
from support.api.team_case import TeamCase


@pytest.fixture
def case():
    with closing(TeamCase(recipients=("#all",))) as case:
        yield case


def broadcasts(case):
    (message,) = case.slack.channels["#all"]
    return [reply.is_broadcast for reply in message.replies]


def fail(case, series, **fields):
    job = case.fail(series, **fields)
    case.run(2 * MINUTE, 5_000)
    return job


def redact(case, job):
    REDACTIONS.put(case.kept.notes, job, Redaction("acme"), case.wall_ns(), by="dana")
    case.run(10_000)


def test_reminders_and_the_recovery_after_them_reach_the_channel(case):
    fail(case, "load", remind_ms=4 * HOUR)
    case.run(9 * HOUR, 30 * MINUTE)
    case.restart()
    case.recover("load")
    case.run(5_000)
    assert broadcasts(case) == [True, True, True]
    replies = case.slack.channels["#all"][0].replies
    assert ["load" in reply.arguments["text"] for reply in replies] == [True] * 3


def test_a_short_incident_is_one_message_in_the_channel(case):
    fail(case, "load")
    case.recover("load")
    case.run(5_000)
    assert broadcasts(case) == [False]


@pytest.mark.parametrize("restarts", [False, True])
def test_another_failing_series_reaches_the_channel_and_a_repeated_failure_does_not(case, restarts):
    fail(case, "load", by_series=False)
    for series in ("report", "report", "load"):
        if restarts:
            case.restart()
        fail(case, series, by_series=False)
    assert broadcasts(case) == [True]


def test_repeated_failures_do_not_keep_the_reminder_from_the_channel(case):
    for hour in range(10):
        fail(case, "load", remind_ms=4 * HOUR, message=f"OSError: number {hour}")
        case.run(HOUR, 10 * MINUTE)
    assert broadcasts(case).count(True) == 2


def test_a_redaction_edits_the_text_of_a_broadcast(case):
    job = fail(case, "load", message="login failed for hunter2", remind_ms=HOUR)
    case.run(HOUR, 10 * MINUTE)
    (reminder,) = case.slack.channels["#all"][0].replies
    assert "hunter2" in reminder.arguments["text"]
    redact(case, job)
    assert "hunter2" not in str(reminder.arguments)


def test_a_redaction_reaches_a_channel_that_is_no_longer_allowed(case):
    case.notify("load", "#data")
    job = fail(case, "load", message="login failed for hunter2")
    case.receivers["bot"] = replace(case.receivers["bot"], allow={"acme": ("#billing",)})
    case.restart()
    case.recover("load")
    case.run(10_000)
    redact(case, job)
    (message,) = case.slack.channels["#data"]
    assert "hunter2" not in str(message.arguments)
    assert message.colour == "red"
    assert message.replies == []


def test_the_incident_after_a_rejected_recovery_gets_a_new_message(case):
    fail(case, "load")
    case.slack.closed["#all"] = "not_in_channel"
    case.recover("load")
    case.run(5 * MINUTE, 5_000)
    case.slack.closed.clear()
    fail(case, "load")
    assert [(message.colour, message.replies) for message in case.slack.channels["#all"]] == [
        ("green", []),
        ("red", []),
    ]


@pytest.mark.parametrize("prefix", ["", "#"])
def test_channels_can_be_given_by_id(case, prefix):
    case.slack.needs_ids = True
    bot = case.receivers["bot"]
    case.receivers["bot"] = replace(bot, recipients=(f"{prefix}C00000003",), allow={"acme": (f"{prefix}C00000000",)})
    case.restart()
    case.notify("load", parse_destination("C00000000"))
    fail(case, "load")
    case.recover("load")
    case.run(10_000)
    assert [message.colour for name in ("#all", "#data") for message in case.slack.channels[name]] == ["green"] * 2


def test_a_token_that_needs_ids_is_explained(case):
    case.slack.needs_ids = True
    fail(case, "load")
    (health,) = case.alerting.receivers()
    assert "give the channel's ID" in health.fault
    assert "give the channel's ID" in explained(health.fault)


@pytest.mark.parametrize("name", ["#แจ้งเตือน", "#सूचनाएँ", "#données"])
def test_a_channel_name_may_have_vowel_signs(name):
    assert parse_destination(name) == name


@pytest.mark.parametrize("name", ["general", "CRITICALJOBS", "#a b", "#a\u202e"])
def test_an_invalid_channel_name_is_rejected(name):
    with pytest.raises(UsageError, match="not a destination"):
        parse_destination(name)
