"""What single pages state is true, at the site of `support/web/virtual_site.py`. The visits save screenshots."""

from __future__ import annotations

import csv
import json
import re

from playwright.sync_api import Browser, expect
from visit_every_page import control_time, refresh, report_runs
from visit_story import Team

EACH_MINUTE = {"expect": {"cron": "* * * * *", "grace": "10s"}, "settle": "none"}
SERIES = "/series?tenant=beta&name=load"


def _start(team, name, ident, **more):
    team.post("script-runs", [{"name": name, "id": ident, "phase": "RUNNING", "start": team.wait(5)["now"], **more}])


def _row(team, name):
    return team.page.locator(".overview tbody tr", has=team.page.get_by_role("link", name=name, exact=True))


def _use_site_time(team):
    team.page.clock.set_fixed_time(team.now_s())


def _open_last_run(team, name="load"):
    team.open(f"/series?tenant=beta&name={name}")
    team.open(team.page.locator("#runs tbody a").first.get_attribute("href"))


def status_after_a_dialog(browser: Browser, base: str) -> list[str]:
    """The page of a series shows missed slots although the focus has returned to a button."""
    team = Team(browser, base)
    control_time(team)
    team.contract("load", {"expect": {"cron": "*/5 * * * *", "grace": "10s"}, "settle": "none"})
    team.next_slot(0)
    team.report("load", "1", "SUCCEEDED")
    team.open(SERIES)
    team.submit("Edit details", description="It loads the ledger.")
    team.sees(".figures-row", "OK")
    team.wait(900)
    refresh(team)
    assert team.page.locator("#content :focus").count() == 1
    team.sees(".figures-row", "Missed")
    expect(team.page.locator("#runs tbody .badge")).to_have_text(["Missed"] * 3 + ["Succeeded"])
    team.look_in_all_views("series")
    return team.wrong


def only_the_order_waits(browser: Browser, base: str) -> list[str]:
    """The overview's rows change in their places while it is in use, and are sorted on request."""
    team = Team(browser, base)
    control_time(team)
    report_runs(team, ("alpha", "1", "SUCCEEDED"), ("omega", "1", "SUCCEEDED"))
    team.wait(90)
    team.open("/")
    team.page.get_by_label("Find a series").fill("half typed")
    team.report("omega", "2")
    refresh(team)
    names = team.page.locator(".overview a.series")
    team.sees("#incidents", "omega")
    expect(_row(team, "omega")).to_contain_text("Failing")
    expect(names).to_have_text(["alpha", "omega"])
    expect(team.page.get_by_label("Find a series")).to_be_focused()
    expect(team.page.get_by_label("Find a series")).to_have_value("half typed")
    team.press("Show updates")
    expect(names).to_have_text(["omega", "alpha"])
    return team.wrong


def restored_failure(browser: Browser, base: str) -> list[str]:
    """A failing series that is deleted and restored at once is still failing, and its timeline says why it was away."""
    team = Team(browser, base)
    team.contract("load", {"settle": "none"})
    team.report("load", "1")
    for undo in (False, True):
        team.post("series/delete", {"tenant": "beta", "name": "load", "undo": undo})
        team.wait(5)
    team.open("/")
    team.sees("#verdict", "1 series is failing")
    expect(_row(team, "load")).to_contain_text("Failing")
    _use_site_time(team)
    team.open("/timeline")
    team.sees(".chart-key", "Deleted")
    expect(team.page.locator(".chart-key")).not_to_contain_text("Paused")
    return team.wrong


def last_run_of_a_stopped_job(browser: Browser, base: str) -> list[str]:
    """The last run is one that took place, however many slots have been missed since."""
    team = Team(browser, base)
    team.contract("load", EACH_MINUTE)
    team.report("load", "1", "SUCCEEDED")
    team.wait(2100)
    _use_site_time(team)
    team.open("/")
    expect(_row(team, "load").locator("[data-head='Last run']")).to_have_text(re.compile(r"^3[67]\smin"))
    team.look_in_all_views("overview")
    team.open(SERIES)
    team.sees(".figures-row", re.compile(r"Last run\s3[67]\smin"))
    return team.wrong


def outage_of_the_vote_store(browser: Browser, base: str) -> list[str]:
    """While the only site certifies nothing, its page leads with that, and a list and its export warn."""
    team = Team(browser, base)
    team.report("load", "1")
    state = "primary is the active site, but it is unavailable"
    site = {"name": "primary", "role": "active", "epoch": 1, "copy_behind": None, "summary": f"{state}."}
    site |= {name: [] for name in ("voters", "partitions", "debts", "problems")} | {"unreachable": ["Redis"]}
    for path, answer in {"sites": [site], "takeovers": [], "delay": {"reason": state}}.items():
        team.page.route(f"**/api/v1/{path}", lambda route, _, answer=answer: route.fulfill(json=answer))
    team.open("/sites")
    expect(team.page.locator("#content > *").first).to_have_text(f"{state}.")
    expect(team.page.locator("main")).not_to_contain_text(re.compile("it processes events|No system alert is open"))
    team.look_in_all_views("sites")
    team.open("/jobs")
    team.sees("#stale", state)
    team.page.get_by_role("link", name="CSV").click()
    team.sees(".exports", re.compile(f"Downloaded jobs.csv.*{state}"))
    team.look_in_all_views("runs-in-an-outage")
    return team.wrong


def independent_failures(browser: Browser, base: str) -> list[str]:
    """Series that only share a contract and its alert are not said to cause each other's failures."""
    team = Team(browser, base)
    team.contract("etl", {"selector": {"series": "etl-*"}, "settle": "none", "alerts": {"groupBy": "contract"}})
    for name in ("etl-a", "etl-b", "etl-c"):
        team.report(name, "1")
    texts = []
    for name in ("etl-a", "etl-b", "etl-c"):
        _open_last_run(team, name)
        texts.append(team.page.locator("#waiting").inner_text())
    assert all("Nothing is known to wait" in text and "began" not in text for text in texts), texts
    assert any("2 more series are in the same alert" in text for text in texts), texts
    return team.wrong


def incomplete_verdict(browser: Browser, base: str) -> list[str]:
    """A new contract's verdict is incomplete because its period has only begun."""
    team = Team(browser, base)
    team.contract(
        "load", {"expect": {"cron": "0 * * * *"}, "settle": "none", "objective": {"met": "90%", "over": "30d"}}
    )
    team.report("load", "1")
    team.open("/contract?tenant=beta&name=load")
    team.press("Count the last 30 days")
    team.sees("#compliance", "the runs so far fall short and do not cover the whole period")
    team.look_in_all_views("contract")
    return team.wrong


def results_while_settling(browser: Browser, base: str) -> list[str]:
    """A filter, an export, the success rate and the calendar agree with the badges of runs without an outcome."""
    team = Team(browser, base)
    page = team.page
    team.contract("load", {"settle": "10m", "targetState": {"metrics": {"rows": ">= 100"}}})
    report_runs(team, ("load", "good", "SUCCEEDED", {"metrics": {"rows": "500"}}))
    report_runs(team, ("load", "bad", "FAILED"))
    team.wait(30)
    team.open("/jobs")
    team.reveal(page.get_by_label("Result", exact=True)).select_option(label="Succeeded")
    with page.expect_navigation():
        team.press("Search")
    expect(page.locator("tbody .badge")).to_have_text(["Succeeded"])
    with page.expect_download() as download:
        page.get_by_role("link", name="CSV").click()
    rows = csv.DictReader(download.value.path().read_text("utf-8-sig").splitlines())
    assert [row["state"] for row in rows] == ["succeeded"]
    team.open(SERIES)
    team.sees(".figures-row", "50%")
    expect(page.locator(".calendar a.day").last).to_have_attribute("title", re.compile("1 failed, 1 succeeded"))
    return team.wrong


def changed_bound(browser: Browser, base: str) -> list[str]:
    """A chart draws the bound that applies now, even before a run has been judged by it."""
    team = Team(browser, base)
    team.contract("load", {"settle": "none", "targetState": {"metrics": {"rows": ">= 100"}}})
    team.report("load", "1", "SUCCEEDED", metrics={"rows": "500"})
    team.contract("load", {"settle": "10m", "targetState": {"metrics": {"rows": ">= 300"}}})
    team.wait(30)
    team.open(SERIES)
    team.sees("#history", "Required >= 300")
    return team.wrong


def rate_while_settling(browser: Browser, base: str) -> list[str]:
    """The success rate counts a failure that its strip shows."""
    team = Team(browser, base)
    team.contract("load", {"settle": "10m"})
    team.report("load", "1", "SUCCEEDED")
    team.report("load", "2")
    team.open("/")
    expect(_row(team, "load")).to_contain_text(re.compile("1 failed, 1 succeeded.*50%"))
    return team.wrong


def old_failure_holds_up(browser: Browser, base: str) -> list[str]:
    """A failure holds up its dependant for as long as it stands, on the timeline as on the dependant's own page."""
    team = Team(browser, base)
    team.contract("load", {"settle": "none"})
    team.contract("report", {"after": [{"series": "load", "within": "5m"}], "settle": "none"})
    team.report("load", "1", "SUCCEEDED")
    team.report("report", "1", "SUCCEEDED")
    team.report("load", "2")
    team.wait(900)
    _use_site_time(team)
    team.open("/series?tenant=beta&name=report")
    team.sees("#dependencies", "is held up by load")
    team.open("/timeline")
    team.page.locator("#chart li", has_text="load").locator(".track").first.press("Enter")
    team.sees("#holds-up", re.compile(r"report\s*Held up"))
    return team.wrong


def one_teams_overview(browser: Browser, base: str) -> list[str]:
    """The filter by owner also applies to the runs at risk, and stays on the way to the timeline and the alerts."""
    team = Team(browser, base)
    for name, owner in (("load", "data"), ("bill", "payments")):
        team.contract(name, {"deadline": "10m", "owner": owner})
    team.wait(30)
    for name in ("load", "bill"):
        _start(team, name, "1")
    team.wait(510)
    _use_site_time(team)
    team.open("/")
    expect(team.page.locator("#at-risk li")).to_have_count(2)
    team.open("/?owner=data")
    expect(team.page.locator("#at-risk li a")).to_have_text(["load"])
    team.follow("Timeline")
    expect(team.page.locator("#chart .name a")).to_have_text(["load"])
    expect(team.page.get_by_role("link", name="Alerts", exact=True)).to_have_attribute("href", "/alerts?owner=data")
    return team.wrong


def state_of_a_rerun(browser: Browser, base: str) -> list[str]:
    """The result of a run shows its rerun from the request on, also if that is refused or killed."""
    team = Team(browser, base)
    page = team.page
    control_time(team)
    team.contract("load", {"settle": "none"})
    team.report("load", "1")
    _open_last_run(team)
    team.submit("Rerun", action="rerun")
    team.sees(".result", "Rerun: Requested")
    (action,) = (body for name, body in team.wait()["received"] if name == "rerun")
    _start(team, "load", "1-again", order=action["FINALITY_ORDER"])
    team.wait(30)
    refresh(team)
    team.sees("#rerun-request", re.compile("Running.*View the rerun.*requested by beta-admin"))

    def fail_the_action(route):
        (request,) = route.fetch().json()
        route.fulfill(body=json.dumps([request | {"state": "failed", "answer": "killed by SIGKILL"}]))

    page.route("**/orders", fail_the_action)
    refresh(team)
    team.sees("#rerun-request", re.compile("Result unknown.*killed by SIGKILL"))
    expect(page.locator("#reruns .badge")).to_have_text(["Result unknown"])
    team.look_in_all_views("run")
    page.route("**/reruns", lambda route: route.fulfill(json=[]))
    refresh(team)
    team.sees("#rerun-request", "Not rerun Its action failed: killed by SIGKILL")
    page.unroute_all(behavior="wait")

    report_runs(team, ("load", "1-again", "SUCCEEDED", {"order": action["FINALITY_ORDER"]}))
    team.wait(90)
    refresh(team)
    team.sees("#rerun-request", "Succeeded")
    expect(page.locator("#next")).to_have_count(0)
    return team.wrong


def searches(browser: Browser, base: str) -> list[str]:
    """The text of the column Details and labels are found as people type them, with their total."""
    team = Team(browser, base)
    page = team.page
    team.contract("load", {"settle": "none", "targetState": {"metrics": {"rows": ">= 100"}}})
    team.wait(30)
    runs = [("sync", str(number), "SUCCEEDED", {"labels": {"team": "data"}, "host": "n1"}) for number in range(60)]
    few = {"metrics": {"rows": "7"}, "labels": {"team": "data"}, "host": "n2"}
    report_runs(team, ("load", "1", "SUCCEEDED", few), ("other", "1", "SUCCEEDED"), *runs)
    team.wait(120)

    def search(path, field, text):
        team.open(path)
        with page.expect_navigation():
            control = team.reveal(page.locator(f"form [name={field}]:not([type=hidden])"))
            control.fill(text)
            control.press("Enter")

    team.open("/jobs?unmet=true")
    search("/jobs", "text", page.locator("tbody .cause").inner_text())
    team.sees("caption", "1 run, newest first")
    for field in ("text", "label"):
        search("/jobs", field, "team = data")
        team.sees("caption", "50 runs of 61")
        search("/jobs", field, "team=data, host=n2")
        expect(page.locator("tbody a.job")).to_have_text(["load"])
    team.look_in_all_views("runs")
    search("/", "label", "team = data")
    expect(page.locator(".overview a.series")).to_have_text(["load", "sync"])
    search("/", "label", "my team=data")
    team.sees("main", "The label filter was ignored")
    expect(page.locator("form [name=label]")).to_have_value("my team=data")
    return team.wrong


def recovered_failures(browser: Browser, base: str) -> list[str]:
    """The timeline counts the problems of all its pages, and lists only their series on request."""
    team = Team(browser, base)
    names = [f"job-{number:03}" for number in range(120)]
    report_runs(team, *((name, "1", "FAILED") for name in names[29::30]))
    team.wait(90)
    report_runs(team, *((name, "2", "SUCCEEDED") for name in names))
    team.wait(90)
    _use_site_time(team)
    team.open("/timeline")
    team.sees("#verdict", "4 series had problems in this period: 4 failed")
    team.follow("With problems 4")
    expect(team.page.locator("#chart .name a")).to_have_text(names[29::30])
    team.follow("1 hour")
    expect(team.page.locator("#chart .name a")).to_have_text(names[29::30])
    team.look_in_all_views("timeline")
    return team.wrong


VISITS = (
    *(status_after_a_dialog, only_the_order_waits, restored_failure, last_run_of_a_stopped_job),
    *(outage_of_the_vote_store, independent_failures, incomplete_verdict, results_while_settling, changed_bound),
    *(rate_while_settling, old_failure_holds_up, one_teams_overview, state_of_a_rerun, searches, recovered_failures),
)
