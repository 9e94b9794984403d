"""Visits the pages that show the agent's reports, and prints what is wrong. It runs in the browser's environment."""

from __future__ import annotations

import json
import sys

from dashboard_visitor import LOADED, Principal
from open_pages import SCREENS
from playwright.sync_api import expect, sync_playwright


def visit(principal: Principal, width: int) -> None:
    page = principal.page
    principal.open("/nodes")
    rows = page.locator("#content > table tbody tr")
    expect(rows).to_have_count(3)
    expect(rows.first).to_contain_text("Short of memory")
    expect(rows.nth(1)).to_contain_text("Unknown")
    principal.look()
    page.screenshot(path=f"nodes-{width}.png", full_page=True)
    page.locator("#interventions a").first.click()
    page.wait_for_url("**/jobs/**")
    page.wait_for_selector(LOADED)
    expect(page.locator("#history li strong")).to_have_text(
        ["Started", "Limits were set", "Frozen", "Thawed", "Succeeded"]
    )
    expect(page.locator("#history")).to_contain_text("<b>short</b>")
    principal.look()
    page.screenshot(path=f"job-{width}.png", full_page=True)
    principal.open("/causes")
    expect(page.locator("#write-errors a.cell")).to_have_text(["1,200", "30", "7"])
    principal.look()
    page.screenshot(path=f"causes-{width}.png", full_page=True)
    page.get_by_role("link", name="7 failed writes in 1 run: 7 ENOSPC").click()
    page.wait_for_url("**/run/backup@0")


def main(program: str, base: str) -> None:
    found = []
    expect.set_options(timeout=60_000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, timeout=0)
        for width, scheme, _ in SCREENS:
            visit(principal := Principal(browser, base, width, scheme), width)
            found += [f"{width}: {one}" for one in principal.wrong]
        browser.close()
    print(json.dumps(found))


if __name__ == "__main__":
    main(*sys.argv[1:])
