"""A newcomer finds out what happened, at the site of `support/web/virtual_site.py`. The visits save screenshots."""

from __future__ import annotations

import json
import re

from playwright.sync_api import Browser, expect
from visit_team import Member

SLOT_S = 300
HOSTS = ("db1", "db2", "db3")
DISK_FULL = "pg_dump: error: could not write to output file: No space left on device"
RUNBOOK = "https://wiki.example.com/runbooks/backup"
SCHEDULE = {"cron": "*/5 * * * *", "grace": "1m"}
BACKUP = {"expect": SCHEDULE, "deadline": "4m", "owner": "databases", "runbook": RUNBOOK}
SPLIT_BACKUP = BACKUP | {"splitBy": ["host"], "expect": SCHEDULE | {"per": "series"}}
ENGINE_WORDS = re.compile(
    r"tenant|\bslots?\b|epoch|unproven|canonical|VIOLATED|SATISFIED|to be created|not tested|\bmiss(es)?\b"
    r"|missed (its|their)|\(beta\)|\d UTC",
    re.IGNORECASE,
)


class Team(Member):
    """An administrator who also applies contracts and reports runs through the API."""

    def post(self, path, body, method="POST"):
        headers = {"authorization": f"Bearer {self.token}"}
        answer = self.context.request.fetch(f"{self.base}/api/v1/{path}", method=method, data=body, headers=headers)
        assert answer.ok, answer.text()

    def contract(self, name, spec):
        head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
        metadata = {"name": name, "tenant": "beta"}
        document = head | {"metadata": metadata, "spec": {"selector": {"series": name}, **spec}}
        self.post("contracts", {"text": json.dumps(document)}, "PUT")

    def now_s(self):
        return self.wait(0)["now"] // 10**9

    def next_slot(self, offset_s):
        """Wait until so long after the next scheduled time, and return that time."""
        now_s = self.now_s()
        slot_s = now_s + SLOT_S - now_s % SLOT_S
        self.wait(slot_s + offset_s - now_s)
        return slot_s


def _run(name, start_s, took_s, error="", **more):
    times = {"start": start_s * 10**9, "end": (start_s + took_s) * 10**9}
    ending = {"phase": "FAILED", "message": error} if error else {"phase": "SUCCEEDED"}
    return {"name": name, "id": f"{more.get('host', 'run')}-{start_s}", **times, **ending, **more}


def play_night(team: Team) -> None:
    """A backup gains `splitBy` while it fails on one host, an import slows down and then fails, and a sync stops."""
    team.contract("pg-backup", BACKUP)
    team.contract("sync-crm", {"expect": SCHEDULE})
    team.contract("copy-offsite", {"after": [{"series": "pg-backup", "within": "1h"}]})
    for number in range(8):
        slot_s = team.next_slot(50)
        errors = {"db2": DISK_FULL} if number >= 4 else {}
        runs = [_run("pg-backup", slot_s + 1, 20, errors.get(host, ""), host=host) for host in HOSTS]
        runs += [_run("import-orders", slot_s, 5 + 6 * number, "KeyError: 'id'" * (number == 7), host="etl1")]
        runs += [_run("sync-crm", slot_s, 3)] * (number < 7)
        runs += [_run("copy-offsite", slot_s + 30, 5)] * (number < 4)
        team.post("script-runs", runs)
        if number == 4:
            team.wait(100)
            team.contract("pg-backup", SPLIT_BACKUP)
    team.wait(150)


def story(browser: Browser, base: str) -> list[str]:
    """Each of the five questions is answered within three clicks of the overview, in words that need no manual."""
    team = Team(browser, base)
    page = team.page
    play_night(team)
    _first_screen_of_a_phone(team)

    team.open("/")
    tag = page.locator(".overview tr", has_text="pg-backup").locator(".where")
    expect(tag).to_have_text("on db2")
    assert tag.locator("bdi").evaluate("name => name.scrollWidth <= name.clientWidth"), "The host is cut off."
    expect(page.locator(".overview tr", has_text="Getting slower").locator("a.series")).to_have_text(["import-orders"])

    team.follow("pg-backup", "#incidents")
    expect(page.locator(".result .error")).to_have_text(DISK_FULL)
    team.sees(".result .facts", "Hostdb2")
    titles = ["What was required", "What it holds up", "Who was notified", "Next step"]
    expect(page.locator(".story h2")).to_have_text(titles)
    expect(page.locator(".story")).to_be_in_viewport(ratio=1)
    expect(page.locator("#contract li").first).to_have_text("Must succeed Not metThis run: failed")
    team.sees("#waiting", re.compile("copy-offsite.*not held up"))  # It uses the run on db3, which succeeded.
    team.sees("#notifications", re.compile("beta (Already n|N)otified"))
    team.sees("#next", "Fix the error on db2")
    filled = page.locator("main :is(button, .button):not(.quiet)").filter(visible=True)
    expect(filled).to_have_attribute("href", RUNBOOK)
    expect(page.locator("main section").last).to_have_id("proof")
    expect(page.get_by_text("Entry hash")).to_be_hidden()
    timeline = page.get_by_role("link", name="Show on the timeline")
    expect(timeline).to_have_attribute("href", re.compile(r"^/timeline\?day=\d{4}-\d\d-\d\d&run=beta%2Fscript"))
    team.look_at_both_widths("story-run")
    run_path = page.url.removeprefix(base)

    team.follow("pg-backup", ".result")
    team.sees("#monitor .lead", "A run is expected every 5 minutes (UTC).")
    team.sees("#monitor", "Each host that has run must run every time")
    expect(page.locator(".members tbody strong")).to_have_text(["db2", "db1", "db3"])
    expect(page.locator(".members thead th")).to_have_count(9)
    cells = page.locator(".members tbody tr").first.locator(".slot")
    expect(cells).to_have_class(["slot succeeded"] * 4 + ["slot failed"] * 4)
    expect(page.locator(".members .slot.succeeded")).to_have_count(20)
    assert sorted(page.locator("#runs [data-head=Host]").all_inner_texts()[:3]) == list(HOSTS)
    team.sees(".figures-row", "Steady")
    team.look_at_both_widths("story-series")
    team.open("/series?tenant=beta&name=import-orders")
    team.sees(".figures-row", re.compile(r"Getting slower: from 14\ss to 38\ss"))
    expect(page.locator("#members")).to_have_count(0)

    team.open("/jobs?series=sync-crm&unmet=true")
    missed_path = page.locator("a.job").get_attribute("href")
    for path in ("/", "/alerts", "/jobs", "/causes", run_path, missed_path, "/series?tenant=beta&name=pg-backup"):
        team.open(path)
        text = page.locator("main").inner_text().replace("--tenant", "")
        team.wrong += [f"{path} says {found[0]}" for found in ENGINE_WORDS.finditer(text)]
    return team.wrong


def _first_screen_of_a_phone(team: Team) -> None:
    """The height is what a phone's browser leaves of its screen."""
    page = team.page
    page.set_viewport_size({"width": 390, "height": 664})
    team.open("/")
    team.sees("#incidents h2", "3 open incidents")
    for selector in ("#incidents li", ".overview tbody tr"):
        expect(page.locator(selector).first).to_be_in_viewport(ratio=1)
    menu = page.get_by_role("navigation", name="Pages")
    assert len({link.bounding_box()["y"] for link in menu.get_by_role("link").all()}) == 1, "The menu has two rows."
    menu.get_by_role("button", name="More").press("Enter")
    page.keyboard.press("Tab")
    expect(menu.get_by_role("link", name="Causes")).to_be_focused()
    team.look()
    page.set_viewport_size({"width": 1280, "height": 900})


def agreement(browser: Browser, base: str) -> list[str]:
    """A run looks the same before and after its outcome, and the pages agree with each other and with Slack."""
    team = Team(browser, base)
    page = team.page
    team.contract("sync", {"expect": SCHEDULE})
    team.post("destinations/set", {"tenant": "beta", "series": "sync", "notify": ["#data-oncall"]})
    slot_s = team.next_slot(10)
    team.post("script-runs", [_run("sync", slot_s, 7)])
    team.wait(5)
    team.open("/jobs?outcome=OPEN")
    expect(page.locator("tbody .badge")).to_have_text(["Succeeded"])
    expect(page.locator("[data-head=Duration]")).to_have_text(re.compile(r"^up to (\d|1\d)\ss$"))
    team.follow("sync")
    team.sees(".result", re.compile(r"Succeeded.*reported success.*Durationup to \d+\ss"))

    slot_s = team.next_slot(75)
    team.open("/jobs?outcome=OPEN")
    expect(page.locator("tbody .badge")).to_have_text(["Missed"])
    team.follow("sync")
    for _ in ("before the outcome", "after it"):
        expect(page.locator(".result .badge")).to_have_text("Missed")
        expect(page.locator("#history strong").last).to_have_text("Declared missed")
        assert "failed" not in page.locator("main").inner_text().lower()
        team.wait(60)
        page.reload()

    slot_s = team.next_slot(20)
    team.post("script-runs", [_run("sync", slot_s, 14)])
    (said,) = (found[1] for text in team.wait(120)["slack"] if (found := re.search("Recovered after (.+?):", text)))
    team.open("/alerts")
    team.sees("#ended", f"It recovered after {said}.")
    team.follow("Recovered 1")
    expect(page.locator("#alerts li .badge")).to_have_text(["Recovered"])
    team.open("/settings")
    team.sees("#receivers", "#data-oncall, #deleted")
    return team.wrong
