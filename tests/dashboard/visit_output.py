"""The output on a run's page, at the site of `support/api/output_site.py`. It saves screenshots."""

from __future__ import annotations

from pathlib import Path

from dashboard_visitor import Principal
from playwright.sync_api import Browser, Page, expect

_RUNS = "/jobs/acme/script/default/run/backup@"
_IS_SHOWN = """(one) => {
  const box = one.getBoundingClientRect(), frame = one.closest('pre').getBoundingClientRect()
  return frame.top <= box.top && box.bottom <= frame.bottom
}"""


def _is_shown(page: Page, selector: str) -> bool:
    return page.locator(selector).evaluate(_IS_SHOWN)


def run_output(browser: Browser, base: str) -> list[str]:
    """It opens at the error, is searched by keyboard through a redraw, and is downloaded. Then come the other cases."""
    visitor = Principal(browser, base, noisy=True)
    page = visitor.page
    page.clock.install()
    visitor.open(f"{_RUNS}long")
    expect(page.locator(".output-error")).to_have_text("KeyError: '<img src=x onerror=alert(1)>'")
    assert _is_shown(page, ".output-error")
    expect(page.locator(".output-cut")).to_contain_text("bytes omitted")
    expect(page.locator("#output-text")).to_contain_text("WARNING (a.b): <b>empty\\u202e")
    expect(page.locator("#output img, #output b")).to_have_count(0)
    visitor.look_at_both_widths("output")

    page.locator("#output-text").focus()
    page.keyboard.type("/warning (a.b)")
    status = page.locator("#output [role=status]")
    expect(status).to_have_text("1 of 2")
    for keys, shown in (("Enter", "2 of 2"), ("Enter", "1 of 2"), ("Shift+Enter", "2 of 2")):
        page.keyboard.press(keys)
        expect(status).to_have_text(shown)
        assert _is_shown(page, "#output mark.current")
    page.get_by_role("button", name="Previous", exact=True).click()
    page.get_by_label("Search the output").focus()
    with page.expect_response("**/operations/jobs/logs"):
        page.clock.fast_forward(20_000)
    expect(status).to_have_text("1 of 2")
    expect(page.get_by_label("Search the output")).to_be_focused()
    expect(page.get_by_label("Search the output")).to_have_value("warning (a.b)")
    assert _is_shown(page, "#output mark.current")
    assert not _is_shown(page, ".output-error")
    page.get_by_role("button", name="Go to the error").click()
    assert _is_shown(page, ".output-error")
    with page.expect_download() as download:
        page.locator("#output").get_by_role("link", name="Download").click()
    assert Path(download.value.path()).read_text("utf-8").startswith("WARNING (a.b): <b>empty")

    visitor.open(f"{_RUNS}twice")
    expect(page.locator("#output-text")).to_have_text("second error")
    page.locator("#output").get_by_role("button", name="Attempt 1").click()
    expect(page.locator("#output-text")).to_have_text("first error")
    visitor.open(f"{_RUNS}excerpt")
    expect(page.locator("#output")).to_contain_text("This is an excerpt of what the run reported. No more output")
    expect(page.locator("#output pre")).to_contain_text("an older wrapper")
    expect(page.locator("#output :is(a, input)")).to_have_count(0)
    with page.expect_response("**/operations/jobs/logs"):
        visitor.open(f"{_RUNS}silent")
    expect(page.get_by_role("heading", name="Output")).to_have_count(0)
    return visitor.wrong
