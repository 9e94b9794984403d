"""Two people change the same thing, at the site of `support/web/virtual_site.py`. It saves screenshots."""

from __future__ import annotations

from playwright.sync_api import Browser, expect
from visit_forms import SERIES, ApiUser


def two_editors(browser: Browser, base: str) -> list[str]:
    """The editor replaces a colleague's version only after it has shown that version."""
    user = ApiUser(browser, base)
    area = user.page.get_by_label("Contract as YAML")
    user.store_contract("nightly", deadline="1h")
    user.open("/contract?tenant=beta&name=nightly")
    user.press("Edit")
    area.fill(area.input_value().replace("1h", "3h"))
    user.press("Check and preview")
    user.sees("#editor-status", "Apply replaces")
    user.store_contract("nightly", deadline="2h")
    user.press("Apply")
    user.sees("#editor-status", "nothing was applied")
    assert user.spec_of("nightly")["deadline"] == "2h"
    user.press("Check and preview")
    user.sees("#editor-current", "deadline: 2h")
    user.look_in_all_views("editor-conflict")
    user.press("Replace this version with my text")
    user.sees("#editor-status", "Apply replaces the contract nightly in the tenant beta")
    user.press("Apply")
    user.sees("#editor-status", "Applied")
    assert user.spec_of("nightly")["deadline"] == "3h"

    user.open("/contracts")
    user.press("New contract")
    user.press("Check and preview")
    user.sees("#editor-status", "The contract nightly already exists")
    expect(user.page.get_by_role("button", name="Apply", exact=True)).to_have_count(0)
    return user.wrong


def stale_dialogs(browser: Browser, base: str) -> list[str]:
    """Each dialog whose subject a colleague has changed meanwhile says so, and stores nothing."""
    user = ApiUser(browser, base)
    summary = {"tenant": "beta", "destination": "#data-oncall"}
    user.store_contract("load", deadline="1h")
    user.report("load", "1")
    acknowledgement = f"job-alerts/{user.call('GET', 'job-alerts')[0]['id']}/acknowledgement"
    colleague = {
        "alert": lambda number: user.call("PUT", acknowledgement, {"comment": f"mine {number}"}),
        "summary": lambda number: user.call(
            "POST", "summaries/set", {**summary, "all_jobs": True, "every": f"Sun 0{number}:00"}
        ),
        "contract": lambda number: user.store_contract("load", deadline=f"{number + 2}h"),
        "destinations": lambda _: user.call(
            "POST", "destinations/set", {"tenant": "beta", "series": "load", "notify": ["#deleted"]}
        ),
    }
    dialogs = (
        ("/alerts", "Acknowledge", "alert", {}),
        ("/alerts", "Unacknowledge", "alert", {}),
        ("/alerts", "Close…", "alert", {}),
        ("/settings", "New summary…", "summary", {"destination": "#data-oncall"}),
        ("/settings", "Edit…", "summary", {"every": "12:00"}),
        ("/settings", "Remove…", "summary", {}),
        ("/contract?tenant=beta&name=load", "Remove…", "contract", {}),
        (SERIES + "load", "Edit destinations…", "destinations", {"notify": "#data-oncall"}),
        (SERIES + "load", "Edit expectations…", "contract", {"deadline": "30m"}),
    )
    for number, (page, button, subject, values) in enumerate(dialogs):
        user.open(page)
        user.press(button)
        if button == "Edit expectations…":
            expect(user.dialog).to_contain_text("Nothing so far")
        colleague[subject](number)
        audit = user.wait(5)["audit"]
        user.fill(**values)
        if button == "Edit expectations…":
            expect(user.dialog.locator(".changes")).to_contain_text("30m")
        user.dialog.locator("[type=submit]").click()
        expect(user.dialog.get_by_role("alert")).to_contain_text("nothing was changed")
        assert user.wait(5)["audit"] == audit, button
    expect(user.dialog.locator(".changes")).to_have_text("deadline: 10h → 30m")
    user.confirm()
    assert user.spec_of("load")["deadline"] == "30m"
    return user.wrong


def further_failure(browser: Browser, base: str) -> list[str]:
    """The failure of another series makes an acknowledged alert unhandled again."""
    user = ApiUser(browser, base)
    user.store_contract("etl", selector={"series": "etl-*"})
    user.report("etl-a", "1")
    user.open("/alerts")
    user.press("Acknowledge")
    user.fill(comment="the disk of a")
    user.confirm()
    user.sees("#alerts", "the disk of a")
    user.report("etl-b", "1")
    user.open("/alerts?state=new")
    user.sees("#alerts", "2 series affected")
    expect(user.page.locator("#alerts")).not_to_contain_text("the disk of a")
    return user.wrong


VISITS = (two_editors, stale_dialogs, further_failure)
