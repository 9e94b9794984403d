"""Changes through the API that two people make, that close a circle, or that repair a dead letter.

`python -m operations.write_stories` plays all stories on one virtual site, and prints the error of each as JSON.
"""

import json
import tempfile
import traceback
from functools import partial
from pathlib import Path

from finality.features.contracts import apply
from operations.team_site import TeamSite, contract, contract_file
from promises.configuration import Setup
from promises.virtual.substitution import load_product

_MAIL = """[alerts.receivers.mail]
kind = "email"
url = "smtp://127.0.0.1:9"
sender = "finality@example.com"
allow.acme = ["acme.example"]
"""
_ACTIONS = {
    "in-scope": {"http": {"url": "http://127.0.0.1:9/${series}"}, "scope": {"series": ["rerun-*"]}},
    "out-of-scope": {"http": {"url": "http://127.0.0.1:9/${series}"}, "scope": {"series": ["other-*"]}},
    "needs-label": {"http": {"url": "http://127.0.0.1:9/${labels.region}"}},
    "same-script": {"slurm": {"submit": ["/jobs/${series}.sh"]}},
    "other-script": {"slurm": {"submit": ["/jobs/purge-${series}.sh"]}},
}


def _fail(site, ident, series, phase="FAILED"):
    site.send(ident, series, phase)
    site.wait(90)


def _alert(site, name, ended=False):
    (found,) = [one for one in site.ok("GET", f"job-alerts?ended={ended}") if one["contract"] == name]
    return found


def _operate(site, method, path, body=None):
    return site.request("operator", method, path, body)


def _contract(site, name, operation):
    def read():
        (row,) = [row for row in site.ok("GET", "contracts") if row["name"] == name]
        return row["version"]

    def write(**condition):
        if operation == "remove":
            return _operate(site, "POST", "operations/contracts/remove", {"name": name, "wait": 0, **condition})
        return _operate(site, "PUT", "contracts", {"text": contract(name, deadline="3h"), **condition})

    site.apply(name, deadline="1h")
    return read, partial(site.apply, name, deadline="2h"), write


def _monitor(site, name):
    subject = {"tenant": "acme", "name": name, "update": True}
    site.apply(name, deadline="1h")
    return (
        lambda: site.ok("POST", "monitors/propose", subject)["current_version"],
        partial(site.apply, name, deadline="2h"),
        lambda **condition: _operate(site, "POST", "monitors/apply", {**subject, "deadline": "3h", **condition}),
    )


def _destinations(site, name):
    subject = {"tenant": "acme", "contract": name}
    site.apply(name)
    return (
        lambda: site.ok("POST", "destinations/show", subject)["version"],
        partial(site.ok, "POST", "destinations/set", {**subject, "notify": ["ann@acme.example"]}),
        lambda **condition: _operate(site, "POST", "destinations/set", {**subject, "notify": [], **condition}),
    )


def _summary(site, name, operation):
    subject = {"tenant": "acme", "destination": f"{name}@acme.example"}
    fields = {"every": "Mon 10:00"} if operation == "set" else {}

    def read():
        (row,) = [row for row in site.ok("POST", "summaries/list", {}) if row["recipient"] == subject["destination"]]
        return row["version"]

    site.ok("POST", "summaries/set", {**subject, "every": "Mon 08:00"})
    return (
        read,
        partial(site.ok, "POST", "summaries/set", {**subject, "every": "Mon 09:00"}),
        lambda **condition: _operate(site, "POST", f"summaries/{operation}", subject | fields | condition),
    )


def _of_alert(site, name, method, path):
    site.apply(name)
    _fail(site, name, name)
    ident = _alert(site, name)["id"]
    fields = {"alert": ident} if path.startswith("operations") else {}

    def write(**condition):
        query = "".join(f"?if_version={version}" for version in condition.values()) if method == "DELETE" else ""
        return _operate(site, method, path.format(ident) + query, None if method == "DELETE" else fields | condition)

    acknowledge = partial(site.ok, "PUT", f"job-alerts/{ident}/acknowledgement", {"comment": "mine"})
    return lambda: _alert(site, name)["version"], acknowledge, write


# Each function creates an object, and returns how to read its version, how a colleague changes it, and the write.
VERSIONED_WRITES = {
    "PUT /contracts": partial(_contract, operation="apply"),
    "POST /operations/contracts/remove": partial(_contract, operation="remove"),
    "POST /monitors/apply": _monitor,
    "POST /destinations/set": _destinations,
    "POST /summaries/set": partial(_summary, operation="set"),
    "POST /summaries/remove": partial(_summary, operation="remove"),
    "PUT /job-alerts/{ident}/acknowledgement": partial(_of_alert, method="PUT", path="job-alerts/{}/acknowledgement"),
    "DELETE /job-alerts/{ident}/acknowledgement": partial(
        _of_alert, method="DELETE", path="job-alerts/{}/acknowledgement"
    ),
    "POST /job-alerts/{ident}/close": partial(_of_alert, method="POST", path="job-alerts/{}/close"),
    "POST /operations/alerts/acknowledge": partial(_of_alert, method="POST", path="operations/alerts/acknowledge"),
    "POST /operations/alerts/close": partial(_of_alert, method="POST", path="operations/alerts/close"),
}


def _stale_write(route, site):
    name = f"write-{list(VERSIONED_WRITES).index(route)}"
    read, colleague_changes, write = VERSIONED_WRITES[route](site, name)
    seen = read()
    colleague_changes()
    current = read()
    for version in (seen, ""):
        rejected = write(if_version=version)
        assert rejected.status_code == 409, rejected.text
        assert read() == current, rejected.text
    accepted = write(if_version=current)
    assert accepted.is_success, accepted.text

    _, colleague_changes, write = VERSIONED_WRITES[route](site, f"{name}-unconditional")
    colleague_changes()
    assert write().is_success


def every_versioned_write_is_tested(site):
    document = site.ok("GET", "openapi.json")
    schemas = document["components"]["schemas"]

    def has_condition(operation):
        body = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
        fields = schemas.get(body.get("$ref", "").rpartition("/")[2], {}).get("properties", {})
        return "if_version" in (*fields, *(row["name"] for row in operation.get("parameters", ())))

    assert set(VERSIONED_WRITES) == {
        f"{method.upper()} {path.removeprefix('/api/v1')}"
        for path, operations in document["paths"].items()
        for method, operation in operations.items()
        if has_condition(operation)
    }


def creating_succeeds_once(site):
    summary = {"tenant": "acme", "destination": "new@acme.example", "if_version": ""}
    for method, path, first, second in (
        ("PUT", "contracts", *({"text": contract("new", deadline=one), "if_version": ""} for one in ("1h", "2h"))),
        ("POST", "summaries/set", *({**summary, "every": one} for one in ("Mon 08:00", "Mon 09:00"))),
    ):
        responses = [_operate(site, method, path, body) for body in (first, first, second)]
        assert [response.status_code for response in responses] == [200, 200, 409]
        assert "already" in responses[-1].json()["detail"]


def a_contract_write_is_not_overtaken(site):
    """Another API process stores its version after this one has checked, but before it appends its command."""
    read, _, write = _contract(site, "raced", "apply")
    give_commands = apply.give_commands

    def overtaken(*arguments):
        apply.give_commands = give_commands
        file = site.installation.folder / "raced.json"
        file.write_text(contract("raced", deadline="2h"))
        apply.apply_contract(arguments[0], file)
        return give_commands(*arguments)

    seen = read()
    apply.give_commands = overtaken
    assert write(if_version=seen).status_code == 409
    shown = site.ok("POST", "operations/contracts/show", {"tenant": "acme", "name": "raced"})
    assert shown["document"]["spec"]["deadline"] == "2h"


def an_acknowledgement_ends_when_another_series_fails(site):
    def reminders():
        site.wait(100)
        site.received.clear()
        site.wait(200)
        return sum(body["data"].get("contract") == "etl" for _, body in site.received)

    site.apply("etl", selector={"series": "etl-*"}, alerts={"remindEvery": "1m"})
    site.apply("mart", after=[{"series": "etl-a", "within": "1d"}])
    _fail(site, "etl-a-1", "etl-a")
    path = f"job-alerts/{_alert(site, 'etl')['id']}/acknowledgement"
    site.ok("PUT", path, {"comment": "disk of a"})
    _fail(site, "etl-a-2", "etl-a")
    site.send("mart-1", "mart", "RUNNING")
    site.wait(5)
    _fail(site, "mart-1", "mart", "SUCCEEDED")
    site.ok("POST", "series/rename", {"tenant": "acme", "name": "etl-a", "new_name": "etl-first"})
    assert reminders() == 0
    seen = _alert(site, "etl")
    assert seen["affected_count"] == 2
    assert seen["acknowledged"]["comment"] == "disk of a"

    _fail(site, "etl-b-1", "etl-b")
    assert _alert(site, "etl")["acknowledged"] is None
    assert reminders() > 0
    assert _operate(site, "PUT", path, {"if_version": seen["version"]}).status_code == 409
    site.ok("PUT", path, {"comment": "both"})
    assert reminders() == 0


def a_closed_alert_says_who_closed_it(site):
    site.apply("closed")
    _fail(site, "closed-1", "closed")
    _operate(site, "POST", f"job-alerts/{_alert(site, 'closed')['id']}/close", {"comment": "a test run"})
    site.wait(30)
    assert _alert(site, "closed", ended=True)["dismissal"] == "operator closed it: a test run"


def _after(name, upstream, **spec):
    return {"name": name, "after": [{"series": upstream, "within": "1d"}], **spec}


def no_client_can_close_a_circle(site):
    for name in ("ring-a", "ring-b", "ring-c"):
        _fail(site, name, name, "SUCCEEDED")
    site.apply(**_after("ring-b", "ring-a"))
    site.apply(**_after("ring-c", "ring-b"))
    site.apply("ring-a")
    closing = _after("ring-a", "ring-c")
    monitor = {"tenant": "acme", "name": "ring-a", "update": True, "after": ["ring-c"]}
    for method, path, body in (
        ("PUT", "contracts", {"text": contract(**closing)}),
        ("POST", "contracts/check", {"text": contract(**closing)}),
        ("POST", "monitors/propose", monitor),
        ("POST", "monitors/apply", monitor),
        ("POST", "operations/contracts/apply", {"files": [contract_file(**closing)]}),
        ("POST", "operations/folders/apply", {"files": [contract_file(**closing)]}),
        ("POST", "operations/rollouts/start", {"file": contract_file(**closing), "options": {}}),
    ):
        response = _operate(site, method, path, body)
        assert "'ring-a' after 'ring-c' after 'ring-b' after 'ring-a'" in response.text, (path, response.text)
    shown = site.ok("POST", "operations/contracts/show", {"tenant": "acme", "name": "ring-a"})
    assert not shown["document"]["spec"].get("after")

    reversed_order = [contract_file(**_after("ring-a", "ring-b")), contract_file("ring-b")]
    site.ok("POST", "operations/contracts/apply", {"files": reversed_order})


def a_stored_circle_can_be_applied_and_edited(site):
    files = [contract_file(**_after("old-a", "old-b")), contract_file(**_after("old-b", "old-a"))]
    opened = site.installation.sites["primary"]._opened()
    apply.store_contracts(opened, apply.load_all(files, lambda namespace: namespace))
    edited = [contract_file(**_after("old-a", "old-b", deadline="1h")), files[1]]
    site.ok("POST", "operations/contracts/apply", {"files": files})
    site.ok("POST", "operations/folders/apply", {"files": edited})
    site.apply(**_after("old-b", "old-a", deadline="2h"))


def only_actions_that_rerun_the_job_are_offered(site):
    _fail(site, "rerun-1", "rerun-me")
    offered = _operate(site, "GET", "actions?job=acme/canonical/prod/run/rerun-1").json()
    assert [row["name"] for row in offered] == ["in-scope", "rerun", "same-script"]
    assert site.request("stranger", "GET", "actions?job=acme/canonical/prod/run/rerun-1").status_code == 404
    _fail(site, "a%2Fb", "rerun-me")
    assert _operate(site, "GET", "actions?job=acme/canonical/prod/run/a%252Fb").json() == offered


def a_team_sees_only_the_records_that_name_it(site):
    records = {
        b'{"job": "acme/canonical/prod/run/bad-phase", "phase": "DONE?"}': None,
        b'{"job": "acme/canonical/prod/run/cut-off", "pha': None,
        b'{"job": "acme/too-short", "labels": {"job": "beta/canonical/prod/run/1"}}': None,
        b"not JSON": b"acme/canonical/prod/run/by-key",
        b'{"job": "beta/canonical/prod/run/both", "phase": 7}': b"acme/canonical/prod/run/both",
        b'{"labels": {"job": "beta/canonical/prod/run/label"}}': None,
    }
    for value, key in records.items():
        site.produce(value, key)
    site.produce(b'{"job": "beta/canonical/prod/run/other-format"}', source="openlineage")
    site.wait(60)
    jobs = {name: site.request(name, "GET", "dead-letters").json() for name in ("operator", "stranger", "root")}
    assert {row["job"].rpartition("/")[2] for row in jobs["operator"]} == {
        "bad-phase",
        "cut-off",
        "too-short",
        "by-key",
    }
    assert len(jobs["stranger"]) == 0
    assert len(jobs["root"]) == 7
    place = {"place": jobs["operator"][0]["place"]}
    assert _operate(site, "POST", "operations/dead-letters/show", place).json()["correction"]["source"] == "canonical"
    assert site.request("stranger", "POST", "operations/dead-letters/show", place).status_code == 404

    site.produce(b'{"job": "acme/canonical/prod/run/later", "phase": 7}')
    site.wait(60)
    later = _operate(site, "GET", "dead-letters").json()
    assert len(later) == 5
    assert later[0]["job"] == "acme/canonical/prod/run/later"


def a_correction_needs_an_operator_of_its_tenant(site):
    event = {"job": "acme/canonical/prod/run/corrected", "phase": "SUCCEEDED"}
    statuses = [
        site.request(name, "POST", "dead-letters/corrections/canonical", event).status_code
        for name in ("reader", "stranger", "operator")
    ]
    assert statuses == [403, 403, 202]
    site.wait(60)
    assert site.ok("GET", f"jobs/{event['job']}/contract-state")["phase"] == "SUCCEEDED"


def a_receiver_that_is_down_is_listed_as_down(site):
    def status():
        (row,) = [row for row in site.ok("GET", "receivers")["receivers"] if row["name"] == "analytics"]
        return row["last_delivery"]["accepted"], row["undelivered"]

    site.apply("analytics-down")
    site.apply("analytics-earlier")
    _fail(site, "earlier-1", "analytics-earlier")
    site.statuses["analytics"] = 503
    _fail(site, "down-1", "analytics-down")
    _fail(site, "down-2", "analytics-down", "SUCCEEDED")
    site.wait(200)
    assert status() == (False, 1)
    del site.statuses["analytics"]
    site.wait(900)
    assert status() == (True, 0)


def blank_names_and_reasons_are_rejected(site):
    for path, body in (
        ("tokens", {"name": "  ", "role": "reader", "tenants": ["acme"]}),
        ("silences", {"tenant": "acme", "series": "x", "reason": "  ", "minutes": 5}),
    ):
        assert site.request("root", "POST", path, body).status_code == 400, path


def errors_of_a_monitor_name_its_fields(site):
    _fail(site, "worded-1", "worded", "SUCCEEDED")
    faults = {
        "the schedule": {"cron": "61 * * * *"},
        "the grace period": {"cron": "0 * * * *", "grace": "2h", "deadline": "1h"},
        "the metric 'rows'": {"metrics": {"rows": "> 5 and < 1"}},
    }
    for is_update in (False, True):
        for words, values in faults.items():
            body = {"tenant": "acme", "name": "worded", "update": is_update, **values}
            detail = _operate(site, "POST", "monitors/propose", body).json()["detail"]
            assert words in detail, detail
            assert "spec." not in detail, detail
        site.apply("worded")


def an_objective_without_a_percent_sign_gets_advice_that_works(site):
    (checked,) = site.ok("POST", "contracts/check", {"text": contract("share", objective={"met": 95})})
    assert "such as 99.5%" in checked["faults"][0]["suggestion"], checked


STORIES = {f"a stale version: {route}": partial(_stale_write, route) for route in VERSIONED_WRITES} | {
    story.__name__: story
    for story in (
        every_versioned_write_is_tested,
        creating_succeeds_once,
        a_contract_write_is_not_overtaken,
        an_acknowledgement_ends_when_another_series_fails,
        a_closed_alert_says_who_closed_it,
        no_client_can_close_a_circle,
        a_stored_circle_can_be_applied_and_edited,
        only_actions_that_rerun_the_job_are_offered,
        a_team_sees_only_the_records_that_name_it,
        a_correction_needs_an_operator_of_its_tenant,
        a_receiver_that_is_down_is_listed_as_down,
        blank_names_and_reasons_are_rejected,
        errors_of_a_monitor_name_its_fields,
        an_objective_without_a_percent_sign_gets_advice_that_works,
    )
}


def _site(folder):
    (folder / "actions").mkdir()
    for name, spec in _ACTIONS.items():
        action = {"apiVersion": "finality.dev/v1alpha1", "kind": "Action", "spec": spec}
        (folder / "actions" / f"{name}.yaml").write_text(
            json.dumps(action | {"metadata": {"name": name, "tenant": "acme"}})
        )
    return TeamSite(folder, setup=Setup(actions=("rerun", "ticket", "cleanup"), tables=_MAIL, accepts_bad_records=True))


def _error_of(story, site):
    try:
        story(site)
    except Exception:
        return traceback.format_exc()
    return ""


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as temporary:
        team_site = _site(Path(temporary))
        print(json.dumps({name: _error_of(story, team_site) for name, story in STORIES.items()}))
