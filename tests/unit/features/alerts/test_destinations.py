"""Alerts reach the channels and addresses that teams have chosen, and only those that the site allows."""

from contextlib import closing

import pytest
from aiosmtpd.controller import Controller
from msgspec.structs import replace

from finality.core.errors import UsageError
from finality.features.alerts.tenant_receivers import destination_problems
from finality.features.series.destinations import require_allowed
from finality.lab.stack.tcp_ports import choose_ports
from finality.settings import ReceiverOptions
from support.api.alert_case import HOUR, MINUTE
from support.api.team_case import TeamCase
from support.web.inbox import Inbox


@pytest.fixture
def case():
    with closing(TeamCase("webhook")) as case:
        yield case


@pytest.fixture
def inbox(case):
    server = Controller(Inbox(), hostname="127.0.0.1", port=choose_ports(1)[0], ready_timeout=60)
    server.start()
    url = f"smtp://127.0.0.1:{server.port}"
    case.receivers["mail"] = ReceiverOptions("email", url, sender="f@example.com", allow={"acme": ("example.com",)})
    case.restart()
    yield server.handler
    server.stop()


def counts(case):
    return {name: len(messages) for name, messages in case.slack.channels.items() if messages}


def states(case, job):
    return {name: receipt.state for name, receipt in case.receipts(job).items()}


def problem_of(case, destination):
    return destination_problems(case.receivers, "acme", [destination], case.kept.notes, case.wall_ns())[destination]


def faults(case):
    return [(row.name, row.tenant) for row in case.alerting.receivers() if row.fault]


def test_destinations_add_to_the_receivers_and_each_has_its_receipt(case, inbox):
    case.notify("load", "#data", "a@example.com", "b@example.com")
    case.notify("nightly", "#billing", "#data", kind="contract")
    load = case.fail("load", receivers=("webhook",))
    other = case.fail("other")
    case.run(10_000)
    assert states(case, load) == dict.fromkeys(
        ["webhook", "#data", "#billing", "a@example.com", "b@example.com"], "sent"
    )
    assert states(case, other) == dict.fromkeys(["webhook", "#data", "#billing"], "sent")
    assert counts(case) == {"#data": 2, "#billing": 2}
    assert sorted(inbox.recipients) == [("a@example.com",), ("b@example.com",)]
    assert len(case.servers["webhook"].notifications) == 2
    assert case.slack.throttled == 0


def test_a_destination_gets_only_its_own_series_of_a_contract_alert(case):
    case.notify("load", "#data")
    case.notify("invoices", "#billing")
    case.fail("invoices", by_series=False, message="KeyError: iban")
    case.fail("load", by_series=False)
    case.run(10_000)
    (message,) = case.slack.channels["#data"]
    assert [word in message.text for word in ("load", "disk full", "invoices", "iban")] == [True, True, False, False]


def test_a_new_destination_gets_an_open_alert_and_a_removed_one_only_its_end(case):
    case.notify("load", "#data")
    case.fail("load", remind_ms=HOUR)
    case.run(10_000)
    case.notify("load", "#billing")
    case.run(HOUR + 2 * MINUTE, MINUTE)
    case.recover("load")
    case.run(10_000)
    threads = [case.slack.channels[name][0] for name in ("#data", "#billing")]
    assert [(len(one.replies), one.colour) for one in threads] == [(1, "green"), (2, "green")]


def test_a_condition_reaches_destinations_but_a_request_for_approval_does_not(case):
    case.notify("load", "#data")
    case.fail("load", "APPROVAL", by_series=False)
    case.fail("load", "AT_RISK", by_series=False)
    case.run(10_000)
    (message,) = case.slack.channels["#data"]
    assert message.colour == "amber"
    case.alerting.only("AT_RISK", ())
    case.run(10_000)
    assert message.colour == "green"
    assert len(message.replies) == 1


def test_a_stored_destination_outside_the_list_gets_nothing(case, inbox):
    outside = ("#beta", "#all", "a@beta.example", "a@eu.example.com", "a@beta.example,b@example.com", "a%b@example.com")
    case.notify("load", *outside)
    case.notify("load", "a@example.com", "#data", tenant="beta")
    job = case.fail("load")
    case.fail("load", "DRIFT")
    case.fail("load", tenant="beta")
    case.run(10_000)
    assert case.slack.requests == []
    assert inbox.messages == []
    assert states(case, job) == {"webhook": "sent", **dict.fromkeys(outside, "failed")}
    assert "does not allow tenant acme" in case.receipts(job)["#beta"].detail
    assert sorted(tenant for _, tenant in faults(case)) == ["acme"] * 3 + ["beta"] * 2


def test_after_the_list_shrinks_a_destination_gets_no_retry_update_edit_or_ending(case, inbox):
    case.notify("load", "#data", "a@example.com")
    inbox.replies += ["451 later"] * 20
    first = case.fail("load")
    case.run(10_000)
    assert states(case, first) == {"webhook": "sent", "#data": "sent", "a@example.com": "pending"}
    inbox.replies.clear()
    case.receivers["bot"] = replace(case.receivers["bot"], allow={"acme": ("#billing",), "beta": ("#data",)})
    case.receivers["mail"] = replace(case.receivers["mail"], allow={"acme": ("example.org",)})
    case.restart()
    second = case.fail("load")
    case.run(2 * MINUTE, 10_000)
    case.recover("load")
    case.run(MINUTE, 10_000)
    assert case.slack.requests == ["chat.postMessage"]
    assert inbox.messages == []
    assert states(case, first)["a@example.com"] == "failed"
    assert states(case, second)["#data"] == "failed"
    assert "no longer allows" in problem_of(case, "#data")


def test_a_refused_destination_is_reported_and_holds_up_no_other(case, inbox):
    case.notify("load", "#data", "#gone", "left@example.com")
    inbox.refusals["left@example.com"] = "550 no such user at mx1.internal"
    job = case.fail("load")
    case.run(MINUTE)
    assert states(case, job) == {"webhook": "sent", "#data": "sent", "#gone": "failed", "left@example.com": "failed"}
    assert case.receipts(job)["#gone"].detail.endswith(": channel_not_found")
    assert "channel_not_found" in problem_of(case, "#gone")
    assert "550 (the mail server does not know" in problem_of(case, "left@example.com")
    assert problem_of(case, "#data") == ""
    assert sorted(faults(case)) == [("#gone of tenant acme", "acme"), ("left@example.com of tenant acme", "acme")]
    assert len(case.slack.requests) == 2
    case.notify("load", "#data")
    case.run(1_000)
    assert faults(case) == []


def test_a_rejected_token_is_the_fault_of_the_receiver_and_loses_nothing(case):
    case.notify("load", "#data")
    token = case.slack.token
    case.slack.token = "another"
    job = case.fail("load")
    case.run(30_000)
    assert ("bot", "") in faults(case)
    case.slack.token = token
    case.run(30_000)
    assert (states(case, job)["#data"], counts(case), faults(case)) == ("sent", {"#data": 1}, [])


def test_the_many_addresses_of_one_tenant_do_not_delay_another(case, inbox):
    case.receivers["mail"] = replace(case.receivers["mail"], allow={"acme": ("example.com",), "beta": ("b.example",)})
    case.restart()
    case.notify("load", *[f"a{number}@example.com" for number in range(30)])
    case.notify("load", "b@b.example", tenant="beta")
    case.fail("load")
    case.fail("load", tenant="beta")
    case.run(8_000)
    assert ("b@b.example",) in inbox.recipients[:3]


def test_the_text_of_a_job_adds_no_mail_header_or_recipient(case, inbox):
    text = "x\r\nBcc: spy@beta.example\r\n\r\n.\r\nRCPT TO:<spy@beta.example>\u2028To: =?utf-8?q?=0ACc:_spy?="
    case.notify("nightly", "a@example.com", kind="contract")
    case.fail("plain")
    case.run(5_000)
    case.fail(text, name=text, message=text, text=text)
    case.run(5_000)
    plain, hostile = inbox.messages
    assert hostile.keys() == plain.keys()
    assert hostile["To"] == "a@example.com"
    assert inbox.recipients == [("a@example.com",)] * 2
    assert hostile.get_content_type() == "text/plain"


def test_a_route_to_a_receiver_without_recipients_falls_back_to_all_receivers(case):
    job = case.fail("load", receivers=("bot",))
    case.run(5_000)
    assert states(case, job) == {"webhook": "sent"}
    assert case.slack.requests == []


def test_a_configuration_without_receivers_makes_no_claim_about_the_site(case):
    with pytest.raises(UsageError, match=r"has no alert receivers; add .* to finality.toml.* use --api URL"):
        require_allowed({}, "acme", ["#data"])
    problems = destination_problems({}, "acme", ["#data"], case.kept.notes, case.wall_ns())
    assert problems["#data"].endswith("cannot be checked.")


def test_a_new_destination_fails_since_its_first_message_and_not_since_the_alert_opened(case):
    case.fail("load")
    case.run(30 * MINUTE)
    added = case.now
    case.notify("load", "#gone")
    case.fail("load")
    case.run(10 * MINUTE)
    for _ in range(2):
        (failing,) = [row for row in case.alerting.receivers() if row.fault]
        assert added <= failing.failing_since <= case.now
        case.restart()
        case.run(1_000)
