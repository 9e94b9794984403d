"""Visits the contract editor at the API of `support/across_runs/stored_week.py`."""

from __future__ import annotations

from dashboard_visitor import Principal
from playwright.sync_api import Browser, expect


def editor(browser: Browser, base: str) -> list[str]:
    """A reader can only preview. An operator corrects an error, previews a change and applies it."""
    reader = Principal(browser, base, 390, "dark")
    operator = Principal(browser, base)
    reader.page.route("**/api/v1/session", lambda route: route.fulfill(json={"name": "r", "role": "reader"}))
    for visitor in (reader, operator):
        _preview(visitor)
    expect(reader.page.locator("#editor-status")).to_have_text("Only operators can apply contracts.")
    expect(reader.page.get_by_role("button", name="Apply")).to_have_count(0)
    _apply(operator)
    return [*reader.wrong, *operator.wrong]


def _preview(visitor: Principal) -> None:
    page = visitor.page
    page.clock.install()
    visitor.open("/contracts")
    page.get_by_role("link", name="import", exact=True).click()
    page.get_by_role("button", name="Edit").click()
    area = page.get_by_label("Contract as YAML")
    check = page.get_by_role("button", name="Check and preview")
    text = area.input_value()
    area.fill(text.replace("deadline: 6h", "deadline: soon"))
    check.click()
    line = text.splitlines().index("  deadline: 6h") + 1
    page.locator("#editor-faults").get_by_role("button", name=f"Line {line}").click()
    assert area.evaluate("one => one.value.slice(one.selectionStart, one.selectionEnd)") == "  deadline: soon"

    typed = text.replace("runTime: 1h", "runTime: 82m")
    area.fill(typed)
    with page.expect_response("**/api/v1/contracts/search*"):
        page.clock.fast_forward(16_000)
    expect(area).to_have_value(typed)
    expect(area).to_be_focused()
    check.click()
    expect(page.locator("#editor-verdict")).to_have_text("0 runs would newly have a problem, 2 would no longer.")
    links = page.locator("#editor .cards a")
    expect(links).to_have_text(["report", "import"])
    expect(links.last).to_have_attribute("href", "/jobs/default/canonical/default/run/import-4")
    expect(page.locator("#editor-notes")).to_contain_text("deadlines are judged from the stored times")
    visitor.look()
    page.screenshot(path=f"editor-{page.viewport_size['width']}.png", full_page=True)


def _apply(visitor: Principal) -> None:
    page = visitor.page
    area = page.get_by_label("Contract as YAML")
    status = page.locator("#editor-status")
    check = page.get_by_role("button", name="Check and preview")
    apply = page.get_by_role("button", name="Apply")
    area.fill(area.input_value().replace("82m", "2h"))
    expect(apply).to_be_disabled()
    check.click()
    expect(page.locator("#editor-verdict")).to_contain_text("4 would no longer")
    apply.click()
    expect(status).to_contain_text("Applied import")
    expect(page.locator("#terms")).to_contain_text("at most 2h")

    visitor.open("/contract?name=mail")
    page.get_by_role("button", name="Edit").click()
    check.click()
    expect(status).to_contain_text("This is the applied version of mail")
    visitor.open("/contracts")
    page.get_by_role("button", name="New contract").click()
    check.click()
    expect(status).to_contain_text("Apply adds the contract nightly")
    expect(page.locator("#editor")).to_contain_text("selects no stored run")
