"""Visits the dashboard in Chromium as people do, and prints what is wrong as a JSON list.

Run by the interpreter of the browser's environment. Arguments: the browser's path, where the pages are, and a visit.
The server is that of `support/web/dashboard_server.py`, whose answers a visit changes as it goes.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable

import visit_conflicts
import visit_dead_ends
import visit_every_page
import visit_figures
import visit_forms
import visit_sites
from dashboard_visitor import LOADED, PAGES, RANKING, SECONDS, SERIES, Principal
from open_pages import SCREENS
from playwright.sync_api import Browser, expect, sync_playwright
from visit_attempts import attempts
from visit_audit import audit
from visit_causes import causes
from visit_changing_jobs import maintained_job, renamed_job, stopped_host
from visit_contracts import many_contracts
from visit_daily_work import (
    calm_pages,
    own_destinations,
    paused_contract,
    repaired_root,
    reported_success,
    single_site,
    summaries,
    unchecked_runs,
    undone_changes,
)
from visit_editor import editor
from visit_first_token import first_token
from visit_incident import incident
from visit_monitor import monitor
from visit_output import run_output
from visit_placement import placement
from visit_promises import promises, rollout
from visit_real_api import crowd, on_call, whole
from visit_recovery import destinations, missed_values, recovery
from visit_retry import retry_by_hand
from visit_story import agreement, story
from visit_team import settings, team_day, team_series
from visit_timeline import timeline
from visit_wording import wording

FOCUS = """() => {
  const one = document.activeElement, box = one.getBoundingClientRect(), style = getComputedStyle(one)
  const name = (one.labels?.[0] ?? one).textContent.trim().slice(0, 30)
  const shown = box.width > 0 && box.left >= 0 && box.right <= innerWidth && style.outlineStyle !== 'none'
  return one === document.body ? null : [one.tagName + ' ' + name, shown]
}"""


def every_page(browser: Browser, base: str, case: str) -> list[str]:
    """Each page on both screens. Pages without data differ little, so the narrow screen is enough for them."""
    found = []
    for width, scheme, _ in SCREENS[1:] if case == "empty" else SCREENS:
        visitor = Principal(browser, base, width, scheme)
        visitor.control(case=case)
        visitor.page.goto(f"{base}/jobs")
        visitor.page.wait_for_selector(LOADED)
        links = visitor.page.eval_on_selector_all("a.job", "all => all.slice(0, 2).map(one => one.pathname)")
        for path in [page for page in PAGES if page != RANKING and (links or page != SERIES)] + links[
            : 1 + (case != "usual")
        ]:
            visitor.open(path)
            visitor.look()
            found += [f"{path[:60]} {width}: {one}" for one in visitor.wrong]
            visitor.wrong.clear()
        visitor.context.close()
    return found


def usual(browser: Browser, base: str) -> list[str]:
    """A line with jobs of all kinds; a reader is not refused what only operators see."""
    found = every_page(browser, base, "usual")
    visitor = Principal(browser, base)
    reader = {"name": "r", "role": "reader", "tenants": None}
    visitor.control(answers={"/session": reader, "/dead-letters": "nobody asks for this"})
    visitor.open("/rejected")
    expect(visitor.page.locator("#content")).to_contain_text("Only operators")
    return found + visitor.wrong


def empty(browser: Browser, base: str) -> list[str]:
    """A new installation shows the line that reports a first job."""
    found = every_page(browser, base, "empty")
    visitor = Principal(browser, base)
    visitor.open("/")
    expect(visitor.page.locator(".welcome pre")).to_contain_text(f"FINALITY_URL={base} finality exec --name")
    return found + visitor.wrong


def doubtful(browser: Browser, base: str) -> list[str]:
    """The first page reports no problem only when everything is known to be well."""
    visitor = Principal(browser, base)
    visitor.control(case="usual")
    summary, series, jobs, alerts = (
        visitor.context.request.get(f"{base}/api/v1/{path}").json()
        for path in ("summary", "series", "jobs", "job-alerts")
    )
    site = summary["sites"][0]
    summary |= {"sites": [site], "alerts": []}
    series |= {"series": series["series"][1:], "counts": {"failing": 0, "late": 0, "running": 0, "ok": 1}}
    overdue = [job for job in jobs["jobs"] if job["state"] == "overdue"]
    well = {"/summary": summary, "/series": series, "/job-alerts": [], "/jobs?ungrouped": jobs | {"jobs": []}}
    for change, kind, words in (
        ({}, "succeeded", "No series is failing"),
        (
            {"/series": series | {"unproven": 1, "counts": series["counts"] | {"failing": 1}}},
            "unproven",
            "1 series is without a known result",
        ),
        ({"/series": series | {"catching_up": "it is catching up"}}, "unproven", "results may be delayed"),
        ({"/summary": summary | {"sites": [site | {"unreachable": ["Redis"]}]}}, "unproven", "results may be delayed"),
        ({"/jobs?ungrouped": jobs | {"jobs": overdue}}, "failed", "Recent runs need attention"),
        ({"/job-alerts": alerts}, "overdue", "1 alert is open"),
    ):
        visitor.control(answers=well | change)
        visitor.open("/")
        expect(visitor.page.locator(f"#verdict .{kind}")).to_contain_text(words)
    expect(visitor.page.get_by_text("nobody would be told")).to_have_count(0)
    text = "RELOAD_FAILED: the changed settings are not in use"
    rejected = {"name": "RELOAD_FAILED", "site": "primary", "partition": -1, "replica": "", "text": text, "since": ""}
    for change in ({"sites": [site | {"problems": ["it runs on its last good settings"]}]}, {"alerts": [rejected]}):
        visitor.control(answers={"/summary": summary | change})
        visitor.open("/")
        expect(visitor.page.locator("#health .failed")).to_be_visible()
        expect(visitor.page.locator("#content .notice")).to_contain_text("settings")
    visitor.control(answers={"/summary": summary | {"not_told": "nobody would be told of a miss"}})
    visitor.open("/")
    expect(visitor.page.get_by_text("nobody would be told of a miss")).to_be_visible()
    return visitor.wrong


def strange(browser: Browser, base: str) -> list[str]:
    """Names with markup, without end, from right to left, and with characters that nobody sees."""
    found = every_page(browser, base, "strange")
    visitor = Principal(browser, base)
    hostile = visitor.context.request.get(f"{base}/api/v1/jobs").json()["jobs"][0]["key"].replace("%", "%25")
    for path in (f"/jobs/{hostile}", *(page for page in PAGES if page not in (RANKING, "/alerts"))):
        visitor.open(path)
        made = visitor.page.locator("main img, main script, main b, [onerror], a[href^=javascript]").count()
        shown = visitor.page.locator("main").inner_text()
        found += [f"{path}: a name became markup"] if made else []
        found += (
            [] if "<img src=x onerror=alert(1)>" in shown and "\\u202e" in shown else [f"{path}: a name is not there"]
        )
    return found + visitor.wrong


def bad(browser: Browser, base: str) -> list[str]:
    """What would be found, were it there."""
    visitor = Principal(browser, base)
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
    visitor = Principal(browser, base)
    found = []
    visitor.control(case="usual")
    page = visitor.page
    for path in PAGES:
        visitor.open(path)
        page.evaluate("document.activeElement.blur()")
        wanted = (
            page.locator(":is(a, button, input, select, summary, pre):not([tabindex='-1'])")
            .filter(visible=True)
            .count()
        )
        seen = []
        while len(seen) < wanted + 5:
            page.keyboard.press("Tab")
            focus = page.evaluate(FOCUS)
            if focus is None or focus in seen[:1]:  # the end, or the beginning again
                break
            seen.append(focus)
        found += [f"{path}: {name} is not seen in focus" for name, shown in seen if not shown]
        if len(seen) != wanted or seen[0][0] != "A Skip to content":
            found.append(f"{path}: {len(seen)} of {wanted} reached, the first is {seen[:1]}")
    visitor.open(RANKING)
    page.locator("#proof summary").first.press("Enter")
    page.get_by_role("button", name="Verify").focus()
    page.keyboard.press("Enter")
    expect(page.get_by_role("status").filter(has_text="Verified")).to_contain_text("13,501 entries recomputed")
    ranges = [{"first": 1, "last": 20, "check": "chain"}, {"first": 21, "last": 30, "check": "recomputed"}]
    partly = {"ok": True, "partition": 1, "recomputed": 10, "chain_only": 20, "ranges": ranges}
    visitor.control(answers={f"{RANKING}/verify": partly})
    page.keyboard.press("Enter")
    expect(page.get_by_role("status").filter(has_text="was not recomputed")).to_contain_text("20 checked only by hash")
    return found + visitor.wrong


def live(browser: Browser, base: str) -> list[str]:
    """A known row changes in its place; a new one waits for the reader; a lost server is told, and found again."""
    visitor = Principal(browser, base, noisy=True)
    visitor.control(case="usual")
    page = visitor.page
    visitor.open("/jobs")
    state = page.locator("#live")
    rows = page.locator("tbody tr")
    expect(state).to_have_text("Live")
    before = rows.count()
    jobs = visitor.context.request.get(f"{base}/api/v1/jobs").json()
    first = jobs["jobs"][0] | {"outcome": "SATISFIED", "state": "succeeded", "delta": {}}
    new = first | {"key": "acme/github/shop/run/new"}
    visitor.control(answers={"/jobs": jobs | {"jobs": [new, first, *jobs["jobs"][1:]]}}, event=first)
    expect(rows.first).to_contain_text("Succeeded")
    assert "changed" in (rows.first.get_attribute("class") or ""), "a changed row is not marked"
    assert rows.count() == before, "rows jumped"
    page.get_by_role("button", name="Show updates").click()
    expect(rows).to_have_count(before + 1)
    expect(rows.first).to_contain_text("new")
    visitor.control(down=503, drop=True)
    expect(state).to_contain_text("Disconnected since")
    assert rows.count() == before + 1, "what was known is gone"
    visitor.control(down=0)
    expect(state).to_have_text("Live")
    return visitor.wrong


def trouble(browser: Browser, base: str) -> list[str]:
    """What cannot be shown says why and what to do; who must sign in does so where he is."""
    visitor = Principal(browser, base, 390, "dark", noisy=True)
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
    expect(page.get_by_role("alert")).to_contain_text("This is a test of 401.")
    page.get_by_label("Token").fill("the-token-of-this-test")
    page.keyboard.press("Enter")
    expect(page.locator("#proof")).to_contain_text("r1, r2")
    assert page.url.endswith(f"{RANKING}?from=mail"), "the address did not last"
    return visitor.wrong


def filters(browser: Browser, base: str) -> list[str]:
    """What is asked for stands in the address, in UTC, and in the fields again."""
    visitor = Principal(browser, base)
    visitor.control(case="usual")
    page = visitor.page
    visitor.open("/jobs?tenant=acme")
    page.get_by_label("Search by name, details, label or ID").fill("شغل %1&x")
    page.get_by_label("Ended since").fill("2026-05-04T05:00")
    page.get_by_label("Result", exact=True).select_option("failed")
    page.keyboard.press("Tab")
    with page.expect_request(lambda asked: "/api/v1/jobs?" in asked.url) as asked:
        page.get_by_role("button", name="Search").click()
    wanted = "text=%D8%B4%D8%BA%D9%84+%251%26x&result=failed&tenant=acme&since=2026-05-04T03%3A00%3A00Z"
    assert sorted(page.url.partition("?")[2].split("&")) == sorted(wanted.split("&")), page.url
    search = page.url.partition("?")[2] + "&details=true&order=time&provisional=true"
    assert asked.value.url.partition("?")[2] == f"{search}&total=true", asked.value.url
    page.wait_for_selector(LOADED)
    expect(page.get_by_label("Ended since")).to_have_value("2026-05-04T05:00")
    expect(page.get_by_role("link", name="CSV")).to_have_attribute("href", f"/api/v1/jobs.csv?{search}")
    return visitor.wrong


def zones(browser: Browser, base: str) -> list[str]:
    """One moment for readers in four zones: as it is shown and typed, before and after the switch to UTC."""
    moment = "2026-05-04T03:00:00Z"
    found = []
    for zone, shown in {
        "UTC": "2026-05-04 03:00:00",
        "Asia/Kathmandu": "2026-05-04 08:45:00",
        "Pacific/Kiritimati": "2026-05-04 17:00:00",
        "America/Los_Angeles": "2026-05-03 20:00:00",
    }.items():
        visitor = Principal(browser, base, zone=zone)
        visitor.control(case="usual")
        page = visitor.page
        jobs = visitor.context.request.get(f"{base}/api/v1/jobs").json()
        visitor.control(answers={"/jobs": jobs | {"jobs": [jobs["jobs"][0] | {"time": moment}]}})
        visitor.open(f"/jobs?until={moment}")
        expect(page.locator(f"tbody time[datetime='{moment}']").first).to_have_text(shown)
        typed = shown[:16].replace(" ", "T")
        expect(page.locator("input[name=until]")).to_have_value(typed)
        page.get_by_label("Ended since").fill(typed)
        page.get_by_role("button", name="Search").click()
        page.wait_for_url("**/jobs?*since=2026-05-04T03%3A00%3A00Z*")
        if zone != "UTC":
            _switch_to_utc(visitor, moment, shown)
        expect(page.locator("#zone")).to_have_text("Times in UTC" if zone == "UTC" else re.compile("time Use UTC"))
        found += visitor.wrong
        visitor.context.close()
    return found


def _switch_to_utc(visitor: Principal, moment: str, local: str) -> None:
    page = visitor.page
    shown = page.locator(f"tbody time[datetime='{moment}']").first
    page.get_by_role("button", name="Use UTC").click()
    expect(shown).to_have_text("2026-05-04 03:00:00")
    expect(page.get_by_label("Ended since")).to_have_value("2026-05-04T03:00")
    page.get_by_label("Ended since").fill("2026-05-04T02:00")
    page.get_by_role("button", name="Search").click()
    page.wait_for_url("**/jobs?*since=2026-05-04T02%3A00%3A00Z*")
    expect(shown).to_have_text("2026-05-04 03:00:00")
    page.get_by_role("button", name="Use local time").click()
    expect(shown).to_have_text(local)


def reruns(browser: Browser, base: str) -> list[str]:
    """An operator sees a chain, reruns its job, and approves a request. The server has the answers of `RerunChain`."""
    found = []
    for width, scheme, _ in SCREENS:
        visitor = Principal(browser, base, width, scheme)
        page = visitor.page
        for job, word, sent in (("7f3c", "Rerun", "rerun-job"), ("91ab", "Approve", "approved")):
            visitor.open(f"/jobs/acme/kubernetes/prod/job/{job}")
            expect(page.locator("#reruns tbody tr")).to_have_count(2 if word == "Rerun" else 0)
            expect(page.locator("#attempts a")).to_have_text(["a001", "a002"] if word == "Rerun" else [])
            visitor.look()
            page.route("**/api/v1/{approvals/*,jobs/**/rerun}", lambda route: route.fulfill(status=204))
            visitor.reveal(page.get_by_role("button", name=f"{word}…", include_hidden=True)).click()
            with page.expect_request(lambda asked: asked.method != "GET") as request:
                page.locator("dialog").get_by_role("button", name=word).click()
            assert sent in request.value.post_data_json.values()
            expect(page.locator("dialog")).to_have_count(0)
        visitor.open("/")
        expect(page.locator("#approvals")).to_contain_text("rerun-job")
        visitor.look()
        found += visitor.wrong
    return found


VISITS: dict[str, Callable[[Browser, str], list[str]]] = {
    visit.__name__: visit
    for visit in (
        *(usual, empty, doubtful, strange, bad, keyboard, live, trouble, filters, zones),
        *(maintained_job, renamed_job, stopped_host),
        *(attempts, reruns, crowd, on_call, whole, causes, placement, promises, rollout, editor, incident),
        *(audit, many_contracts, settings, team_day, team_series, recovery, missed_values, destinations, monitor),
        *(calm_pages, own_destinations, paused_contract, repaired_root, reported_success),
        *(single_site, summaries, unchecked_runs, undone_changes),
        first_token,
        timeline,
        retry_by_hand,
        *(agreement, story, wording),
        run_output,
        *visit_sites.VISITS,
        *visit_conflicts.VISITS,
        *visit_dead_ends.VISITS,
        *visit_forms.VISITS,
        *visit_every_page.VISITS,
        *visit_figures.VISITS,
    )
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
