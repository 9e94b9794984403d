"""Opens pages in Chromium as people do, without a network, and prints what is wrong with each as JSON.

Run by the interpreter of the browser's environment. Arguments: the browser's path, and the pages.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, sync_playwright

SCREENS = [(1280, "light", "screen"), (390, "dark", "screen")]
PAPERS = {"A4": 688, "Letter": 710}  # what our margins leave of their width, in pixels
WIDE = """() => [...document.querySelectorAll('body, body *')]
  .filter(one => one.getBoundingClientRect().right > innerWidth + 1 || one.getBoundingClientRect().left < -1)
  .map(one => 'too wide: ' + one.tagName + ' ' + one.textContent.slice(0, 40)).slice(0, 3)"""


def opened(browser: Browser, path: Path, width: int, scheme: str, medium: str) -> tuple[Page, list[str]]:
    """The page, and what it asked for or complained of, or what does not fit."""
    context = browser.new_context(viewport={"width": width, "height": 900}, color_scheme=scheme, offline=True)
    context.set_default_timeout(0)  # who started this waits only so long; a busy machine may be slow
    page = context.new_page()
    wrong = []
    page.on("console", lambda said: wrong.append(f"console: {said.text}"))
    page.on("pageerror", lambda error: wrong.append(f"error: {error}"))
    page.on("request", lambda asked: wrong.append(f"request: {asked.url}") if asked.url != path.as_uri() else None)
    page.emulate_media(media=medium, color_scheme=scheme)
    page.goto(path.as_uri())
    wrong += page.evaluate(WIDE)
    if page.evaluate("document.documentElement.scrollWidth > innerWidth"):
        wrong.append("scrolls sideways")
    return page, wrong


def troubles(browser: Browser, path: Path) -> list[str]:
    """All that is wrong with a page on screens and on paper."""
    found = []
    for screen in SCREENS:
        page, wrong = opened(browser, path, *screen)
        rules = Axe().run(page).response
        assert rules["passes"], "no rule of accessibility was tried"
        wrong += [f"{rule['id']}: {rule['nodes'][0]['html'][:200]}" for rule in rules["violations"]]
        found += [f"{screen}: {one}" for one in wrong]
        page.context.close()
    for paper, width in PAPERS.items():
        page, wrong = opened(browser, path, width, "dark", "print")
        if not page.pdf(format=paper, print_background=False).startswith(b"%PDF"):
            wrong.append("cannot be printed")
        found += [f"{paper}: {one}" for one in wrong]
        page.context.close()
    return found


def main(program: str, *pages: str) -> None:
    """Print the troubles by the page's name."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, timeout=0)
        print(json.dumps({Path(page).stem: troubles(browser, Path(page)) for page in pages}))
        browser.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
