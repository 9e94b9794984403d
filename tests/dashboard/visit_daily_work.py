"""Daily work on calm pages, at the site of `support/web/virtual_site.py`. The visits save screenshots."""

from __future__ import annotations

import re

from dashboard_visitor import SERIES, Principal
from playwright.sync_api import Browser, expect
from visit_story import Team, play_night

CHANNEL = "#data-oncall"


def _series(team: Team, name: str) -> None:
    team.open(f"/series?tenant=beta&name={name}")


def reported_success(browser: Browser, base: str) -> list[str]:
    """A success looks like one before it is confirmed, unless it was late. A one-step run has no graph of its time."""
    team = Team(browser, base)
    page = team.page
    team.contract("quick", {"deadline": "1h"})
    team.contract("late", {"deadline": "1m"})
    now = team.wait(10)["now"]
    ending = {"id": "1", "phase": "SUCCEEDED", "start": now - 300 * 10**9, "end": now}
    team.post("script-runs", [{"name": name, **ending} for name in ("quick", "late")])
    team.wait(5)
    team.open("/")
    expect(page.locator(".overview .badge")).to_have_text(["Being checked", "OK"])
    team.follow("OK 1")
    expect(page.locator("a.series")).to_have_text(["quick"])
    expect(page.locator(".overview .tick.running, .overview .cause")).to_have_count(0)
    team.follow("quick")
    expect(page.locator("#content .running")).to_have_count(0)
    page.locator("#runs a.job").click()
    expect(page.locator(".result .badge")).to_have_text("Succeeded")
    expect(page.locator("#explanation")).to_have_count(0)
    team.look_in_all_views("success")
    return team.wrong


def repaired_root(browser: Browser, base: str) -> list[str]:
    """The form adds an upstream job and an interval. After the upstream's repair, the pages name the other job."""
    team = Team(browser, base)
    page = team.page
    team.contract("digest", {"expect": {"cron": "0 3 1 1 *"}})
    for name in ("ingest", "digest"):
        team.report(name, "1", "SUCCEEDED")
    _series(team, "digest")
    team.press("Edit expectations…")
    expect(team.dialog.get_by_label("Schedule")).to_have_value("0 3 1 1 *")
    team.dialog.get_by_label("Or at least every").fill("6h")
    expect(team.dialog.get_by_label("Schedule")).to_have_value("")
    team.dialog.get_by_label("Runs after").fill("ingets")
    expect(team.dialog).to_contain_text("there is no series 'ingets'")
    team.dialog.get_by_label("Runs after").fill("ingest")
    expect(team.dialog.get_by_label("Which succeeded within")).to_have_value("1d")
    expect(team.dialog.locator(".changes")).to_contain_text("expect.every: none → 6h")
    team.look_in_all_views("form")
    team.press("Save")
    team.sees("#monitor", "A run is expected every 6h.")

    team.report("ingest", "2", message="bad header")
    team.report("digest", "2", "SUCCEEDED")
    team.report("ingest", "2", "SUCCEEDED", is_retry=True)
    team.open("/")
    expect(page.locator("#incidents li strong")).to_have_text(["digest"])
    team.sees("#incidents", "ingest is OK again")
    team.follow("Details", "#incidents")
    expect(page.locator("#alerts li strong")).to_have_text(["digest"])
    expect(page.locator("main")).not_to_contain_text("bad header")
    team.look_in_all_views("repaired")
    return team.wrong


def paused_contract(browser: Browser, base: str) -> list[str]:
    """An imported check is paused until it is resumed. Its contract's page names its destination."""
    team = Team(browser, base)
    team.contract("ftp", {"expect": {"successEvery": "2m", "pauses": [{"from": "2000-01-01"}]}})
    team.post("destinations/set", {"tenant": "beta", "series": "ftp", "notify": [CHANNEL]})
    team.open("/")
    team.sees("#awaited", "Paused")
    team.report("ftp", "1", "SUCCEEDED")
    _series(team, "ftp")
    team.sees(".figures-row", "Paused")
    team.look_in_all_views("paused")
    team.press("Resume…")
    expect(team.dialog).to_contain_text("applying that file pauses the series again")
    team.press("Resume")
    expect(team.page.locator(".figures-row .badge")).to_have_text("OK")
    assert "ftp" in team.wait(600)["slack"][0]
    return team.wrong


def own_destinations(browser: Browser, base: str) -> list[str]:
    """A contract's page names the destinations that its series has chosen."""
    team = Team(browser, base)
    team.contract("load", {})
    team.post("destinations/set", {"tenant": "beta", "series": "load", "notify": [CHANNEL]})
    team.open("/contract?tenant=beta&name=load")
    team.sees("#destinations", f"{CHANNEL}For the series load")
    expect(team.page.locator("#destinations")).not_to_contain_text("No channel")
    team.look_in_all_views("contract")
    return team.wrong


def unchecked_runs(browser: Browser, base: str) -> list[str]:
    """The notice about an outage lists each run that it asks to check."""
    team = Team(browser, base)
    team.contract("poll", {"expect": {"cron": "* * * * *", "grace": "20s"}})
    team.control(wait=60, outage=480)
    team.open("/alerts?cause=NOT_JUDGED")
    team.follow("Details", "#alerts")
    asked = re.search(r"Check the (\d+) runs", team.page.locator("#alerts").inner_text())
    expect(team.page.locator("#unchecked time")).to_have_count(int(asked[1]))
    team.look_in_all_views("unchecked")
    return team.wrong


def calm_pages(browser: Browser, base: str) -> list[str]:
    """A site with one tenant and no standby shows what is wrong, one action in each row, and nothing that it lacks."""
    team = Team(browser, base)
    page = team.page
    play_night(team)
    page.clock.set_fixed_time(team.now_s())
    team.open("/timeline")
    expect(page.locator("#chart li", has_text="pg-backup").locator(".bad")).to_have_text(["4 failed"])
    legend = ["Succeeded", "Failed or timed out", "Missed (never started)", "Expected start", "Deadline", "Now"]
    expect(page.locator(".chart-key > span")).to_have_text(legend)
    team.look_in_all_views("timeline")

    team.open("/")
    expect(page.get_by_role("link", name="Sites")).to_have_count(0)
    row = page.locator("#incidents li").first
    expect(row.get_by_role("button")).to_have_text(["Acknowledge"])
    team.look_in_all_views("overview")
    row.locator("summary").press("Enter")
    expect(row.get_by_role("button")).to_have_text(["Acknowledge", "Silence…", "Close…"])
    team.look()
    page.keyboard.press("Escape")
    expect(row.get_by_role("button")).to_have_count(1)

    for name in ("pg-backup", "import-orders", "copy-offsite"):
        _series(team, name)
        for part in (".figures-row", "#runs tbody tr, .members tbody tr", ".chart"):
            expect(page.locator(part).first).to_be_in_viewport(ratio=1)
        assert not re.search("contract", page.locator("main").inner_text(), re.IGNORECASE), name
        team.look_in_all_views(name)
    for summary in page.locator(".fold > summary").all():
        summary.click()
    page.locator(".menu summary").first.click()
    team.look_in_all_views("unfolded")
    for name, path in {"alerts": "/alerts", "runs": "/jobs"}.items():
        team.open(path)
        team.look_in_all_views(name)
    team.open("/")
    team.follow("pg-backup", "#incidents")
    team.look_in_all_views("run")
    return team.wrong


def single_site(browser: Browser, base: str) -> list[str]:
    """Without a second site or tenant, the pages offer neither failovers nor sharing. It uses the stub server."""
    visitor = Principal(browser, base)
    page = visitor.page
    visitor.control(case="usual", answers={"/session": {"name": "me", "role": "admin", "tenants": None}})
    site = visitor.context.request.get(f"{base}/api/v1/sites").json()[0]
    alone = {"/features": ["settings"], "/sites": [site], "/takeovers": []}
    for answers, count in (({}, 1), (alone, 0)):
        visitor.control(answers=answers)
        visitor.open(SERIES)
        expect(page.locator("button[data-do=share]")).to_have_count(count)
        expect(page.get_by_role("link", name="Sites")).to_have_count(count)
        visitor.open("/sites")
        expect(page.locator("#takeovers")).to_have_count(count)
    visitor.look_in_all_views("health")
    visitor.open("/settings")
    page.get_by_role("button", name="New token…").click()
    expect(page.get_by_label("Tenants")).to_have_value("acme")  # A token starts with the narrowest scope.
    return visitor.wrong


def summaries(browser: Browser, base: str) -> list[str]:
    """An operator gives a channel that gets no alerts a summary of all series, and removes it again."""
    team = Team(browser, base)
    team.report("backup", "1")
    team.follow("Settings")
    team.submit("New summary", destination=CHANNEL, every="sometimes", error="sometimes")
    team.submit("New summary", destination=CHANNEL, covers="alerted", error="would cover nothing")
    team.sees("#summaries", "No one gets a summary")
    team.submit("New summary", destination=CHANNEL, every="Fri 16:00", picture="summary-form")
    team.sees("#summaries tbody", re.compile(f"{CHANNEL}.*Fri 16:00.*Europe/Zurich.*All series"))
    team.look_in_all_views("settings")
    team.press("Preview…")
    expect(team.dialog).to_contain_text("backup")
    team.look_in_all_views("summary-preview")
    team.press("Close")
    team.submit("Edit", every="08:00")
    team.sees("#summaries tbody", re.compile("Every day at 08:00.*All series"))
    team.submit("Remove")
    team.sees("#summaries", "No one gets a summary")
    return team.wrong


def undone_changes(browser: Browser, base: str) -> list[str]:
    """A rename is undone, and a deletion both at once and after the job has returned."""
    team = Team(browser, base)
    team.contract("load", {"targetState": {"metrics": {"rows": "> 0"}}})
    team.report("load", "1", "SUCCEEDED", metrics={"rows": "5"})
    team.post("series/rename", {"tenant": "beta", "name": "load", "new_name": "load-v2"})
    team.wait(30)
    _series(team, "load-v2")
    team.press("Undo the rename…")
    expect(team.dialog).to_contain_text("load is a series of its own again")
    with team.page.expect_navigation():
        team.press("Undo the rename")
    team.wait(30)
    for has_returned in (False, True):
        _series(team, "load")
        team.press("Delete…")
        with team.page.expect_navigation():
            team.press("Delete")
        if has_returned:
            team.report("load", "2", "SUCCEEDED", metrics={"rows": "0"})
            _series(team, "load")
        team.look_at_both_widths(f"restore-{has_returned}")
        team.press("Restore…")
        with team.page.expect_navigation():
            team.press("Restore")
        team.sees("#monitor", "A run must report rows > 0.")
    return team.wrong
