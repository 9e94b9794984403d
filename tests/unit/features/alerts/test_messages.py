"""What people read, and what each provider's documents ask of a message."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from finality.features.alerts.receivers.factory import kind_of
from finality.features.alerts.receivers.pagerduty import PagerDuty
from finality.settings import ReceiverOptions
from support.api.alert_case import HOUR, KINDS, MINUTE, ROUTING_KEY, AlertCase, problem
from support.tree import ROOT
from support.web.alert_receivers import SECRET

JOB = "acme/canonical/nightly/training/a%2Fb"


@pytest.fixture
def case() -> Iterator[AlertCase]:
    made = AlertCase(*KINDS)
    yield made
    made.close()


def test_a_message_has_the_job_unmet_requirement_time_and_proof(case: AlertCase) -> None:
    case.alerting.broken(problem(7, case.now, job=JOB))
    case.run(MINUTE)
    lacks = "accuracy was 0.907; the contract requires at least 0.92"
    rest = "since 2025-06-15 15:06 UTC; attempt 3; partition 3, entry 7, chain 76f56ebe…"
    line = f"{lacks}; {rest}"
    title = f"1 job of nightly (acme) missed the contract: {lacks}"
    jobs = "https://finality.example.com/jobs?tenant=acme&contract=nightly&outcome=VIOLATED"
    page = "https://finality.example.com/jobs/acme/canonical/nightly/training/a%252Fb"

    event = case.servers["pagerduty"].bodies[0]
    assert event["payload"]["summary"] == title
    assert event["payload"]["custom_details"]["worst"] == {JOB: line}
    assert event["client_url"] == jobs
    assert event["links"][0]["href"] == page

    (alert,) = case.servers["alertmanager"].bodies[0]
    assert alert["annotations"] == {"summary": title, "description": f"{JOB}: {line}"}
    assert alert["generatorURL"] == jobs

    text = case.servers["slack"].texts[0]  # type: ignore[attr-defined]
    assert text.splitlines() == [title, f"Run: `{JOB}`", "Open in Finality"]

    event = case.servers["webhook"].bodies[0]
    assert event["type"] == "finality.alert.opened"
    assert event["data"]["count"] == 1
    assert event["data"]["summary"] == title
    (job,) = event["data"]["jobs"]
    assert job["owed"] == {"metrics.accuracy": ">= 0.92"}
    assert job["got"] == {"metrics.accuracy": "0.907"}
    assert job["link"] == page
    assert job["attempts"] == 3
    assert job["since"] == "2025-06-15T15:06:40.000Z"


@pytest.mark.parametrize(("cause", "name"), [("DRIFT", "ContractDriftAlert"), ("VIOLATED", "FinalityJobs")])
def test_receivers_can_route_drift_by_its_name(case: AlertCase, cause: str, name: str) -> None:
    case.alerting.broken(problem(7, case.now, cause))
    case.run(MINUTE)
    assert case.servers["alertmanager"].bodies[0][0]["labels"]["alertname"] == name
    assert case.servers["pagerduty"].bodies[0]["payload"]["custom_details"]["name"] == name
    assert case.servers["webhook"].bodies[0]["data"]["name"] == name


def test_the_manuals_example_has_the_members_of_a_real_message(case: AlertCase) -> None:
    (example,) = re.findall(
        r"^```json\n(.*?)^```$", (ROOT / "docs/monitor/RECEIVERS.md").read_text("utf-8"), re.M | re.S
    )
    case.alerting.broken(problem(7, case.now, job=JOB))
    case.run(MINUTE)

    def members(value: Any) -> Any:
        if isinstance(value, dict):
            return {name: members(inner) for name, inner in value.items()}
        return [members(inner) for inner in value] if isinstance(value, list) else type(value)

    assert members(json.loads(example)) == members(case.servers["webhook"].bodies[0])


def test_a_resolution_has_the_duration_and_the_job_count(case: AlertCase) -> None:
    for number in range(12):
        case.alerting.broken(problem(number, case.now, "DRIFT"))
    case.run(90 * MINUTE, MINUTE)
    case.alerting.only("DRIFT", [])
    case.run(MINUTE)
    title = "Resolved after 1 h 30 min: no job of nightly (acme) is overdue any more"
    assert case.servers["webhook"].bodies[-1]["data"].items() >= {"summary": title, "count": 12}.items()
    note = "Note: If a job has missed its contract since then, it has its own alert."
    assert case.servers["slack"].texts[-1] == f"{title}\n{note}\nOpen in Finality"  # type: ignore[attr-defined]
    assert case.servers["alertmanager"].bodies[-1][0]["annotations"]["summary"] == title


@pytest.mark.parametrize(
    "name", ["<!channel>", "*x*", "`*x*` @here", "a & b < c > d &lt;", "_x_ ~y~\n<@U1>", "x" * 500]
)
def test_names_and_values_cannot_inject_slack_markup(case: AlertCase, name: str) -> None:
    """The receiver fails on a control character, and on any mark-up outside of backticks."""
    more = {"job": f"acme/a/b/c/{name}", "owed": {name: name}, "got": {name: name}, "text": name, "proof": name}
    case.alerting.broken(problem(1, case.now, **more)._replace(contract=name, tenant=name))
    case.run(MINUTE)
    (text,) = case.servers["slack"].texts  # type: ignore[attr-defined]
    assert len(text) < 4_000
    assert name[:3].strip("`") in text
    assert all(len(server.notifications) == 1 for server in case.servers.values()), "others take it too"


def test_a_webhook_never_grows_over_its_limit(case: AlertCase) -> None:
    long = {f"{number}" + "ü" * 100: "€" * 100 for number in range(9)}
    for number in range(5):
        case.alerting.broken(problem(number, case.now, owed=long, got=long, job="%" * 500 + str(number), text="€" * 99))
    case.run(MINUTE)
    (event,) = case.servers["webhook"].bodies
    assert event["data"]["count"] == 5
    assert 0 < len(event["data"]["jobs"]) < 5


def test_pagerduty_uses_the_default_url_unless_another_is_configured() -> None:
    """Read only; nothing is sent."""
    chosen = kind_of("oncall", ReceiverOptions("pagerduty", key=ROUTING_KEY))
    assert isinstance(chosen, PagerDuty)
    assert chosen.url == "https://events.pagerduty.com/v2/enqueue"
    other = kind_of("oncall", ReceiverOptions("pagerduty", "https://events.eu.pagerduty.com/v2/enqueue", ROUTING_KEY))
    assert isinstance(other, PagerDuty)
    assert other.url == "https://events.eu.pagerduty.com/v2/enqueue"


def test_no_secret_is_stored_in_the_notes(case: AlertCase) -> None:
    case.servers["webhook"].faults.extend([])
    case.alerting.broken(problem(1, case.now))
    case.run(HOUR, MINUTE)
    kept = b"".join(value or b"" for value in case.kept.notes.lacking("here", case.wall_ns()).values())
    assert b"nightly" in kept
    for secret in (SECRET, ROUTING_KEY, "long-secret"):
        assert secret.encode() not in kept


def test_the_webhook_signature_is_valid_for_non_ascii_and_escaped_text(case: AlertCase) -> None:
    """Also with letters that JSON may write in two ways: what is signed is what is sent."""
    case.alerting.broken(problem(1, case.now, text='é € \U0001f600 / \\ "'))
    case.run(MINUTE)
    event: Any = case.servers["webhook"].bodies[0]
    assert event["data"]["jobs"][0]["text"] == 'é € \U0001f600 / \\ "'
    assert json.loads(msgspec.json.encode(event)) == event
