"""Visits the Causes page and the graph of a run at the API of `support/api/incident.py`."""

from __future__ import annotations

from dashboard_visitor import LOADED, Principal
from open_pages import SCREENS
from playwright.sync_api import Browser, expect

SLOW = "/jobs/acme/canonical/prod/run/report-9"


def causes(browser: Browser, base: str) -> list[str]:
    """An engineer goes from the pair of labels to its runs, from a cell to its runs, and on to the slow run."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        page = visitor.page
        visitor.open("/causes")
        visitor.look()
        expect(page.locator("main h2").first).to_have_text("Most frequent errors")
        page.screenshot(path=f"causes-{width}.png", full_page=True, caret="initial")
        top = page.locator("#causes tbody tr").first
        missed = int(top.locator("[data-head=Problems]").inner_text().split()[0])
        top.get_by_role("link", name="image=v2 and zone=b").click()
        expect(page.locator("a.job")).to_have_count(missed)
        page.get_by_role("button", name="Search").click()
        page.wait_for_load_state()
        expect(page.locator(".linked-filter")).to_contain_text("image=v2, zone=b")
        expect(page.locator("a.job")).to_have_count(missed)

        visitor.open("/causes")
        page.locator(".choices").get_by_role("link", name="zone").click()
        expect(page.locator(".heat > a")).to_have_text(["b", "a", "c"])
        cell = page.locator(".heat a.cell").nth(3)
        missed = int(str(cell.get_attribute("title")).split(": ")[1].split()[0])
        cell.click()
        expect(page.locator("a.job")).to_have_count(missed)

        visitor.open("/causes?series=report")
        expect(page.locator(".lead")).to_contain_text("no common cause")
        page.locator("#patterns").get_by_role("link", name="report-9").click()
        page.wait_for_url(f"**{SLOW}")
        page.wait_for_selector(LOADED)
        graph = page.locator("#explanation")
        expect(graph).to_contain_text("Scheduling drift, queue blocking")
        expect(graph.locator("li.critical a")).to_have_text(["Child extract", "Child transform"])
        waiting, *_ = (bar.bounding_box() for bar in graph.locator(".critical .took").all())
        assert round(100 * waiting["width"] / graph.locator(".flow").bounding_box()["width"]) == 61, "540 of 890 s"
        visitor.look()
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found
