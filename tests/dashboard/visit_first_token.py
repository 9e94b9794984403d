"""A user creates the first token of a site whose jobs report without one."""

from __future__ import annotations

from dashboard_visitor import Principal
from playwright.sync_api import Browser, expect
from visit_team import Member


def first_token(browser: Browser, base: str) -> list[str]:
    """The dialog lists the series and creates their token, and the overview says when a report is rejected."""
    user = Principal(browser, base, noisy=True)
    page = user.page
    request = user.context.request
    event = {"job": "acme/canonical/prod/run/1", "series": "<b>load", "phase": "SUCCEEDED"}
    assert request.post(f"{base}/api/v1/events/canonical", data=event).ok
    assert request.get(f"{base}/api/v1/ping/backup").ok
    user.control(wait=30)
    user.open("/settings")
    page.get_by_role("button", name="New token…").click()
    expect(page.locator("#anonymous-series li")).to_have_text(["<b>load acme", "backup"])
    expect(page.get_by_label("Also create a producer token")).to_be_checked()
    page.get_by_label("Name").fill("me")
    user.look_at_both_widths("first-token")
    page.get_by_role("button", name="Create token").click()
    own = page.locator("#new-token").inner_text()
    for_jobs = page.locator("#job-token").inner_text()
    user.look_at_both_widths("job-token")
    page.get_by_role("button", name="Done").click()
    expect(page.locator("dialog")).to_have_count(0)

    admin = Member(browser, base, token=own)
    assert request.get(f"{base}/api/v1/ping/backup", headers={"authorization": f"Bearer {for_jobs}"}).ok
    admin.wait(30)
    admin.open("/")
    expect(admin.page.locator("#content")).not_to_contain_text("rejected")
    assert request.get(f"{base}/api/v1/ping/stranger").status == 401
    admin.wait(30)
    admin.open("/")
    admin.sees("#content", "Reports have been rejected")
    assert "stranger" not in admin.page.content()
    admin.look_at_both_widths("rejected-reports")
    admin.open("/settings")
    admin.press("New token…")
    expect(admin.dialog).not_to_contain_text("without a token")
    return [*user.wrong, *admin.wrong]
