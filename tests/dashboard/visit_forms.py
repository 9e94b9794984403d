"""Each form stores what it shows, at the site of `support/web/virtual_site.py`. It saves screenshots."""

from __future__ import annotations

import json
from datetime import datetime

from playwright.sync_api import Browser, expect
from visit_team import Member

SERIES = "/series?tenant=beta&name="


class ApiUser(Member):
    """A user who also calls the API, to prepare the site and to read what a form has stored."""

    def call(self, method, path, body=None):
        headers = {"authorization": f"Bearer {self.token}"}
        answer = self.context.request.fetch(f"{self.base}/api/v1/{path}", method=method, data=body, headers=headers)
        assert answer.ok, answer.text()
        return answer.json() if answer.body() else None

    def store_contract(self, name, **spec):
        document = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
        document["metadata"] = {"name": name, "tenant": "beta"}
        document["spec"] = {"selector": {"series": name}, "settle": "none", **spec}
        self.call("PUT", "contracts", {"text": json.dumps(document)})
        self.wait(10)

    def spec_of(self, name):
        return self.call("POST", "operations/contracts/show", {"tenant": "beta", "name": name})["document"]["spec"]

    def series(self, name):
        return self.call("GET", f"series/detail?tenant=beta&name={name}")["series"]

    def fill(self, **fields):
        for name, value in fields.items():
            control = self.dialog.locator(f"[name={name}]")
            if control.locator("option").count():
                control.select_option(label=value)
            else:
                control.fill(value)

    def confirm(self):
        self.dialog.locator("[type=submit]").click()
        expect(self.dialog.locator("form")).to_have_count(0)


def _administrator_of_all(browser, base):
    """Sign in with the first token, which is for all tenants. Reports and calls use a token of the team beta."""
    request = {"name": "root", "role": "admin", "tenants": ["*"]}
    token = browser.new_context().request.post(f"{base}/api/v1/tokens", data=request).json()["token"]
    user = ApiUser(browser, base, token=token)
    user.token = user.call("POST", "tokens", {"name": "team", "role": "admin", "tenants": ["beta"]})["token"]
    user.root_token = token
    return user


def _forms(user):
    """Yield each form's page, button and values, with a function that returns what is stored, and the right result."""

    def silence(reason):
        (row,) = [row for row in user.call("GET", "silences") if row["reason"] == reason]
        minutes = (datetime.fromisoformat(row["ends"]) - datetime.fromisoformat(row["begins"])).total_seconds() / 60
        return row["tenant"], row["contract"], row["series"], row["series_owner"], row["labels"], minutes

    def alert():
        return user.call("GET", "job-alerts")[0]

    def summary():
        (row,) = user.call("POST", "summaries/list", {})
        return row["tenant"], row["recipient"], row["every"], row["zone"], row["all_jobs"]

    def token():
        (row,) = [row for row in user.call("GET", "tokens")["tokens"] if row["name"] == "viewer"]
        return row["role"], row["tenants"], row["ends"]

    def details():
        row = user.series("etl-a")
        return row["owner"], row["description"], row["severity"], row["labels"]["tier"]

    def monitored():
        spec = user.spec_of("solo")
        return spec["expect"]["cron"], spec["expect"]["zone"], spec["expect"]["grace"], spec["deadline"]

    def destinations():
        shown = user.call("POST", "destinations/show", {"tenant": "beta", "series": "etl-a"})
        return [(row["destination"], row["contract"]) for row in shown["destinations"]]

    def reruns():
        return [(order["action"], order["requested_by"]) for order in user.call("GET", f"jobs/{key}/orders")]

    key = alert()["root"]["job"]
    first = SERIES + "etl-a"
    yield "/alerts", "Acknowledge", {"comment": "on it"}, lambda: alert()["acknowledged"]["comment"], "on it"
    yield "/alerts", "Unacknowledge", {}, lambda: alert()["acknowledged"], None
    values = {"owner": "data", "description": "Loads <b>", "severity": "info", "label": "tier=1"}
    yield first, "Edit details…", values, details, ("data", "Loads <b>", "info", "1")
    yield first, "Edit destinations…", {"notify": "#data-oncall"}, destinations, [("#data-oncall", "")]
    values = {"reason": "one", "minutes": "4 hours"}
    yield SERIES + "etl-b", "Silence…", values, lambda: silence("one"), ("beta", "*", "etl-b", "", {}, 240)
    values = {"reason": "all", "scope": "Every run of the contract weekly"}
    yield SERIES + "weekly-a", "Silence…", values, lambda: silence("all"), ("beta", "weekly", "", "", {}, 60)
    values = {"reason": "team", "owner": "ops", "label": "tier=2"}
    yield (
        "/alerts",
        "Silence by owner or label…",
        values,
        lambda: silence("team"),
        ("beta", "*", "", "ops", {"tier": "2"}, 60),
    )
    values = {"destination": "#data-oncall", "every": "Tue 07:00", "zone": "Asia/Tokyo"}
    yield "/settings", "New summary…", values, summary, ("beta", "#data-oncall", "Tue 07:00", "Asia/Tokyo", True)
    yield "/settings", "Edit…", {"every": "06:00"}, summary, ("beta", "#data-oncall", "06:00", "Asia/Tokyo", True)
    yield "/settings", "Remove…", {}, lambda: user.call("POST", "summaries/list", {}), []
    yield "/settings", "New token…", {"name": "viewer", "expires": "Never"}, token, ("reader", ["beta"], "")
    solo = SERIES + "solo"
    values = {"cron": "0 3 1 1 *", "zone": "Asia/Tokyo", "grace": "7m", "deadline": "2h"}
    yield solo, "Monitor this", values, monitored, ("0 3 1 1 *", "Asia/Tokyo", "7m", "2h")
    yield solo, "Edit expectations…", {"zone": "", "deadline": "3h"}, monitored, ("0 3 1 1 *", "UTC", "7m", "3h")
    user.call("POST", "events/canonical", {"job": "acme/canonical/prod/run/1", "phase": "SUCCEEDED"})
    user.wait()
    yield solo, "Share…", {"tenants": "acme"}, lambda: user.series("solo")["shared_with"], ["acme"]
    yield solo, "Stop sharing…", {}, lambda: user.series("solo")["shared_with"], []
    yield solo, "Pause…", {"reason": "moving"}, lambda: user.series("solo")["paused"]["reason"], "moving"
    yield solo, "Resume…", {}, lambda: user.series("solo")["paused"], None
    yield solo, "Rename…", {"new_name": "duo"}, lambda: user.series("solo")["name"], "duo"
    yield SERIES + "duo", "Undo the rename…", {}, lambda: user.series("solo")["name"], "solo"
    yield solo, "Retire…", {"reason": "done"}, lambda: user.series("solo")["retired"]["reason"], "done"
    yield solo, "Delete…", {"reason": "test"}, lambda: user.call("GET", "series/deleted")[0]["reason"], "test"
    yield "/deleted", "Restore…", {}, lambda: user.call("GET", "series/deleted"), []
    yield (
        "/contract?tenant=beta&name=solo",
        "Remove…",
        {},
        lambda: [row["name"] for row in user.call("GET", "contracts")],
        ["etl", "weekly"],
    )
    yield f"/jobs/{key}", "Rerun…", {}, reruns, [("rerun", "root")]
    yield (
        "/alerts",
        "Close…",
        {"comment": "known"},
        lambda: user.call("GET", "job-alerts?ended=true")[0]["dismissal"],
        "root closed it: known",
    )

    def excuse():
        return user.call("GET", f"jobs/{key}/contract-state")["excuse"]

    yield f"/jobs/{key}", "Excuse…", {"reason": "holiday"}, lambda: excuse()["reason"], "holiday"
    yield f"/jobs/{key}", "Withdraw excuse…", {"reason": "wrong"}, excuse, None


def _shown_tenant(user):
    """Return the tenant that the open dialog shows without a further click."""
    shown = user.dialog.locator(".tenant, [name=tenant], [name=tenants]").first
    expect(shown).to_be_visible()
    return shown.evaluate("(one) => one.value ?? one.lastChild.textContent")


def _await_proposal(user):
    """The monitor form can be saved once its proposal shows the entered values."""
    if user.dialog.locator(".proposal").count():
        user.page.wait_for_timeout(1000)
        expect(user.dialog.locator(".proposal")).to_contain_text("What would have paged")


def every_form(browser: Browser, base: str) -> list[str]:
    """An administrator of all tenants submits each form at a site whose only tenant is not `default`."""
    user = _administrator_of_all(browser, base)
    user.store_contract("etl", selector={"series": "etl-*"})
    user.store_contract("weekly", selector={"series": "weekly-*"})
    for name in ("etl-b", "weekly-a", "solo"):
        user.report(name, "1", "SUCCEEDED")
    user.report("etl-a", "1")
    user.token = user.root_token
    for page, button, values, stored, expected in _forms(user):
        user.open(page)
        user.press(button)
        assert _shown_tenant(user) == "beta", button
        _await_proposal(user)
        user.fill(**values)
        _await_proposal(user)
        if button in ("Silence…", "Silence by owner or label…", "New summary…", "New token…", "Remove…"):
            user.look_in_all_views(f"form-{page[1:6]}-{button.rstrip('…')}".replace(" ", "-").lower())
        user.confirm()
        if button == "New token…":
            expect(user.dialog).to_contain_text("It has the role reader for the tenant beta.")
        user.wait(10)
        assert stored() == expected, (button, stored())
    return user.wrong


def narrow_silence(browser: Browser, base: str) -> list[str]:
    """Silencing the alert of one series leaves the other series of its contract alone. A reason is not blank."""
    user = ApiUser(browser, base)
    user.store_contract("etl", selector={"series": "etl-*"})
    user.report("etl-a", "1")
    user.open("/alerts")
    user.press("Silence…")
    user.fill(reason="known")
    user.confirm()
    user.report("etl-b", "1")
    user.wait(300)
    assert "etl-b" in json.dumps(user.wait()["received"])
    user.press("Silence by owner or label…")
    user.fill(owner="data", reason="   ")
    user.dialog.locator("[type=submit]").click()
    expect(user.dialog.locator(":invalid[name]")).to_have_attribute("name", "reason")
    return user.wrong


def token_scope(browser: Browser, base: str) -> list[str]:
    """While one tenant has runs, a new token is for that tenant, and both the form and the result say so."""
    user = _administrator_of_all(browser, base)
    user.report("load", "1", "SUCCEEDED")
    user.open("/settings")
    user.press("New token…")
    expect(user.dialog.get_by_label("Tenants")).to_be_visible()
    expect(user.dialog.get_by_label("Tenants")).to_have_value("beta")
    user.fill(name="everything", tenants="*")
    user.confirm()
    expect(user.dialog).to_contain_text("It has the role reader for all tenants.")
    user.look_in_all_views("token-created")
    return user.wrong


def only_tenant(browser: Browser, base: str) -> list[str]:
    """A silence by owner applies to the site's only tenant, although the administrator has all."""
    user = _administrator_of_all(browser, base)
    user.report("load", "1", "SUCCEEDED")
    user.open("/alerts")
    user.submit("Silence by owner or label", owner="data", reason="moving")
    user.token = user.root_token
    assert [row["tenant"] for row in user.call("GET", "silences")] == ["beta"]
    return user.wrong


def _edit_expectations(user, name, **fields):
    user.open(SERIES + name)
    user.press("Edit expectations…")
    _await_proposal(user)
    user.fill(**fields)
    user.page.wait_for_timeout(1000)


def further_bounds(browser: Browser, base: str) -> list[str]:
    """Every bound that the form shows is stored, also beside the selected rule of the same metric."""
    user = ApiUser(browser, base)
    user.report("load", "1", "SUCCEEDED", metrics={"rows": "2000"})
    user.store_contract("load")
    _edit_expectations(user, "load", bounds="rows >= 100, rows <= 5000")
    user.confirm()
    _edit_expectations(user, "load", bounds="rows != 777")
    user.confirm()
    assert user.spec_of("load")["targetState"]["metrics"] == {"rows": [">= 100", "<= 5000", "!= 777"]}
    _edit_expectations(user, "load", bounds="files >= 1,000,files < 2,000,000")
    user.confirm()
    assert user.spec_of("load")["targetState"]["metrics"]["files"] == [">= 1000", "< 2000000"]
    user.report("load", "2", "SUCCEEDED", metrics={"rows": "0", "files": "1500"})
    assert user.series("load")["status"] == "failing"
    return user.wrong


def cleared_fields(browser: Browser, base: str) -> list[str]:
    """A cleared field never keeps its old value."""
    user = ApiUser(browser, base)
    user.call("POST", "events/canonical", {"job": "beta/canonical/prod/run/1", "series": "a, b", "phase": "SUCCEEDED"})
    user.report("load", "1", "SUCCEEDED")
    user.store_contract("load", expect={"cron": "0 3 1 1 *", "zone": "Asia/Tokyo", "grace": "20m"})
    _edit_expectations(user, "load", zone="", after="a, b")
    user.confirm()
    spec = user.spec_of("load")
    assert spec["expect"]["zone"] == "UTC", spec
    assert spec["after"][0]["series"] == "a, b", spec
    _edit_expectations(user, "load", grace="")
    expect(user.dialog).to_contain_text("every schedule has a grace period")
    _edit_expectations(user, "load", after_within="")
    expect(user.dialog).to_contain_text("an upstream run always has a greatest age")
    return user.wrong


def circle(browser: Browser, base: str) -> list[str]:
    """The form refuses the dependency that closes a circle, and names the circle."""
    user = ApiUser(browser, base)
    for name in "abc":
        user.report(name, "1", "SUCCEEDED")
    user.store_contract("a")
    user.store_contract("b", after=[{"series": "a"}])
    user.store_contract("c", after=[{"series": "b"}])
    _edit_expectations(user, "a", after="c")
    expect(user.dialog).to_contain_text("the upstream series would close a circle")
    user.look_in_all_views("monitor-circle")
    user.dialog.locator("[type=submit]").click()
    expect(user.dialog.get_by_role("alert")).to_contain_text("Review the proposal first")
    assert not user.spec_of("a").get("after")
    return user.wrong


def rerun_choices(browser: Browser, base: str) -> list[str]:
    """Neither the run nor its incident offers the action that only opens a ticket."""
    user = ApiUser(browser, base)
    user.report("load", "1")
    (alert,) = user.call("GET", "job-alerts")
    for page in (f"/jobs/{alert['root']['job']}", f"/alerts?id={alert['id']}"):
        user.open(page)
        user.press("Rerun…")
        expect(user.dialog.locator("option")).to_have_text(["rerun"])
    return user.wrong


def chosen_destination(browser: Browser, base: str) -> list[str]:
    """The channel from the monitor form hears of a failure, also after a rename and after a restore."""
    user = ApiUser(browser, base)

    def fail_and_recover(name, number):
        before = len(user.wait(0)["slack"])
        user.report(name, f"{number}-failed", message=f"error {number}")
        assert f"error {number}" in "".join(user.wait()["slack"][before:]), user.wait(0)["slack"]
        user.report(name, f"{number}-recovered", "SUCCEEDED")
        user.wait(4000)

    user.report("backup", "0", "SUCCEEDED")
    user.open(SERIES + "backup")
    user.press("Monitor this")
    _await_proposal(user)
    user.fill(notify="#data-oncall")
    _await_proposal(user)
    user.confirm()
    fail_and_recover("backup", 1)
    user.open(SERIES + "backup")
    user.submit("Rename", new_name="snapshot")
    fail_and_recover("snapshot", 2)
    user.open(SERIES + "snapshot")
    user.submit("Delete")
    user.page.wait_for_url("**/deleted?*")
    user.wait()
    user.submit("Restore")
    fail_and_recover("snapshot", 3)
    return user.wrong


VISITS = (
    every_form,
    narrow_silence,
    token_scope,
    only_tenant,
    further_bounds,
    cleared_fields,
    circle,
    rerun_choices,
    chosen_destination,
)
