"""Visits the dashboard in Chromium as people do, and prints what is wrong as a JSON list.

Run by the interpreter of the browser's environment. Arguments: the browser's path, where the pages are, and a visit.
The server is that of `support/web/dashboard_server.py`, whose answers a visit changes as it goes.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable

from axe_playwright_python.sync_playwright import Axe
from open_pages import SCREENS, WIDE
from playwright.sync_api import Browser, Page, expect, sync_playwright

RANKING = "/jobs/acme/canonical/nightly/training/ranking-0309"
PAGES = ["/", "/jobs", RANKING, "/sites", "/fleets", "/drills", "/contracts"]
LOADED = "#content:not(:has(> .loading))"
SECONDS = 120  # a busy machine may be slow; what is right comes at once
FOCUS = """() => {
  const one = document.activeElement, box = one.getBoundingClientRect(), style = getComputedStyle(one)
  const name = (one.labels?.[0] ?? one).textContent.trim().slice(0, 30)
  const shown = box.width > 0 && box.left >= 0 && box.right <= innerWidth && style.outlineStyle !== 'none'
  return one === document.body ? null : [one.tagName + ' ' + name, shown]
}"""


class Visitor:
    """A browser's window on the dashboard, with what is wrong so far. noisy: errors of requests are meant."""

    def __init__(
        self,
        browser: Browser,
        base: str,
        width: int = 1280,
        scheme: str = "light",
        noisy: bool = False,
        zone: str = "Europe/Zurich",
    ) -> None:
        self.base = base
        self.wrong: list[str] = []
        self._browser = browser
        self.context = browser.new_context(
            viewport={"width": width, "height": 900}, color_scheme=scheme, timezone_id=zone
        )
        self.context.set_default_timeout(SECONDS * 1000)
        self.page: Page = self.context.new_page()
        self.page.on("pageerror", lambda error: self.wrong.append(f"error: {error}"))
        self.page.on("request", lambda asked: self._asked(asked.url))
        if not noisy:
            self.page.on("console", lambda said: self.wrong.append(f"console: {said.text}"))

    def _asked(self, url: str) -> None:
        if not url.startswith(self.base + "/"):
            self.wrong.append(f"request: {url}")

    def control(self, **wanted: object) -> None:
        """Change what the server says."""
        self.context.request.post(f"{self.base}/control", data=json.dumps(wanted))

    def open(self, path: str) -> None:
        """Go there, and wait until it has something to show."""
        self.page.goto(self.base + path)
        self.page.wait_for_selector(LOADED)

    def look(self) -> None:
        """What does not fit, and what a screen reader could not read."""
        self.wrong += self.page.evaluate(WIDE)
        if self.page.evaluate("document.documentElement.scrollWidth > innerWidth"):
            self.wrong.append("scrolls sideways")
        rules = Axe().run(self.page).response
        assert rules["passes"], "no rule of accessibility was tried"
        self.wrong += [f"{rule['id']}: {rule['nodes'][0]['html'][:200]}" for rule in rules["violations"]]


def every_page(browser: Browser, base: str, case: str) -> list[str]:
    """Each page on both screens."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Visitor(browser, base, width, scheme)
        visitor.control(case=case)
        visitor.page.goto(f"{base}/jobs")
        visitor.page.wait_for_selector(LOADED)
        links = visitor.page.eval_on_selector_all("a.job", "all => all.slice(0, 2).map(one => one.pathname)")
        for path in [page for page in PAGES if page != RANKING] + links:
            visitor.open(path)
            visitor.look()
            found += [f"{path[:60]} {width}: {one}" for one in visitor.wrong]
            visitor.wrong.clear()
        visitor.context.close()
    return found


def usual(browser: Browser, base: str) -> list[str]:
    """A line with jobs of all kinds; a reader is not refused what only operators see."""
    found = every_page(browser, base, "usual")
    visitor = Visitor(browser, base)
    reader = {"name": "r", "role": "reader", "tenants": None}
    visitor.control(answers={"/session": reader, "/dead-letters": "nobody asks for this"})
    visitor.open("/sites")
    expect(visitor.page.locator("#letters")).to_contain_text("Operators see them here.")
    return found + visitor.wrong


def empty(browser: Browser, base: str) -> list[str]:
    """A line that has seen nothing yet."""
    return every_page(browser, base, "empty")


def doubtful(browser: Browser, base: str) -> list[str]:
    """The first page is green only when all is known to be well; it counts all that owe, not those that it shows."""
    visitor = Visitor(browser, base)
    visitor.control(case="usual")
    visitor.open("/")
    expect(visitor.page.locator("a[href='#owing']")).to_have_text("312 jobs")
    well = visitor.context.request.get(f"{base}/api/v1/summary").json()
    site = well["sites"][0]
    well |= {"sites": [site], "broken": [], "owing": [], "all_owing": 0, "unproven": 0, "alerts": []}
    for change, kind, words in (
        ({}, "met", "Nothing is broken"),
        ({"unproven": 3}, "broken", "3 jobs ended without enough evidence"),
        ({"sites": [site | {"unreachable": ["Redis"]}]}, "broken", "How the line stands is not known"),
        ({"sites": []}, "broken", "How the line stands is not known"),
    ):
        visitor.control(answers={"/summary": well | change})
        visitor.open("/")
        expect(visitor.page.locator(f".verdict.{kind}")).to_contain_text(words)
    expect(visitor.page.locator("a[href='#line']")).to_have_text("not known")
    return visitor.wrong


def strange(browser: Browser, base: str) -> list[str]:
    """Names with markup, without end, from right to left, and with characters that nobody sees."""
    found = every_page(browser, base, "strange")
    visitor = Visitor(browser, base)
    for path in ("/", "/jobs", "/sites", "/fleets", "/drills", "/contracts"):
        visitor.open(path)
        made = visitor.page.locator("main img, main script, main b, [onerror]").count()
        shown = visitor.page.locator("main").inner_text()
        found += [f"{path}: a name became markup"] if made else []
        found += (
            [] if "<img src=x onerror=alert(1)>" in shown and "\\u202e" in shown else [f"{path}: a name is not there"]
        )
    return found + visitor.wrong


def bad(browser: Browser, base: str) -> list[str]:
    """What would be found, were it there."""
    visitor = Visitor(browser, base)
    visitor.open("/")
    visitor.page.evaluate("""() => {
      const wide = document.createElement('div'), image = document.createElement('img')
      wide.style.width = '2000px'
      wide.textContent = 'wide'
      image.src = 'https://nowhere.invalid/x.png'
      document.querySelector('main').append('wide', wide, image)
      try { wide.innerHTML = '<b>made</b>' } catch (error) { console.error('refused') }
    }""")
    visitor.look()
    return visitor.wrong


def keyboard(browser: Browser, base: str) -> list[str]:
    """Everything is reached by keys, in order and visibly; the job's button works by them."""
    visitor, found = Visitor(browser, base), []
    visitor.control(case="usual")
    page = visitor.page
    for path in PAGES:
        visitor.open(path)
        page.evaluate("document.activeElement.blur()")
        wanted = page.locator("a, button, input, select, summary, pre").filter(visible=True).count()
        seen = []
        while len(seen) < wanted + 5:
            page.keyboard.press("Tab")
            focus = page.evaluate(FOCUS)
            if focus is None or focus in seen[:1]:  # the end, or the beginning again
                break
            seen.append(focus)
        found += [f"{path}: {name} is not seen in focus" for name, shown in seen if not shown]
        if len(seen) != wanted or seen[0][0] != "A To the content":
            found.append(f"{path}: {len(seen)} of {wanted} reached, the first is {seen[:1]}")
    visitor.open(RANKING)
    page.get_by_role("button", name="Verify").focus()
    page.keyboard.press("Enter")
    expect(page.get_by_role("status").filter(has_text="Equal. ")).to_contain_text("13,501 entries")
    return found + visitor.wrong


def live(browser: Browser, base: str) -> list[str]:
    """A known row changes in its place; a new one waits for the reader; a lost server is told, and found again."""
    visitor = Visitor(browser, base, noisy=True)
    visitor.control(case="usual")
    page = visitor.page
    visitor.open("/jobs")
    state, rows = page.locator("#live"), page.locator("tbody tr")
    expect(state).to_have_text("Live")
    before = rows.count()
    jobs = visitor.context.request.get(f"{base}/api/v1/jobs").json()
    first = jobs["jobs"][0] | {"outcome": "SATISFIED", "delta": {}}
    new = first | {"key": "acme/github/shop/run/new"}
    visitor.control(answers={"/jobs": jobs | {"jobs": [new, first, *jobs["jobs"][1:]]}}, event=first)
    expect(rows.first).to_contain_text("SATISFIED")
    assert "changed" in (rows.first.get_attribute("class") or ""), "a changed row is not marked"
    assert rows.count() == before, "rows jumped"
    page.get_by_role("button", name="Show what is new").click()
    expect(rows).to_have_count(before + 1)
    expect(rows.first).to_contain_text("new")
    visitor.control(down=503, drop=True)
    expect(state).to_contain_text("Not live since")
    assert rows.count() == before + 1, "what was known is gone"
    visitor.control(down=0)
    expect(state).to_have_text("Live")
    return visitor.wrong


def trouble(browser: Browser, base: str) -> list[str]:
    """What cannot be shown says why and what to do; who must sign in does so where he is."""
    visitor = Visitor(browser, base, 390, "dark", noisy=True)
    page = visitor.page
    visitor.control(case="usual", down=503)
    visitor.open("/sites")
    expect(page.locator("main")).to_contain_text("This is a test of 503.")
    visitor.look()
    expect(page.get_by_role("button", name="Try again")).to_be_visible()
    visitor.control(down=0)  # and it tries again by itself
    expect(page.locator("#alerts")).to_contain_text("STALLED")
    visitor.open("/jobs/acme/github/nobody/knows/this")
    expect(page.locator("main")).to_contain_text("This is a test of 404.")
    visitor.control(down=401)
    visitor.open(f"{RANKING}?from=mail")
    visitor.look()
    page.get_by_label("Token").fill("wrong")
    page.keyboard.press("Enter")
    expect(page.get_by_role("alert")).to_contain_text("not known")
    page.get_by_label("Token").fill("the-token-of-this-test")
    page.keyboard.press("Enter")
    expect(page.locator("#proof")).to_contain_text("r1, r2")
    assert page.url.endswith(f"{RANKING}?from=mail"), "the address did not last"
    return visitor.wrong


def filters(browser: Browser, base: str) -> list[str]:
    """What is asked for stands in the address, in UTC, and in the fields again."""
    visitor = Visitor(browser, base)
    visitor.control(case="usual")
    page = visitor.page
    visitor.open("/jobs?tenant=acme")
    page.get_by_label("Any part of a job’s key").fill("شغل %1&x")
    page.get_by_label("Ended since").fill("2026-05-04T05:00")
    page.get_by_label("Outcome").select_option("VIOLATED")
    page.keyboard.press("Tab")
    with page.expect_request(lambda asked: "/api/v1/jobs?" in asked.url) as asked:
        page.get_by_role("button", name="Search").click()
    wanted = "text=%D8%B4%D8%BA%D9%84+%251%26x&outcome=VIOLATED&tenant=acme&since=2026-05-04T03%3A00%3A00Z"
    assert sorted(page.url.partition("?")[2].split("&")) == sorted(wanted.split("&")), page.url
    assert asked.value.url.partition("?")[2] == page.url.partition("?")[2], asked.value.url
    page.wait_for_selector(LOADED)
    expect(page.get_by_label("Ended since")).to_have_value("2026-05-04T05:00")
    expect(page.get_by_role("link", name="CSV")).to_have_attribute(
        "href", f"/api/v1/jobs.csv?{page.url.partition('?')[2]}"
    )
    return visitor.wrong


def zones(browser: Browser, base: str) -> list[str]:
    """One moment for readers in four zones: as it is shown, and as it is typed."""
    moment, found = "2026-05-04T03:00:00Z", []
    for zone, shown in {
        "UTC": "2026-05-04 03:00:00 UTC",
        "Asia/Kathmandu": "2026-05-04 08:45:00 03:00:00 UTC",
        "Pacific/Kiritimati": "2026-05-04 17:00:00 03:00:00 UTC",
        "America/Los_Angeles": "2026-05-03 20:00:00 2026-05-04 03:00:00 UTC",
    }.items():
        visitor = Visitor(browser, base, zone=zone)
        visitor.control(case="usual")
        page, jobs = visitor.page, visitor.context.request.get(f"{base}/api/v1/jobs").json()
        visitor.control(answers={"/jobs": jobs | {"jobs": [jobs["jobs"][0] | {"ended": moment, "changed": moment}]}})
        visitor.open(f"/jobs?until={moment}")
        expect(page.locator(f"tbody time[datetime='{moment}']").first).to_have_text(shown)
        typed = shown[:16].replace(" ", "T")
        expect(page.locator("input[name=until]")).to_have_value(typed)
        page.get_by_label("Ended since").fill(typed)
        page.get_by_role("button", name="Search").click()
        page.wait_for_url("**/jobs?*since=2026-05-04T03%3A00%3A00Z*")
        found += visitor.wrong
        visitor.context.close()
    return found


def crowd(browser: Browser, base: str) -> list[str]:
    """54,042 jobs at the real API: the first page, a search, older pages, and a job with its proof."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Visitor(browser, base, width, scheme)
        page = visitor.page
        visitor.open("/")
        expect(page.locator("#broken")).to_contain_text("of 680 jobs")
        visitor.look()
        visitor.open("/jobs?outcome=OPEN")
        first = page.locator("a.job").first.inner_text()
        page.get_by_role("link", name="Older").click()
        expect(page.locator("caption")).to_contain_text("older jobs")
        assert page.locator("a.job", has_text=first).count() == 0, "a page shows what the one before it showed"
        visitor.look()
        page.get_by_role("searchbox").fill("ranking-0309")
        page.keyboard.press("Enter")
        page.wait_for_url("**/jobs?text=ranking-0309&outcome=OPEN")
        expect(page.locator(".empty")).to_contain_text("No job matches.")
        visitor.open("/jobs?text=ranking-0309")
        expect(page.locator("tbody tr")).to_have_count(2)
        page.locator("tr", has_text="training").locator("a.job").click()
        expect(page.locator("#contract")).to_contain_text("0.907")
        page.get_by_role("button", name="Verify").click()
        expect(page.locator("#proof")).to_contain_text("Equal.")
        visitor.look()
        found += [f"{width}: {one}" for one in visitor.wrong]
        visitor.context.close()
    return found


def whole(browser: Browser, base: str) -> list[str]:
    """Each page of two real sites with those jobs; a picture of each goes to the current folder."""
    shown = {
        "now": ("/", "The newest 5 of 1,619 jobs"),
        "jobs": ("/jobs", "borg"),
        "job": (RANKING, "0.907"),
        "sites": ("/sites", "did you mean SUCCEEDED?"),
        "fleets": ("/fleets", "trainers"),
        "drills": ("/drills", "quick"),
        "contracts": ("/contracts", "runTime at most 1h"),
    }
    assert [path for path, _ in shown.values()] == PAGES
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Visitor(browser, base, width, scheme)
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


VISITS: dict[str, Callable[[Browser, str], list[str]]] = {
    visit.__name__: visit
    for visit in (usual, empty, doubtful, strange, bad, keyboard, live, trouble, filters, zones, crowd, whole)
}


def main(program: str, base: str, visit: str) -> None:
    """Print what the visit found."""
    expect.set_options(timeout=SECONDS * 1000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, timeout=0)
        print(json.dumps(VISITS[visit](browser, base)))
        browser.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
