"""Visits jobs at risk, dependencies and objectives at the API of `support/across_runs/morning.py`."""

from __future__ import annotations

from dashboard_visitor import LOADED, Principal
from open_pages import SCREENS
from playwright.sync_api import Browser, expect


def promises(browser: Browser, base: str) -> list[str]:
    """An engineer sees the late import, what it endangers, what a past report was judged by, and the budget."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        page = visitor.page
        visitor.open("/")
        expect(page.locator("#at-risk li")).to_contain_text(["expected to finish at", "import-today is late"])
        visitor.open("/series?name=import")
        graph = visitor.reveal(page.locator("#dependencies .card"))
        expect(graph.locator("text.name")).to_have_text(["import", "report", "mail", "<b>archive"])
        expect(graph.locator("li")).to_have_text(
            ["report (within 1h) is held up by import.", "mail is held up by import, report."]
        )
        visitor.look()
        graph.locator("svg a").nth(1).click()
        page.wait_for_url("**name=report")
        visitor.open("/jobs/default/canonical/default/run/report-today")
        expect(page.locator("#at-risk")).to_contain_text("1 run at risk")
        visitor.open("/jobs/default/canonical/default/run/report-3")
        page.locator("#contract").get_by_role("link", name="import-3").click()
        page.wait_for_selector(LOADED)
        visitor.open("/contract?name=import")
        page.get_by_role("button", name="Count the last 30 days").click()
        expect(page.get_by_text("5 met, 2 not met, 1 open")).to_be_visible()
        visitor.look()
        visitor.open("/contracts")
        expect(page.locator("[data-key='default/import']")).to_contain_text("The error budget is used up.")
        visitor.look()
        with page.expect_download() as download:
            page.get_by_role("link", name="page", exact=True).click()
        page.goto("about:blank")
        page.set_content(download.value.path().read_text())
        contracts = page.get_by_role("group", name="Contracts")
        contracts.locator("tbody tr").first.get_by_role("link", name="5").click()
        expect(page.locator("#c0-met")).to_be_in_viewport()
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found


def rollout(browser: Browser, base: str) -> list[str]:
    """An operator reads a rollout at the API of `support/across_runs/rolling_site.py`, advances it and aborts it."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        visitor.open("/contracts")
        card = visitor.page.locator("article", has_text="Rollout of load")
        expect(card).to_contain_text("6 under the stable version (5.0%) 9 under the new version (7.5%)")
        expect(card.locator("li")).to_contain_text(["runTime <= 5m, got 9m"] * 3)
        expect(visitor.page.locator("[data-key=consumers] li")).to_contain_text("Outdated 5f1c9a7e app=<b>billing")
        visitor.look()
        visitor.page.screenshot(path=f"rollout-{width}.png", full_page=True)
        if width == SCREENS[-1][0]:
            card.get_by_role("button", name="Go to the next step").click()
            expect(card.locator("[aria-current]")).to_have_text("20%")
            card.get_by_role("button", name="Abort").click()
            expect(card).to_contain_text("by local: an operator aborted it")
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found
