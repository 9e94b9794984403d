"""Saves one screenshot. It runs in the browser environment: capture_page.py BROWSER URL TEXT HEIGHT FILE"""

from __future__ import annotations

import sys

from playwright.sync_api import sync_playwright


def main(program: str, url: str, text: str, height: str, file: str) -> None:
    """Wait until the page shows the text and is live."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program)
        page = browser.new_page(viewport={"width": 1280, "height": int(height)}, timezone_id="UTC")
        page.goto(url)
        page.get_by_text(text).locator("visible=true").first.wait_for()
        page.locator("#live.on").wait_for()
        page.wait_for_timeout(3_000)
        page.screenshot(path=file)
        browser.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
