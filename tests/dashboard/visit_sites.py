"""Visits the pages Sites and Drills around a failover."""

import re
from pathlib import Path

from dashboard_visitor import Principal
from playwright.sync_api import Browser, expect


def after_failover(browser: Browser, base: str) -> list[str]:
    """The page opens with the summary, and shows nothing about the lost site as absent or healthy."""
    visitor = Principal(browser, base)
    page = visitor.page
    visitor.open("/sites")
    first = page.locator("#content > :first-child")
    expect(first).to_contain_text("dr is active; primary is unavailable and cannot take over; the failover from")
    expect(page.locator("#alerts")).to_contain_text("The alerts of primary could not be read.")
    expect(page.locator("#alerts")).not_to_contain_text("No system alert is open.")
    pending = "div:has(> dt:text-is('Pending recovery work')) > dd"
    expect(page.locator(f"#site-primary {pending}")).to_have_text("Unknown")
    expect(page.locator(f"#site-dr {pending}")).to_have_text("Unknown while another site is unreachable")
    expect(page.locator("#site-primary")).not_to_contain_text("none")
    visitor.look_at_both_widths("sites")
    return visitor.wrong


def through_failover(browser: Browser, base: str) -> list[str]:
    """The page stays open at the standby while the active site's process is killed."""
    visitor = Principal(browser, base, noisy=True)  # The API answers 503 while it moves its notes.
    page = visitor.page
    visitor.open("/sites")
    expect(page.locator("#summary")).to_contain_text("automatic failover is on")
    expect(page.locator("#site-primary h2")).to_have_text("primary active")
    expect(page.locator("#site-dr h2")).to_have_text("dr standby")
    expect(page.locator("#takeovers")).to_contain_text("There has been no failover.")
    visitor.look_in_all_views("sites-before")
    Path("has seen both sites").touch()
    expect(page.locator("#site-dr h2")).to_have_text("dr active")
    expect(page.locator("#summary")).to_contain_text("dr is active")
    expect(page.locator("#site-primary h2")).to_have_text("primary archive")
    expect(page.locator("#site-primary")).to_contain_text("becomes the standby once its services run")
    expect(page.locator("#takeovers tbody td")).to_contain_text(["primary", "dr", "forced"])
    expect(page.locator("#alerts")).to_contain_text("STANDBY_MISSING")
    visitor.look_in_all_views("sites-after")
    return visitor.wrong


def drill_report(browser: Browser, base: str) -> list[str]:
    """The list gives the recovery time of the drill's report, and leads to that report."""
    visitor = Principal(browser, base)
    page = visitor.page
    visitor.open("/drills")
    row = page.locator("#all tbody tr")
    expect(row).to_contain_text("primary-killed")
    shown = re.search(r"([\d.]+)\s?s\b", row.inner_text())
    assert shown, row.inner_text()
    assert abs(float(shown[1]) - int(Path("recovery_ms").read_text()) / 1000) < 1
    expect(page.locator("#trend rect.usual")).to_have_count(1)
    visitor.look_in_all_views("drills")
    row.get_by_role("link").click()
    expect(page.locator("h1")).to_contain_text("Failover drill: ")
    visitor.look_in_all_views("drill-report")
    return visitor.wrong


def without_redis(browser: Browser, base: str) -> list[str]:
    """The only site certifies nothing, so its page leads with that, and the list of runs warns."""
    visitor = Principal(browser, base)
    page = visitor.page
    visitor.open("/sites")
    expect(page.locator("#content > :first-child")).to_contain_text("primary is the active site, but")
    expect(page.locator("main")).not_to_contain_text("No system alert is open")
    visitor.look_in_all_views("sites-without-redis")
    visitor.open("/jobs")
    expect(page.locator("#stale")).to_contain_text("primary is the active site, but")
    visitor.look_in_all_views("runs-without-redis")
    return visitor.wrong


VISITS = (after_failover, through_failover, drill_report, without_redis)
