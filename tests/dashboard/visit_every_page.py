"""Checks that hold for every page, at the site of `support/web/virtual_site.py`."""

from __future__ import annotations

import re
from collections import Counter
from urllib.parse import parse_qs, urlsplit

from dashboard_visitor import Principal
from playwright.sync_api import Browser, Route
from visit_story import Team

API = re.compile(r"/api/v1/(?!events/stream)")
PAST_ALL_CACHES_MS = 70_000
INJECTED = "This failure was injected."
CONTROLS = "#content button[data-do], #content a[download], #sign-out"
PICTURED = ("verify", "report", "Sign out")
# Times are left out, because they may pass between two readings.
WORDS = """content => {
  const copy = content.cloneNode(true)
  for (const part of copy.querySelectorAll('time, svg, #period')) part.remove()
  const texts = document.createTreeWalker(copy, NodeFilter.SHOW_TEXT)
  return Array.from({ length: 1e5 }, () => texts.nextNode()?.data.trim()).filter(Boolean)
}"""
FILL = """dialog => {
  for (const control of dialog.querySelectorAll(':invalid:is(input, select, textarea)')) {
    if (control.options) control.selectedIndex = control.options.length - 1
    else if (control.type === 'checkbox' || control.type === 'radio') control.checked = true
    else control.value = control.name === 'new_name' ? 'renamed' : 'beta'
    control.dispatchEvent(new Event('input', { bubbles: true }))
  }
}"""


def report_runs(team, *runs):
    """Report runs that have just ended, each as its series, its ID, its phase and any further fields."""
    now_ns = team.wait(10)["now"]
    times = {"start": now_ns - 5 * 10**9, "end": now_ns}
    documents = [
        {"name": name, "id": ident, "phase": phase, **times, **dict(*more)} for name, ident, phase, *more in runs
    ]
    team.post("script-runs", documents)


def all_pages(team, series):
    """Every page of the menu, including the hidden ones, and the pages of a series, its contract and its last run."""
    team.open(f"/series?tenant=beta&name={series}")
    run = team.page.locator("#runs tbody a").first.get_attribute("href")
    menu = team.page.locator(".top nav a").evaluate_all("links => links.map(link => link.pathname)")
    return [*menu, "/deleted", f"/series?tenant=beta&name={series}", f"/contract?tenant=beta&name={series}", run]


def refresh(visitor):
    """Let the page's own timer refresh it."""
    visitor.page.wait_for_function("() => !window.requestsInFlight")
    visitor.page.wait_for_timeout(100)
    visitor.page.clock.fast_forward(PAST_ALL_CACHES_MS)
    visitor.page.wait_for_timeout(300)
    visitor.page.wait_for_function("() => !window.requestsInFlight")


def control_time(visitor):
    """Give the test the pages' timers, and a count of their requests."""
    visitor.context.clock.install()
    visitor.context.add_init_script("""{
      const original = fetch
      window.requestsInFlight = 0
      window.fetch = (...request) => {
        window.requestsInFlight += 1
        return original(...request).finally(() => setTimeout(() => (window.requestsInFlight -= 1), 150))
      }
    }""")


def _follows(visitor, path, change):
    """Return what a page whose first control has the focus shows differently from the same page after a reload."""
    page = visitor.page
    visitor.open(path)
    control = page.locator("#content :is(button, a, summary):visible:not([tabindex='-1'])").first
    if control.count():
        control.focus()
    change()
    page.mouse.move(1, 1)
    refresh(visitor)
    if path == "/jobs":  # Its new rows wait for the reader, and it says so.
        page.get_by_role("button", name="Show updates").click()
    followed = Counter(page.locator("#content").evaluate(WORDS))
    visitor.open(path)
    current = Counter(page.locator("#content").evaluate(WORDS))
    differences = [*(followed - current), *(current - followed)]
    return [f"{path} has not followed the change: {differences[:6]}"] if differences else []


def pages_follow_changes(browser: Browser, base: str) -> list[str]:
    """While a control has the focus, only the order of a page's lists may differ from a newly loaded page."""
    team = Team(browser, base)
    control_time(team)
    team.contract("load", {"settle": "none", "objective": {"met": "90%", "over": "7d"}})
    team.report("load", "first")
    found = []
    for number, path in enumerate(all_pages(team, "load")):

        def change(number=number, path=path):
            phase = "FAILED" if number % 2 else "SUCCEEDED"
            team.contract(f"new-{number}", {"settle": "none"})
            report_runs(team, ("load", f"run-{number}", phase), (f"new-{number}", "1", "FAILED"))
            team.post("tokens", {"name": f"token-{number}", "role": "reader", "tenants": ["beta"], "expires": "1d"})
            if path.startswith("/jobs/"):
                team.post("excuses", {"job": path.removeprefix("/jobs/"), "reason": "known"})
            if path == "/deleted":
                team.post("series/delete", {"tenant": "beta", "name": "new-0"})
            team.wait(90)

        found += _follows(team, path, change)
    return found + team.wrong


def stubbed_pages_follow_changes(browser: Browser, base: str) -> list[str]:
    """The same holds for the pages that a virtual site leaves empty, at `support/web/dashboard_server.py`."""
    visitor = Principal(browser, base, noisy=True)
    control_time(visitor)
    found = []
    for path in ("/sites", "/fleets", "/drills"):
        visitor.control(case="usual")
        found += _follows(visitor, path, lambda: visitor.control(case="strange"))
    return found + visitor.wrong


def pages_say_when_they_are_stale(browser: Browser, base: str) -> list[str]:
    """A page warns while its data is old, incomplete, delayed or unavailable, and stops when that is over."""
    team = Team(browser, base)
    control_time(team)
    team.contract("load", {})
    team.report("load", "1")
    page = team.page

    def with_header(name, value):
        def answer(route: Route):
            response = route.fetch()
            route.fulfill(response=response, headers=response.headers | {name: value})

        return answer

    def delayed(route: Route):
        is_asked = route.request.url.endswith("/delay")
        return route.fulfill(json={"reason": "primary is unavailable"}) if is_asked else route.continue_()

    faults = {
        "from 2\N{NO-BREAK SPACE}min ago": with_header("Finality-Stale-Seconds", "120"),
        "may lack runs, because the index is new": with_header("Finality-Incomplete", "the index is new"),
        "primary is unavailable": delayed,
        "has not been updated since": Route.abort,
    }
    found = []
    for path in all_pages(team, "load"):
        team.open(path)
        for words, fault in faults.items():
            page.route(API, lambda route, _, fault=fault: fault(route))
            refresh(team)
            warning = page.locator("#stale:visible").all_inner_texts()
            if words not in "".join(warning) or page.locator("#live").inner_text() == "Live":
                found.append(f"{path} does not say '{words}', but {warning}")
            page.unroute_all(behavior="wait")
        refresh(team)
        found += [f"{path} still warns: {text}" for text in page.locator("#stale:visible").all_inner_texts()]
    page.route("**/api/v1/silences?*", _fail)
    team.open("/series?tenant=beta&name=load")
    team.sees("#stale", f"A part of this page could not be loaded: {INJECTED}")
    team.look_in_all_views("stale")
    return found + team.wrong


def _fail(route: Route):
    route.fulfill(status=503, json={"title": "Service Unavailable", "detail": INJECTED})


def _press(team, path, number, name, is_hanging):
    """Press a control and submit its dialog. Return whether that showed the request's state, or None without one."""
    page = team.page
    team.open(path)
    page.wait_for_function("() => !window.requestsInFlight")
    requests = []

    def intercept(route: Route):
        requests.append(route)
        if not is_hanging:
            _fail(route)

    page.route(API, intercept)
    control = team.reveal(page.locator(CONTROLS).nth(number))
    place = control.evaluate_handle("control => control.closest('.buttons') ?? control.parentElement")
    control.click()
    submit = team.dialog.locator("[type=submit], a[download]").first
    if submit.count():
        team.dialog.evaluate(FILL)
        submit.click(force=True)
    page.wait_for_timeout(300)
    scope = team.dialog.element_handle() if team.dialog.count() else place
    note = scope.query_selector(f"[data-phase={'progress' if is_hanging else 'error'}]")
    is_shown = note is not None and note.is_visible() and (is_hanging or not requests or INJECTED in scope.inner_text())
    if name in PICTURED and not is_hanging:
        team.look_in_all_views(f"failed-{name}")
    for route in requests if is_hanging else ():
        route.abort()
    page.unroute_all(behavior="wait")
    return is_shown if requests or team.dialog.count() else None


def every_button_shows_its_state(browser: Browser, base: str) -> list[str]:
    """Each button, dialog and download shows progress while the server hangs, and the error when it fails."""
    team = Team(browser, base)
    control_time(team)
    # A page refreshes two seconds after its stream has connected, and those requests would count as a button's.
    team.context.add_init_script("window.EventSource = class extends EventTarget { close() {} }")
    team.contract("load", {"settle": "none", "objective": {"met": "90%", "over": "7d"}})
    report_runs(team, ("load", "1", "FAILED"), ("plain", "1", "SUCCEEDED"), ("gone", "1", "SUCCEEDED"))
    team.wait(90)
    team.post("series/delete", {"tenant": "beta", "name": "gone"})
    team.post("silences", {"tenant": "beta", "series": "plain", "minutes": 600, "reason": "noisy"})
    team.post("summaries/set", {"tenant": "beta", "destination": "#data-oncall", "every": "08:00"})
    found = []
    pressed = {}
    for path in [*all_pages(team, "load"), "/series?tenant=beta&name=plain"]:
        team.open(path)
        names = team.page.locator(CONTROLS).evaluate_all("all => all.map(one => one.dataset.do ?? one.textContent)")
        for number, name in enumerate(names):
            if name not in pressed:
                pressed[name] = [_press(team, path, number, name, is_hanging) for is_hanging in (False, True)]
                found += [
                    f"{name} on {path} shows no {what}"
                    for what, is_shown in zip(("error", "progress"), pressed[name], strict=True)
                    if is_shown is False
                ]
    requesting = {name for name, results in pressed.items() if None not in results}
    assert {"Sign out", "CSV", "report", "verify", "rerun", "acknowledge", "test", "restore"} <= requesting, pressed
    return found + team.wrong


def _counted_links(page):
    """Map each link to a list of runs that stands for a number to that number."""
    return page.locator("#content a[href^='/jobs?']").evaluate_all("""links => links.flatMap((link) => {
      const isHeatRow = link.parentElement.matches('.heat')
      const figure = link.closest('#causes tr')?.cells[2] ?? (isHeatRow ? link.nextSibling.nextSibling : link)
      const found = /(?:^|: )([\\d,]+) (?:of|met|not met)/.exec(link.title || figure.textContent)
      return found ? [[link.getAttribute('href'), Number(found[1].replaceAll(',', ''))]] : []
    })""")


def counts_lead_to_their_runs(browser: Browser, base: str) -> list[str]:
    """Every link with a count lists exactly that many runs."""
    team = Team(browser, base)
    team.contract("train", {"settle": "none", "objective": {"met": "90%", "over": "7d"}})
    team.wait(30)
    old_ns = (team.now_s() - 9 * 86_400) * 10**9
    old = {"start": old_ns, "end": old_ns}
    runs = [("train", f"old-{number}", "FAILED" if number else "SUCCEEDED", old) for number in range(4)]
    for number in range(90):
        nodes = ("gpu07", "gpu[06-08]", "gpu01,gpu07")[number % 3] if number < 24 else f"gpu0{number % 5 + 1}"
        runs.append(("train", f"run-{number}", "FAILED" if number < 23 else "SUCCEEDED", {"labels": {"nodes": nodes}}))
    report_runs(team, *runs)
    team.wait(120)
    links = {}
    for path in all_pages(team, "train"):
        team.open(path)
        links |= dict(_counted_links(team.page))
    assert len(links) >= 8, links
    found = []
    for href, count in links.items():
        team.open(href)
        rows = team.page.locator("tbody tr").count()
        while (older := team.page.get_by_role("link", name="Older")).count():
            team.open(older.get_attribute("href"))
            rows += team.page.locator("tbody tr").count()
        if rows != count:
            found.append(f"{href} lists {rows} runs for a count of {count}")
    kinds = {name for href in links for name in parse_qs(urlsplit(href).query)}
    if not found:
        assert {"cause", "counted"} <= kinds
        team.open(next(href for href in links if "cause=" in href))
        team.look_in_all_views("runs-of-a-cause")
        team.open("/causes")
        team.look_in_all_views("causes")
    return found + team.wrong


VISITS = (
    *(pages_follow_changes, stubbed_pages_follow_changes, pages_say_when_they_are_stale),
    *(every_button_shows_its_state, counts_lead_to_their_runs),
)
