"""The owner and the labels of a series in contracts, notifications, routes, silences and the overview."""

import json
import quopri
from contextlib import closing

import pytest
from msgspec.structs import replace

from finality.core.contracts.contract import compile_contract, contract_of_tree
from finality.core.errors import UsageError
from finality.core.log.genesis import FOLD_VERSION
from finality.core.notes import Notes
from finality.features.alerts.notification import AlertNotification
from finality.features.alerts.receiver_matching import mismatch
from finality.features.alerts.receivers.mail import Mail
from finality.features.alerts.receivers.plugin import PluginReceiver
from finality.features.alerts.silences import SILENCES, Silence
from finality.features.contracts.known_names import publish_names, unknown_names
from finality.features.series.editor import Editor
from finality.features.series.overview import Selection
from finality.features.series.profile import Profile, combined
from finality.features.series.settings_lookup import Registry
from finality.index.find_series import SeriesQuery
from finality.options import ReceiverOptions
from finality.verify.refold.requirements.contracts import compiled
from finality.verify.refold.strict_json import document_of
from support.across_runs.dependent_runs import MINUTE, contract, document, dry_run, run
from support.across_runs.watched_site import HOUR, MIDNIGHT
from support.api.alert_case import AlertCase, problem

FIELDS = {"owner": "payments", "description": "Sends invoices", "runbook": "https://wiki.example/a", "severity": "info"}


def describe(site, name, labels=None, **fields):
    Editor(site.registry, site.jobs, "").describe("default", name, fields, labels or {})


def receivers(site, **filters):
    site.use_receivers(**{name: replace(site.case.receivers["webhook"], **row) for name, row in filters.items()})


def notified(site):
    site.wait(MINUTE)
    site.sent()
    misses = site.case.alerting.outbox.misses.all.values()
    return {miss.series: {name for name, one in miss.receipts.items() if one.reaches and one.at} for miss in misses}


@pytest.mark.parametrize("cause", ["VIOLATED", "DRIFT"])
@pytest.mark.parametrize("kind", ["pagerduty", "alertmanager", "slack", "webhook", "teams"])
def test_every_http_receiver_gets_the_profile(kind, cause):
    with closing(AlertCase(kind)) as case:
        case.alerting.broken(problem(1, case.now, cause, profile=Profile(**FIELDS)))
        case.run(5_000)
        body = json.dumps(case.servers[kind].bodies[0])
    assert [text for text in FIELDS.values() if text not in body] == []
    assert ('"severity": "info"' in body) == (kind not in ("slack", "teams"))


@pytest.mark.parametrize("kind", [Mail("", "", "a@example.com", ["b@example.com"]), PluginReceiver("pager")])
def test_email_and_plugins_get_the_profile(kind):
    news = AlertNotification("id", 1, True, "acme", "nightly", "VIOLATED", 1, (), 0, 0, "", profile=Profile(**FIELDS))
    body = quopri.decodestring(kind.post(news, 0).body).decode()
    assert [text for text in FIELDS.values() if text not in body] == []


def test_an_alert_is_as_urgent_as_its_most_urgent_series():
    info = Profile("a", severity="info")
    assert combined([info, Profile(severity="critical")], info).severity == "critical"
    assert combined([info, Profile()], info).severity == ""
    assert not combined([info, Profile("b")], info).matches(["a"], {})


def test_receivers_silences_and_the_overview_select_by_owner_and_label(watched):
    site = watched(db={"selector": {"job": "db.*"}, **FIELDS})
    receivers(site, payments={"owners": ("payments",)}, gold={"labels": {"tier": "gold"}})
    describe(site, "db.b", owner="search")
    describe(site, "db.c", {"tier": "tin"})
    describe(site, "db.d", {"tier": "tin"}, owner="search")
    silence = Silence("*", "*", "r", "o", 0, site.case.now * 2, series_owner="search", labels={"tier": "tin"})
    SILENCES.put(site.registry.notes, "s", silence, site.time)
    for name in "abcd":
        site.run(f"db.{name}", "FAILED", labels={"tier": "gold"})
    everyone = {"webhook", "payments", "gold"}
    assert notified(site) == {
        "db.a": everyone,
        "db.b": everyone - {"payments"},
        "db.c": everyone - {"gold"},
        "db.d": set(),
    }
    for selection, names in ((("payments",), "ac"), (("", {"tier": "gold"}), "ab"), (("search", {"tier": "tin"}), "d")):
        rows, counts, _ = site.overview().page(SeriesQuery(), Selection(*selection), 10, 0)
        assert "".join(row.name[-1] for row in rows) == names
        assert counts == {"failed": len(names)}
    describe(site, "db.b", owner="")
    notified(site)
    assert notified(site)["db.b"] == everyone


def test_a_filtered_receiver_gets_only_its_own_conditions_and_no_system_alerts():
    with closing(AlertCase("webhook", owners=("a",))) as case:
        for number, owner in enumerate("ba"):
            case.alerting.broken(problem(number, case.now, "DRIFT", profile=Profile(owner)))
        case.run(5_000)
        assert [(row["data"]["owner"], row["data"]["count"]) for row in case.servers["webhook"].bodies] == [("a", 1)]
    assert mismatch("chat", ReceiverOptions("slack", owners=("a",)), "", "", "SYSTEM", ())


@pytest.mark.parametrize(
    ("selector", "series"), [({"series": "db"}, "db"), ({"job": "du*"}, "db"), ({"job": "du*"}, "")]
)
def test_a_missed_run_follows_the_route_of_a_failed_one_even_after_a_restart(watched, selector, series):
    routes = [{"labels": {"team": "data"}, "receivers": ["data"]}]
    site = watched(db={"selector": selector, "expect": {"cron": "0 2 * * *"}, "alerts": {"routes": routes}})
    for number in "12":
        labels = {"team": "data", "tier": "gold", "run": number, "trigger": "manual"}
        site.run("dump", labels=labels, **({"series": series} if series else {}))
    receivers(site, data={"labels": {"tier": "gold"}})
    site.restart_schedules()
    site.until(MIDNIGHT + 3 * HOUR)
    assert list(notified(site).values()) == [{"data"}]
    assert site.missed() == [("db", "data", "gold", 0) if series else ("dump", "data", 0)]


def test_inherited_labels_never_move_a_missed_run_to_another_contract(watched):
    site = watched(db={"expect": {"cron": "0 2 * * *"}}, test={"selector": {"job": "db", "labels": {"env": "test"}}})
    for _ in range(2):
        site.run("db", labels={"env": "test"})
    site.until(MIDNIGHT + 3 * HOUR)
    assert (site.missed(), site.series("db").last_run.contract) == ([("db", 0)], "db")


@pytest.mark.parametrize(
    "link",
    [
        "javascript:alert(1)",
        "data:text/html,a",
        "ftp://a",
        "//a",
        "https://",
        "https:///a",
        "https://a|b",
        "https://a\n",
        "https://a b",
        "https://" + "a" * 493,
    ],
)
def test_a_runbook_is_an_http_link(link):
    tree = document("a", {"runbook": link})
    assert contract_of_tree(tree)[0] is None
    with pytest.raises(ValueError, match="not allowed"):
        compiled(document_of(json.dumps(tree).encode()))
    with pytest.raises(UsageError, match="runbook"):
        Editor(Registry(Notes(), int), None, "").describe("default", "a", {"runbook": link}, {})


def test_both_implementations_read_the_new_fields_alike():
    def results(spec, version):
        text = json.dumps(document("a", spec)).encode()
        for read in (compile_contract, lambda text, version: compiled(document_of(text), version)):
            try:
                found = read(text, version)
                yield found.version, found.expected
            except ValueError, UsageError:
                yield None

    specs = [
        {"after": [{"series": "a@b"}, {"series": "a"}, {"series": "a", "tenant": one}]} for one in ("b", "default", "*")
    ]
    texts = [start + chr(code) for code in (*range(128), 0xE9, 0x2028) for start in ("http://", "http://a")]
    specs += [{name: text} for name in FIELDS for text in (*texts, "", "info", "a" * 101, "a" * 501, None)]
    for spec in specs:
        first, second = results(spec, FOLD_VERSION)
        assert first == second, spec
        assert list(results(spec, 3))[1] is None, "the verifier alone knows that version 3 rejects them"
    assert next(results(specs[0], FOLD_VERSION))[1].keys() == {"phase", "after.a%40b", "after.a", "after.a@b"}


def test_a_dry_run_does_not_judge_a_series_of_another_tenant(tmp_path):
    later = contract("a", {"after": [{"series": "load", "tenant": "data"}]})
    (entry,) = dry_run([later], run("a", 1, MIDNIGHT, MIDNIGHT + 1), tmp_path).said.values()
    assert entry["outcome"] == "SATISFIED"
    assert entry["actual"]["after.load@data"] == "not evaluated in a dry run"


def test_misspelt_names_get_warnings_that_reveal_nothing_of_other_tenants(watched):
    site = watched(db={"selector": {"job": "*"}})
    notes = Notes()
    site.run("orders-load")
    known = {"payments": ReceiverOptions("slack"), "secret": ReceiverOptions("slack", tenants=("other",))}
    publish_names(site.jobs, known, notes, site.time)
    after = [{"series": name} for name in ("orders-load", "orders-laod", "not-yet-run")]
    new = contract("new", {"after": after, "alerts": {"routes": [{"receivers": ["payments", "paymnets", "secrt"]}]}})
    faults = unknown_names(new, [*site._contracts, contract("not-yet-run", {})], {}, notes, site.time)
    assert [fault.suggestion for fault in faults if fault.warning] == [
        "did you mean 'payments'?",
        "add it to alerts.receivers in the site's configuration",
        "did you mean 'orders-load'?",
    ]
    assert unknown_names(new, [], {}, None, site.time) == []
