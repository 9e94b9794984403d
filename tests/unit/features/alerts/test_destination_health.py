"""When failing destinations count against their receiver, which stops the heartbeat of the whole site."""

from contextlib import closing

import pytest

from finality.features.alerts import smtp_post
from finality.features.alerts.tenant_receivers import RECEIVER_TESTS, ReceiverTest
from finality.settings import ReceiverOptions
from support.api.alert_case import MINUTE
from support.api.team_case import TeamCase


@pytest.fixture
def case(request):
    """The parameter lists the receivers with recipients of their own."""
    with closing(TeamCase(*getattr(request, "param", ["webhook"]))) as case:
        case.notify("load", "#data")
        case.notify("load", "#beta", tenant="beta")
        yield case


def failing(case):
    """The receivers whose faults stop the heartbeat."""
    case.run(2 * MINUTE, 5_000)
    return [row.name for row in case.alerting.receivers() if row.fault and not row.tenant]


def test_one_tenants_channel_does_not_count_while_another_receiver_works(case):
    case.slack.closed["#beta"] = "ekm_access_denied"
    case.fail("load", tenant="beta")
    assert failing(case) == []
    assert [row.tenant for row in case.alerting.receivers() if row.fault] == ["beta"]


@pytest.mark.parametrize("case", [[]], indirect=True)
@pytest.mark.parametrize("tenants", [("acme", "beta"), ("beta", "acme")])
def test_one_tenants_channel_does_not_count_while_another_channel_works(case, tenants):
    case.slack.closed["#beta"] = "ekm_access_denied"
    for tenant in tenants:
        case.fail("load", tenant=tenant)
        case.run(10_000)
    assert failing(case) == []


def test_the_channels_of_two_tenants_count_until_a_message_gets_through(case):
    case.slack.closed |= dict.fromkeys(["#data", "#beta"], "service_unavailable")
    case.fail("load")
    case.fail("load", tenant="beta")
    assert failing(case) == ["bot"]
    case.notify("invoices", "#billing")
    case.fail("invoices")
    assert failing(case) == []


@pytest.mark.parametrize("case", [[]], indirect=True)
@pytest.mark.parametrize("code", [421, 450, 451, 452])
def test_a_mail_server_that_defers_everything_counts_if_it_is_the_only_way_out(case, monkeypatch, code):
    reply = smtp_post.Reply(code, "queue file write error")
    monkeypatch.setattr(smtp_post, "smtp_post", lambda *_: reply)
    allow = {"acme": ("example.com",)}
    case.receivers["mail"] = ReceiverOptions("email", "smtp://127.0.0.1:9", sender="f@example.com", allow=allow)
    case.restart()
    case.notify("load", "data@example.com")
    case.fail("load")
    assert failing(case) == ["mail"]
    reply = smtp_post.Reply(250, "accepted", True)
    assert failing(case) == []


@pytest.mark.parametrize("case", [[]], indirect=True)
@pytest.mark.parametrize("error", ["ekm_access_denied", "invalid_auth"])
@pytest.mark.parametrize("recovers", [False, True])
def test_a_fault_is_forgotten_when_nothing_is_left_to_send(case, error, recovers):
    case.slack.closed["#data"] = error
    case.fail("load")
    assert failing(case) == ["bot"]
    case.notify("load")
    if recovers:
        case.recover("load")
    assert failing(case) == []


def destinations(case):
    case.run(MINUTE, 5_000)
    return [row.name.split()[0] for row in case.alerting.receivers() if row.tenant]


@pytest.mark.parametrize("error", ["is_archived", "ekm_access_denied"])
@pytest.mark.parametrize("remedy", ["alert", "test", "removal"])
def test_a_destination_fails_until_it_accepts_a_message_or_is_not_used(case, error, remedy):
    case.slack.closed["#data"] = error
    for change in (case.fail, case.recover, lambda _: case.restart(), case.fail, case.recover):
        change("load")
        assert destinations(case) == ["#data"]
    case.slack.closed.clear()
    if remedy == "alert":
        case.notify("other", "#data")
        case.fail("other")
    elif remedy == "test":
        RECEIVER_TESTS.put(case.kept.notes, "acme/#data", ReceiverTest("acme", "#data", case.now, True), case.wall_ns())
    else:
        case.notify("load")
    assert destinations(case) == []
    case.restart()
    assert destinations(case) == []


def test_one_failing_destination_neither_hides_nor_ends_another(case):
    case.slack.closed |= dict.fromkeys(["#data", "#billing"], "is_archived")
    case.notify("invoices", "#billing")
    case.fail("invoices")
    case.run(MINUTE, 5_000)
    case.fail("load")
    assert destinations(case) == ["#billing", "#data"]
