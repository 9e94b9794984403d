"""What is broken now comes first, at the site of `support/web/virtual_site.py`. It saves screenshots."""

from __future__ import annotations

import re

from playwright.sync_api import Browser, expect
from visit_team import Member

TRACEBACK = """Traceback (most recent call last):
  File "load.py", line 8, in <module>
    row["<b>id"]
    ~~~^^^^^^^^^
KeyError: '<b>id'"""
ERROR = "KeyError: '<b>id'"


def recovery(browser: Browser, base: str) -> list[str]:
    """One job is broken, one has flapped and recovered, and the alert of a third has ended."""
    user = Member(browser, base)
    page = user.page
    user.apply("flaky")
    user.report("backup", "1", message=TRACEBACK, host="db1")
    for number, phase in enumerate(("FAILED", "SUCCEEDED", "FAILED", "SUCCEEDED")):
        user.report("flaky", str(number), phase, message="connection reset")
    user.report("vacuum", "1", message="lock timeout")
    user.report("vacuum", "2", "SUCCEEDED")

    user.open("/")
    expect(page.locator("#incidents li strong")).to_have_text(["backup"])
    expect(page.locator("#incidents .cause")).to_have_text(ERROR)
    expect(page.locator(".overview .cause")).to_have_text([ERROR])
    user.sees("#alerts li", re.compile(r"Recovered .* ago; closes at .*\d\d:\d\d unless it fails again"))
    user.sees("#health", "Finality")
    user.look_in_all_views("overview")

    user.follow("Alerts")
    expect(page.locator("#alerts li .badge")).to_have_text(["Failed", "Recovered"])
    expect(page.locator("#ended li")).to_have_text(
        [re.compile("Recovered.*vacuum.*Ended .* recovered after .*lock timeout")]
    )
    user.look_in_all_views("alerts")
    user.follow("Details", "#ended")
    user.sees("#error", "lock timeout")
    expect(page.locator("main").get_by_role("button")).to_have_count(0)
    user.open("/alerts?state=new")
    expect(page.locator("#alerts li strong")).to_have_text(["backup"])

    user.follow("Details", "#alerts")
    expect(page.locator("#alerts .cause")).to_have_text(ERROR)
    assert page.locator("#error pre").inner_text() == TRACEBACK
    user.look_in_all_views("incident")
    _open_link_of_message(user, page.url.removeprefix(base))
    user.follow("backup", "#alerts")
    expect(page.locator(".result .error")).to_have_text(ERROR)
    assert page.locator("#output pre").inner_text() == TRACEBACK
    assert page.locator("#output pre").evaluate("box => box.scrollHeight <= box.clientHeight")
    expect(page.get_by_text("Scheduling drift is unknown")).to_be_hidden()
    user.look_in_all_views("run")
    return user.wrong


def _open_link_of_message(user: Member, path: str) -> None:
    """Opening the link changes nothing. The page then offers to acknowledge, silence and rerun."""
    changes = []
    user.page.on("request", lambda request: request.method != "GET" and changes.append(request.url))
    user.open(path)
    expect(user.page.locator("#alerts button")).to_have_text(["Acknowledge", "Silence…", "Rerun…", "Close…"])
    assert changes == []
    user.submit("Rerun", action="rerun")
    user.sees("main > .notice", "The rerun is requested")
    assert [name for name, _ in user.wait()["received"]].count("rerun") == 1


def missed_values(browser: Browser, base: str) -> list[str]:
    """An export writes no rows on one of its hosts and then takes too long, and a scheduled job is renamed."""
    user = Member(browser, base)
    page = user.page
    user.apply("export", "  splitBy: [host]\n  targetState: {metrics: {rows: '> 0'}}\n")
    for number, (host, rows) in enumerate([("db1", 7), ("db2", 9)] * 2 + [("db2", 0)]):
        user.report("export", str(number), "SUCCEEDED", host=host, metrics={"rows": str(rows), "exit_code": "0"})
    user.open("/series?tenant=beta&name=export")
    expect(page.locator("#runs [data-head=Host]")).to_have_text([f"db{number}" for number in (2, 2, 1, 2, 1)])
    expect(page.locator("#history .chart").first).to_be_in_viewport(ratio=1)
    expect(page.locator(".chart figcaption strong")).to_have_text(["Duration", "rows"])
    first, last = page.locator(".chart").first.locator("svg > text").all_text_contents()[-2:]
    assert first != last, first
    user.look_in_all_views("series")
    user.follow("Details", "#alerts")
    user.sees("#alerts .cause", "wrote 0 rows; the contract requires more than 0")
    user.sees("#alerts .place", "host db2")
    expect(page.locator("#missed tbody tr > *")).to_have_text(["rows", "more than 0", "0"])
    user.look_in_all_views("value")

    end = user.wait(0)["now"]
    user.report("export", "slow", "SUCCEEDED", start=end - 3_600_324_510_426, end=end, metrics={"rows": "1"})
    user.open("/jobs/beta/script/default/run/export@slow")
    user.sees(".result", "ran 0.3 s longer than the 1 h that the contract allows")
    user.sees("#contract", "1 h (325 ms over)")

    user.apply("sync", "  expect: {cron: '*/10 * * * *', grace: 2m}\n")
    for name in ("sync", "sync-v2"):
        user.wait(600 - user.wait(0)["now"] // 10**9 % 600)
        user.report(name, "1", "SUCCEEDED")
    user.wait(180)
    user.open("/")
    for place in ("#incidents li", ".overview tbody tr"):
        expect(page.locator(place, has=page.get_by_text("sync", exact=True)).locator(".badge")).to_have_text("Missed")
    user.follow("sync", ".overview")
    user.sees(".notice", "may have been renamed: the new series sync-v2")
    user.look_in_all_views("renamed")
    user.follow("Details", "#alerts")
    expect(page.locator(".notice", has_text="the new series sync-v2")).to_be_visible()
    _report_late_run(user)
    return user.wrong


def _report_late_run(user: Member) -> None:
    """The missed slot and the run that started after its grace period are one row."""
    now = user.wait(0)["now"]
    times = {"slot": str(now - now % (600 * 10**9)), "start": str(now - 10**9), "end": str(now)}
    event = {"job": "beta/script/default/run/sync@2", "series": "sync", "phase": "SUCCEEDED", **times}
    headers = {"authorization": f"Bearer {user.token}"}
    answer = user.context.request.post(f"{user.base}/api/v1/events/canonical", data=event, headers=headers)
    assert answer.ok, answer.text()
    user.wait(60)
    user.open("/series?tenant=beta&name=sync")
    expect(user.page.locator("#runs tbody .badge")).to_have_text(["Missed", "Succeeded"])
    user.look_in_all_views("late-run")
    user.follow("View the late run")
    assert user.page.url.endswith("2")


def destinations(browser: Browser, base: str) -> list[str]:
    """A team sets one channel for a contract and another for a series. Slack does not know the second."""
    user = Member(browser, base)
    rows = user.page.locator("#destinations li")
    user.apply("billing")
    user.report("billing", "1", "SUCCEEDED")
    user.open("/contract?tenant=beta&name=billing")
    user.submit("Edit destinations", notify="#general", error="may not notify #general")
    user.submit("Edit destinations", notify="#data-oncall", picture="destinations-form")
    user.press("Send a test")
    expect(rows.first).to_contain_text("Test accepted")
    assert len(user.wait(0)["slack"]) == 1
    user.press("Send a test")
    expect(rows.first).to_contain_text("once a minute")

    user.open("/series?tenant=beta&name=billing")
    user.submit("Edit destinations", notify="#deleted")
    expect(rows).to_contain_text(["#deleted", "#data-oncallFrom the contract billing"])
    user.reveal(rows.first.locator("button")).click()
    expect(rows.first).to_contain_text("Test failed")
    user.report("billing", "2", message=TRACEBACK)
    assert ERROR in user.wait(0)["slack"][1]
    user.page.reload()
    expect(rows.first).to_contain_text("Not delivered")
    user.look_in_all_views("destinations")
    user.follow("View this run")
    receipts = user.page.locator("#notifications li")
    expect(receipts).to_contain_text(["#data-oncall Notified", "#deleted Not delivered"])

    user.open("/series?tenant=beta&name=billing")
    user.submit("Edit destinations", notify="")
    expect(rows.locator("strong")).to_have_text(["#data-oncall"])
    return user.wrong
