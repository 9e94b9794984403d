"""A team renames, pauses, retires and deletes on a series' page, at the site of `support/web/virtual_site.py`.

After each operation the job fails, and the team's channel must hear of it. The visits save screenshots.
"""

from __future__ import annotations

from datetime import UTC, datetime

from playwright.sync_api import Browser, expect
from visit_team import Member

CHANNEL = "#data-oncall"
EVERY_10_MINUTES = "  expect: {cron: '*/10 * * * *', grace: 4m, per: series}\n"


def _page(user: Member, name: str) -> None:
    user.open(f"/series?tenant=beta&name={name}")


def _next_slot(user: Member) -> None:
    user.wait(600 - user.wait(0)["now"] // 10**9 % 600)


def _fail(user: Member, name: str, error: str, **more: object) -> None:
    user.report(name, error.replace(" ", "-"), message=error, **more)
    messages = user.wait(70)["slack"]
    assert any(error in message for message in messages), messages


def renamed_job(browser: Browser, base: str) -> list[str]:
    """A job that notified no one gets a channel, is renamed, and is finally deleted."""
    user = Member(browser, base)
    old = "send-invoices"
    new = "invoices-send"
    user.apply(old, EVERY_10_MINUTES + "  alerts: {routes: [{receivers: [analytics]}]}\n")
    _next_slot(user)
    user.report(old, "1", "SUCCEEDED")
    declined = {"tenant": "beta", "series": old, "notify": []}  # Otherwise it would have a last resort.
    headers = {"authorization": f"Bearer {user.token}"}
    assert user.context.request.post(f"{base}/api/v1/destinations/set", data=declined, headers=headers).ok
    user.open("/")
    user.sees(".overview", "Notifies no one")
    user.look_at_both_widths("no-one-overview")
    _page(user, old)
    user.sees("#content", "This series notifies no one")
    user.look_at_both_widths("no-one-series")
    user.submit("Edit destinations", notify=CHANNEL)
    expect(user.page.locator("#content")).not_to_contain_text("notifies no one")
    user.submit("Edit destinations", error="no receiver or destination would be notified", notify="")

    _next_slot(user)
    user.report(new, "1", "SUCCEEDED")
    user.wait(200)
    _page(user, old)
    user.sees("#content", "select “Rename…”")
    user.press("Rename…")
    expect(user.dialog.get_by_label("New name")).to_have_value(new)
    expect(user.dialog).to_contain_text(f"{new} continues the runs")
    user.look_at_both_widths("rename")
    user.press("Rename")
    user.sees("h1", new)
    user.sees("#content", "both names are one series")
    user.sees("#about", "Renamed from")
    _next_slot(user)
    _fail(user, new, "the bank is closed")

    user.press("Delete…")
    expect(user.dialog).to_contain_text("The certified log and reports keep its runs")
    user.look_at_both_widths("delete")
    with user.page.expect_navigation():
        user.press("Delete")
    user.wait(60)
    user.open("/")
    expect(user.page.locator(".overview")).to_have_count(0)
    user.report("other-job", "1", "SUCCEEDED")
    user.open("/jobs")
    user.sees("#content", "other-job")
    expect(user.page.locator("#content")).not_to_contain_text("invoices")
    user.report(new, "back", "SUCCEEDED")
    _page(user, new)
    user.submit("Edit destinations", notify=CHANNEL)
    _fail(user, new, "it is back and broken")
    return user.wrong


def maintained_job(browser: Browser, base: str) -> list[str]:
    """A job on several hosts gets a repeating pause, and loses a host."""
    user = Member(browser, base)
    user.apply("backup", EVERY_10_MINUTES + "  splitBy: [host]\n  alerts: {groupBy: series}\n")
    _next_slot(user)
    for host in ("db1", "db2"):
        user.report("backup", host, "SUCCEEDED", host=host)
    _page(user, "backup")
    user.submit("Edit destinations", notify=CHANNEL)
    start = datetime.fromtimestamp((user.wait(0)["now"] // 10**9 // 600 + 1) * 600, UTC)
    user.submit("Pause", error="would never end", reason="maintenance", every="22:00", duration="1d")
    user.press("Pause…")
    user.dialog.get_by_label("Repeat at").fill("Mon-Fri 22:00")
    expect(user.dialog.get_by_label("Duration")).to_have_value("")
    expect(user.dialog.get_by_label("Time zone")).to_have_value("Europe/Zurich")
    user.press("Cancel")
    user.submit("Pause", picture="pause", reason="maintenance", every=f"{start:%a %H:%M}", zone="UTC", duration="10m")
    user.sees("#about", f"Every {start:%a %H:%M} UTC for 10m")
    _next_slot(user)
    _next_slot(user)
    assert user.wait(0)["slack"] == []
    _fail(user, "backup", "the disk is full", host="db1")
    user.report("backup", "second", "SUCCEEDED", host="db2")

    _page(user, "backup")
    user.press("Retire…")
    user.dialog.get_by_label("What to retire").select_option("Only host=db1")
    user.dialog.get_by_label("Reason").fill("replaced")
    user.look_at_both_widths("retire-member")
    user.press("Retire")
    user.sees("#about", "Retired member")
    _next_slot(user)
    user.report("backup", "third", "SUCCEEDED", host="db2")
    user.wait(200)
    _page(user, "backup")
    expect(user.page.locator("#alerts")).to_have_count(0)
    user.look_at_both_widths("maintained")
    _next_slot(user)
    _fail(user, "backup", "the tape is missing", host="db2")
    user.submit("End repeating pause")
    expect(user.page.locator("#about")).not_to_contain_text("Repeating pause")
    return user.wrong


def stopped_host(browser: Browser, base: str) -> list[str]:
    """One of two hosts stops running a job whose contract does not expect each host."""
    user = Member(browser, base)
    user.apply("sync", "  expect: {cron: '*/10 * * * *', grace: 4m}\n")
    for slot in range(7):
        _next_slot(user)
        for host in ("web1", "web2") if slot < 4 else ("web1",):
            user.report("sync", f"{host}-{slot}", "SUCCEEDED", host=host)
    _page(user, "sync")
    user.sees("#members tr[data-key='member web2']", "No run since")
    user.sees("#content", "Expect each host")
    user.look_at_both_widths("stopped-host")
    return user.wrong
