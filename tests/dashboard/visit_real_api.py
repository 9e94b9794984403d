"""The visits of `visit_dashboard.py` that use the real API instead of made-up answers."""

from __future__ import annotations

from dashboard_visitor import PAGES, RANKING, SERIES, Principal
from open_pages import SCREENS
from playwright.sync_api import Browser, expect


def on_call(browser: Browser, base: str) -> list[str]:
    """Two weeks of twenty series: find the failure, read its error, acknowledge and silence it by keyboard."""
    visitor = Principal(browser, base)
    page = visitor.page
    visitor.open("/")
    rows = page.locator(".overview tbody tr")
    expect(rows).to_have_count(20)
    expect(rows.filter(has_text="Failing").locator("a.series")).to_have_text(["billing-export", "crm-sync"])
    expect(rows.filter(has_text="search-reindex").locator(".badge")).to_have_text("Result unknown")
    expect(rows.last).to_be_in_viewport(ratio=1)
    page.get_by_role("link", name="billing-export").click()
    expect(page.locator(".chart text.limit")).to_have_text(["Limit 45 min", "Deadline 2 h", "Required >= 40000"])
    page.get_by_role("link", name="View this run").click()
    expect(page.locator(".result")).to_contain_text("port 5432 failed")
    expect(page.locator("#failed-children a")).to_have_text(["load_invoices"])
    expect(page.get_by_role("link", name="Open in openlineage.example.com")).to_be_visible()
    steps = [f"Attempt {attempt} {step}" for attempt in (1, 2) for step in ("started", "failed")]
    expect(page.locator("#history .timeline > li")).to_contain_text(steps)
    expect(page.locator(".children tbody th a")).to_have_text(["extract_orders", "validate", "load_invoices"])
    visitor.open("/series?name=crm-sync")
    for button, typed, shown in (("Acknowledge", "on it", "acknowledged by local"), ("Silence…", "resize", "resize")):
        visitor.reveal(page.get_by_role("button", name=button, exact=True, include_hidden=True)).press("Enter")
        expect(page.locator("dialog input")).to_be_focused()
        page.keyboard.type(typed)
        visitor.look()
        page.keyboard.press("Enter")
        expect(page.locator("#alerts")).to_contain_text(shown)
    visitor.open("/")
    expect(rows.filter(has_text="Silenced").locator("a.series")).to_have_text(["crm-sync"])
    page.get_by_role("button", name="End silence").click()
    page.get_by_role("dialog").get_by_role("button", name="End silence").click()
    expect(rows.filter(has_text="Acknowledged").locator("a.series")).to_have_text(["crm-sync"])
    visitor.open("/jobs?text=billing-ex")
    expect(page.locator("a.job")).to_have_text(["billing-export"] * 14)
    return visitor.wrong


def crowd(browser: Browser, base: str) -> list[str]:
    """54,042 jobs at the real API: the first page, a search, older pages, and a job with its proof."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        page = visitor.page
        visitor.open("/")
        expect(page.locator("#others a.job")).to_have_count(5)
        visitor.look()
        visitor.open("/jobs?outcome=OPEN")
        first = page.locator("a.job").first.inner_text()
        page.get_by_role("link", name="Older").click()
        expect(page.locator("caption")).to_contain_text("older runs")
        assert page.locator("a.job", has_text=first).count() == 0, "a page shows what the one before it showed"
        visitor.look()
        page.get_by_role("searchbox").fill("ranking-0309")
        page.keyboard.press("Enter")
        page.wait_for_url("**/jobs?text=ranking-0309&outcome=OPEN")
        expect(page.locator(".empty")).to_contain_text("No run matches.")
        visitor.open("/jobs?text=ranking-0309")
        expect(page.locator("tbody tr")).to_have_count(2)
        page.locator("tr", has_text="training").locator("a.job").click()
        expect(page.locator("#contract")).to_contain_text("0.907")
        visitor.reveal(page.locator("[data-do=verify]")).click()
        expect(page.locator("#proof")).to_contain_text("Partition 0")
        visitor.look()
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found


def whole(browser: Browser, base: str) -> list[str]:
    """Each page of two real sites with those jobs; a picture of each goes to the current folder."""
    shown = {
        "overview": ("/", "4 open incidents"),  # A narrow screen lists only the first two.
        "jobs": ("/jobs", "borg"),
        "job": (RANKING, "0.907"),
        "causes": ("/causes", "Analyse"),
        "sites": ("/sites", "is a standby"),
        "fleets": ("/fleets", "trainers"),
        "drills": ("/drills", "quick"),
        "contracts": ("/contracts", "runTime at most 1h"),
        "alerts": ("/alerts", "3,276 runs of contract borg"),
        "contract": ("/contract?tenant=acme&name=nightly-models", "ranking"),
        "settings": ("/settings", "Receivers"),
    }
    assert [path for path, _ in shown.values()] == [path for path in PAGES if path != SERIES]
    shown["rejected"] = ("/rejected", "did you mean SUCCEEDED?")
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        for name, (path, words) in shown.items():
            visitor.open(path)
            expect(visitor.page.locator("main")).to_contain_text(words)
            expect(visitor.page.locator("#live")).to_have_text("Live")
            visitor.look()
            visitor.page.screenshot(path=f"{name}-{width}.png", full_page=True, caret="initial")
            found += [f"{path} {width}: {one}" for one in visitor.wrong]
            visitor.wrong.clear()
        visitor.context.close()
    return found
