"""Opens the website in Chromium without a network, and prints what a reader finds there as JSON.

The interpreter of the browser's environment runs this. Its arguments are the browser, the website's folder and queries.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from playwright.sync_api import Page, expect, sync_playwright

TIMEOUT_MS = 180_000  # The machine may be busy.


def first_results(page: Page, folder: Path, query: str) -> list[str]:
    """The pages of the first three results, without their extension."""
    results = page.get_by_role("option")
    page.get_by_role("combobox").fill("")
    expect(results).to_have_count(0, timeout=TIMEOUT_MS)
    page.get_by_role("combobox").fill(query)
    results.first.wait_for()
    links = [result.get_attribute("href") or "" for result in results.all()[:3]]
    return [link.removeprefix(f"{folder.as_uri()}/").partition(".html")[0] for link in links]


def count_diagrams(page: Page, file: Path) -> int:
    """Wait until the page has drawn all its diagrams. The theme replaces the code of each one that it can draw."""
    page.goto(file.as_uri())
    count = file.read_text("utf-8").count('<pre class="mermaid">')
    expect(page.locator("div.mermaid")).to_have_count(count, timeout=TIMEOUT_MS)
    return count


def background(page: Page) -> str:
    """The colour of the page, as CSS writes it."""
    return page.evaluate("getComputedStyle(document.body).backgroundColor")


def main(program: str, folder: Path, queries: list[str]) -> None:
    """Search, switch to dark mode, and open every page that has a diagram."""
    problems: list[str] = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, timeout=TIMEOUT_MS)
        page = browser.new_context(offline=True, color_scheme="light").new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.on("pageerror", lambda error: problems.append(str(error)))
        page.on("requestfailed", lambda request: problems.append(f"could not load {request.url}"))
        page.goto((folder / "docs/index.html").as_uri())
        light = background(page)
        page.get_by_title("Switch to dark mode").click()
        page.wait_for_selector("body[data-md-color-scheme=slate]")
        backgrounds = [light, background(page)]
        page.locator(".md-search__button").click()
        results = {query: first_results(page, folder, query) for query in queries}
        drawn = [file for file in sorted(folder.rglob("*.html")) if '<pre class="mermaid">' in file.read_text("utf-8")]
        diagrams = sum(count_diagrams(page, file) for file in drawn)
    print(json.dumps({"problems": problems, "backgrounds": backgrounds, "results": results, "diagrams": diagrams}))


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), sys.argv[3:])
