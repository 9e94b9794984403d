"""Visits the Sites page after a failover, while the old site is still unreachable."""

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
