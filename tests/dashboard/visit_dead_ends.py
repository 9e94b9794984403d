"""What used to need the command line, at the site of `support/web/virtual_site.py`. It saves screenshots."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

from playwright.sync_api import Browser, expect
from visit_forms import SERIES, ApiUser

JOB = "beta/canonical/prod/run/7"


def _control(user, **fields):
    user.context.request.post(f"{user.base}/control", data={"wait": 30, **fields})


def rejected_record(browser: Browser, base: str) -> list[str]:
    """A team's operator finds its bad record from the overview, reads it, replays it, and corrects it."""
    user = ApiUser(browser, base).invite("on-call", "operator")
    record = json.dumps({"job": JOB, "series": "<b>load", "phase": "SUCCEEDED", "attempt": "first"})
    _control(user, record=record)
    _control(user, record=record.replace("beta", "acme"))
    user.open("/")
    user.follow("See the rejected records")
    expect(user.page.locator("nav [aria-current]")).to_have_text("Rejected")
    expect(user.page.locator("tbody tr")).to_have_count(1)
    user.sees("tbody", JOB)
    user.look_in_all_views("rejected-list")
    user.page.locator("tbody a").click()
    user.sees("#record pre", record)
    user.sees("#remedy", "attempt")
    user.sees("#remedy", "send a corrected copy")
    user.look_in_all_views("rejected-record")

    user.submit("Replay as it is")
    user.sees("#outcome", "The record was replayed")
    user.submit("Replay as it is", error="it was already replayed; select the box")
    user.press("Correct and send…")
    user.press("Send")
    expect(user.dialog.get_by_role("alert")).to_contain_text("attempt")
    user.look_in_all_views("rejected-correction")
    user.dialog.get_by_label("Corrected record").fill(record.replace('"first"', "1"))
    user.press("Send")
    user.sees("#outcome", "The corrected record was accepted")
    user.wait(90)
    user.open(f"/jobs/{JOB}")
    user.sees(".result", "Succeeded")
    user.follow("Rejected")
    expect(user.page.locator("tbody tr")).to_have_count(2)
    return user.wrong


def moved_series(browser: Browser, base: str) -> list[str]:
    """An old bookmark leads to a renamed series, and then to the list from which it is restored."""
    user = ApiUser(browser, base)
    user.store_contract("load")
    for name in ("load", "scratch"):
        user.report(name, "1", "SUCCEEDED")
    user.open(SERIES + "load")
    user.submit("Rename", new_name="import")
    user.sees("h1", "import")
    user.page.goto(user.base + SERIES + "load")
    user.sees("h1", "import")
    user.sees("#content", "Renamed from load")
    expect(user.page.get_by_role("button", name="Edit expectations…")).to_be_visible()

    user.call("POST", "series/delete", {"tenant": "beta", "name": "scratch"})
    user.submit("Delete", reason="only a <b>test")
    user.page.wait_for_url("**/deleted?*")
    user.open("/")
    user.follow("2 deleted series")
    user.sees("tbody", "only a <b>test")
    user.page.goto(user.base + SERIES + "load")
    user.sees(".notice", "import was deleted")
    user.look_in_all_views("deleted")
    user.submit("Restore")
    user.sees("h1", "import")
    return user.wrong


def closed_alert(browser: Browser, base: str) -> list[str]:
    """A closed alert says who closed it and why, also on the page on which it was closed."""
    user = ApiUser(browser, base)
    user.report("load", "1")
    user.open("/alerts")
    user.follow("Details")
    user.submit("Close", comment="a <b>test run")
    user.wait(10)
    user.sees("#alerts", "because beta-admin closed it: a <b>test run")
    user.open("/alerts")
    user.sees("#ended", "because beta-admin closed it: a <b>test run")
    user.look_in_all_views("alerts-closed")
    return user.wrong


def _downloaded_period(user):
    with user.page.expect_download() as download:
        user.dialog.get_by_role("link", name="JSON to verify").click()
    report = json.loads(Path(download.value.path()).read_text())
    return datetime.fromisoformat(report["since"]), datetime.fromisoformat(report["until"])


def report_periods(browser: Browser, base: str) -> list[str]:
    """A report covers a week, a quarter or any other days, and a contract can be removed."""
    user = ApiUser(browser, base)
    user.store_contract("load", objective={"met": "50%"})
    for number, phase in enumerate(("SUCCEEDED", "SUCCEEDED", "FAILED")):
        user.report("load", str(number), phase)
    user.open("/contracts")
    user.look_in_all_views("contracts")
    user.press("Another period…")
    since, until = _downloaded_period(user)
    assert since.weekday() == 0
    assert until - since == timedelta(days=7)
    user.fill(period="Last quarter")
    since, until = _downloaded_period(user)
    assert since.day == 1
    assert since.month % 3 == 1
    assert (until.month - since.month) % 12 == 3
    user.fill(first="2024-02-10", last="2024-02-29")
    assert _downloaded_period(user) == (datetime(2024, 2, 10, tzinfo=UTC), datetime(2024, 3, 1, tzinfo=UTC))
    user.look_in_all_views("report-period")
    user.fill(first="2020-01-01")
    user.dialog.get_by_role("link", name="page").click()
    expect(user.dialog).to_contain_text("the period is longer than 400 days")

    user.open("/contract?tenant=beta&name=load")
    user.sees("#terms", "66.6% so far")
    user.look_in_all_views("contract")
    user.submit("Remove")
    user.sees("#content", "This contract is not applied")
    return user.wrong


def receivers_down(browser: Browser, base: str) -> list[str]:
    """Settings shows a receiver that is down, tests one that only teams choose, and mentions a rejected reload."""
    user = ApiUser(browser, base)
    row = user.page.locator("#receivers tbody tr")
    user.report("earlier", "1")
    _control(user, statuses={"beta": 503})
    user.store_contract("load")
    user.report("load", "1")
    user.report("load", "2", "SUCCEEDED")
    user.call("POST", "summaries/set", {"tenant": "beta", "destination": "#deleted", "every": "00:00"})
    user.wait(200)
    user.open("/settings")
    expect(row.first).to_contain_text("1 alert not delivered")
    expect(row.first).to_contain_text("Error: 503")
    user.submit("Test a destination", error="channel does not exist", destination="#deleted")
    user.wait()
    user.submit("Test a destination", destination="#data-oncall")
    expect(row.last).to_contain_text("Accepted")
    assert user.wait(0)["slack"]

    summaries = user.call("POST", "summaries/list", {})
    summaries[0]["problem"] = "The last summary was not accepted: channel_not_found (the channel does not exist)."
    reload_failed = {"name": "RELOAD_FAILED", "text": "RELOAD_FAILED"}
    user.page.route("**/api/v1/summaries/list", lambda route: route.fulfill(json=summaries))
    user.page.route("**/api/v1/alerts", lambda route: route.fulfill(json=[reload_failed]))
    user.open("/settings")
    user.sees("#content", "A change of the configuration was rejected")
    user.look_in_all_views("settings")
    return user.wrong


def sign_in_again(browser: Browser, base: str) -> list[str]:
    """A revocation closes the open dialog, and a producer token is told why it cannot sign in."""
    admin = ApiUser(browser, base)
    user = admin.invite("on-call", "operator")
    user.open("/alerts")
    user.press("Silence by owner or label…")
    expect(user.dialog).to_be_visible()
    admin.call("DELETE", "tokens?name=on-call")
    expect(user.page.get_by_role("heading", name="Sign in", include_hidden=True)).to_be_attached(timeout=60_000)
    expect(user.dialog).to_have_count(0)
    producer = admin.call("POST", "tokens", {"name": "jobs", "role": "producer", "tenants": ["beta"]})
    user.page.get_by_label("Token").fill(producer["token"])
    user.press("Sign in")
    user.sees(".said", "this is a producer token, which can only send events")
    user.look_in_all_views("sign-in")
    return user.wrong


VISITS = (rejected_record, moved_series, closed_alert, report_periods, receivers_down, sign_in_again)
