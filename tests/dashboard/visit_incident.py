"""The visit of `visit_dashboard.py` that handles an incident. It saves screenshots in the current folder."""

from dashboard_visitor import Principal
from playwright.sync_api import expect


def _read(visitor, width):
    page = visitor.page

    def look(name):
        visitor.look()
        page.screenshot(path=f"{name}-{width}.png")

    visitor.open("/")
    first = page.locator("#incidents li").first
    for words in ("raw-orders", "OperationalError: <b>orders-db</b> timed out", "31 series affected", "notified slack"):
        expect(first).to_contain_text(words)
    expect(first).to_be_in_viewport(ratio=1)
    look("overview")
    first.get_by_role("link", name="31 series affected").click()
    expect(page.locator("#affected a")).to_have_count(31)
    look("incident")
    page.locator("#alerts").get_by_role("link", name="raw-orders").click()
    expect(page.locator("#notifications li")).to_contain_text(["Notified", "503"])
    expect(page.locator("#waiting")).to_contain_text("30 more series are in the same alert")
    look("job")
    visitor.open("/jobs/default/canonical/prod/run/analytics-17")
    expect(page.locator("#alerts")).to_contain_text("raw-orders")
    page.get_by_role("link", name="Alerts", exact=True).click()
    expect(page.locator("#alerts li")).to_have_count(2)
    look("alerts")


def incident(browser, base):
    """Find the root and the receipts on both screens, then acknowledge, silence and close the whole incident."""
    phone = Principal(browser, base, 390)
    visitor = Principal(browser, base)
    _read(phone, 390)
    _read(visitor, 1280)
    page = visitor.page
    rows = visitor.page.locator("#alerts li")
    page.get_by_role("searchbox").fill("ANALYTICS-17")
    page.keyboard.press("Enter")
    expect(rows).to_have_count(1)

    def press(button, shown):
        visitor.reveal(rows.get_by_role("button", name=button, exact=True, include_hidden=True)).click()
        page.locator("dialog input").fill("database restored")
        page.keyboard.press("Enter")
        expect(page.locator("#alerts")).to_contain_text(shown)

    press("Acknowledge", "acknowledged by local")
    press("Silence…", "Silenced")
    visitor.open("/")
    expect(page.locator(".overview tbody tr").filter(has_text="Silenced")).to_have_count(31)
    visitor.open("/alerts?state=new")
    expect(rows.locator("strong")).to_have_text(["backup"])
    visitor.open("/alerts?state=silenced")
    press("Close…", "No alert matches")
    visitor.open("/alerts")
    expect(rows.locator("strong")).to_have_text(["backup"])
    return phone.wrong + visitor.wrong
