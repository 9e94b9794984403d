"""Visits the 5,000 contracts of `support/api/many_contracts.py`."""

from __future__ import annotations

from dashboard_visitor import Principal
from playwright.sync_api import Browser, expect


def many_contracts(browser: Browser, base: str) -> list[str]:
    """The list stays short, and paging, searching and old links each lead to a contract's own page."""
    visitor = Principal(browser, base)
    page = visitor.page
    names = visitor.page.locator(".contracts tbody th a")
    visitor.open("/contracts")
    expect(page.locator("caption")).to_have_text("1 to 25 of 5,000 contracts")
    links = page.get_by_role("navigation", name="Pages").get_by_role("link")
    pages = ["Overview", "Timeline", "Alerts", "Runs", "Causes", "Contracts", "Rejected", "Audit", "Settings"]
    expect(links).to_have_text(pages)
    visitor.look_at_both_widths("contracts")
    assert page.evaluate("document.body.scrollHeight") < 2500
    for link, first in (("Next", 26), ("Last", 4976), ("Previous", 4951)):
        page.get_by_role("link", name=f"{link} page").click()
        expect(names.first).to_have_text(f"load-{first:04}")
    page.get_by_role("searchbox").fill("table_432")
    page.get_by_label("Filter by tenant").select_option("umbra")
    page.get_by_role("button", name="Filter").click()
    page.get_by_role("link", name="With a schedule 2").click()
    expect(names).to_have_text(["load-4323", "load-4329"])
    names.first.click()
    expect(page.locator("#terms")).to_contain_text("Next run")
    page.goto(f"{base}/contracts#nightly-models")
    page.get_by_role("link", name="nightly-models").click()
    expect(page.locator("#runs")).to_contain_text("ranking")
    visitor.look_at_both_widths("contract")
    visitor.open("/contract?tenant=umbra&name=nightly-models")
    expect(page.locator("main")).to_contain_text("This contract is not applied")
    visitor.open("/drills")
    expect(links.filter(has_text="Drills")).to_be_visible()
    return visitor.wrong
