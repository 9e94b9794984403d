"""From certified entries to notifications: grouping by series, summaries, the contract's rules and imported history."""

from __future__ import annotations

import json
from pkgutil import resolve_name

import msgspec
import pytest

from finality.core.contracts.contract import compile_contract
from finality.core.notes import note_key
from finality.features.alerts.acknowledgements import ACKNOWLEDGEMENTS
from finality.features.alerts.rules.downtime_tracking import Outages
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.features.alerts.silences import SILENCE, Silence
from finality.index.read_index import IndexReader
from support.api.alert_case import HOUR, MINUTE, AlertCase
from support.api.written_runs import T0, index_runs, run_entry

NONE = ["default", ""]
NIGHTLY = ["nightly", "v1"]


class Site:
    """An index, the validator's rules, and receivers. The clock starts at `T0`."""

    def __init__(self, path, kinds, alerts):
        self.case = AlertCase(*kinds)
        self.case.now = T0 // 10**6
        spec = {"targetState": {"phase": "SUCCEEDED"}, **({"alerts": alerts} if alerts else {})}
        head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "nightly"}}
        contract = compile_contract(json.dumps({**head, "spec": spec}).encode())
        self.outages = Outages(self.case.kept.notes)
        self.caught_up = 0
        self._path = path
        self._number = 0
        self.is_collected = False
        index_runs(path, [])
        self._jobs = IndexReader(path)
        self._new_rules = lambda: Problems(
            self._jobs,
            self.case.alerting,
            lambda *_: contract,
            lambda *times: self.outages.age_ms(*times) > HOUR,
            downstream=lambda tenant, series: ["report"] * (series == "import"),
            delayed_until=lambda job, ended: max(ended, self.caught_up),
            clock=self.case,
            is_collected=lambda job: self.is_collected,
        )
        self.restart_rules()

    def restart_rules(self):
        self._problems = self._new_rules()
        self._problems.begin(1)
        self._problems.step()

    def sent_after_a_quiet_minute(self):
        assert self.sent(MINUTE) == []
        self._problems.step()
        return self.sent()

    def ends(self, series, outcome, ago=0, contract=NONE, **more):
        """A run that ended `ago` ms before now gets its outcome now."""
        self._number += 1
        hour = (self.case.now - ago - MINUTE - T0 // 10**6) / HOUR
        entry = run_entry(f"run-{self._number}", hour, outcome, series=series, contract=contract, **more)
        index_runs(self._path, [{**entry, "time": str(self.case.now * 10**6)}], self._number)
        self._problems.step()

    def amends(self, series, ago):
        """The run that ended last, `ago` ms before now, turns out to have failed."""
        hour = (self.case.now - ago - MINUTE - T0 // 10**6) / HOUR
        entry = run_entry(f"run-{self._number}", hour, "VIOLATED", series=series, contract=NONE, kind="amendment")
        self._number += 1
        index_runs(self._path, [entry], self._number)
        self._problems.step()

    def sent(self, after=5_000):
        """The webhook's notifications since the last call."""
        self.case.run(after, max(1_000, after // 10))
        bodies, self.case.servers["webhook"].bodies = self.case.servers["webhook"].bodies, []
        return [(body["type"].rpartition(".")[2], body["data"]["summary"]) for body in bodies]

    def close(self):
        self._jobs.close()
        self.case.close()


@pytest.fixture
def site(tmp_path):
    made = []
    yield lambda *kinds, **alerts: made.append(Site(tmp_path / "index", kinds or ("webhook",), alerts)) or made[-1]
    for one in made:
        one.close()


def test_each_series_without_a_contract_has_its_own_alert_until_it_recovers(site):
    here = site()
    here.ends("billing", "VIOLATED", message="table is locked")
    here.ends("ranking", "VIOLATED")
    assert sorted(here.sent()) == [
        ("opened", "billing (acme) failed: table is locked"),
        ("opened", "ranking (acme) failed"),
    ]
    here.ends("billing", "SATISFIED", ago=10 * MINUTE)
    assert here.sent(MINUTE) == [], "an earlier run that arrives late is no recovery"
    here.ends("billing", "SATISFIED")
    assert here.sent() == [("resolved", "Recovered after 1 min 5 s: billing (acme) is OK again")]
    here.ends("billing", "VIOLATED", ago=20 * MINUTE)
    assert [kind for kind, _ in here.sent()] == ["opened", "resolved"], "an earlier failure is still sent"


def test_a_backlog_does_not_shorten_the_time_to_recovery(site):
    here = site()
    here.ends("billing", "VIOLATED", ago=30 * MINUTE)
    here.ends("billing", "VIOLATED", ago=20 * MINUTE)
    here.sent(MINUTE)
    here.ends("billing", "SATISFIED", ago=11 * MINUTE)
    assert here.sent() == [("resolved", "Recovered after 20 min: billing (acme) is OK again")]


@pytest.mark.parametrize("later_runs", [1, 120])
def test_a_late_reported_failure_lasted_until_the_first_success_after_it(site, later_runs):
    here = site()
    for number in range(later_runs + 1):
        here.ends("billing", "SATISFIED", ago=43 * MINUTE - number * 10_000)
    here.ends("billing", "VIOLATED", ago=50 * MINUTE)
    assert here.sent()[-1][1].startswith("Recovered after 7 min: billing (acme) is OK again")


def test_a_success_without_a_series_resolves_no_alert_of_another_contract(site, tmp_path):
    """Both outcomes are read in one step, as they are under load or after a restart."""
    here = site()
    runs = (("VIOLATED", NIGHTLY), ("SATISFIED", ["hourly", "v1"]))
    entries = [
        run_entry(f"run-{at}", at / 100 - 0.1, outcome, series="", contract=name)
        for at, (outcome, name) in enumerate(runs)
    ]
    index_runs(tmp_path / "index", [{**entry, "name": "", "time": str(T0)} for entry in entries], 1)
    here._problems.step()
    assert [kind for kind, _ in here.sent()] == ["opened"]


@pytest.mark.parametrize(("alerts", "count"), [({}, 1), ({"groupBy": "series"}, 2)])
def test_a_contract_keeps_its_grouping_unless_it_asks_for_series(site, alerts, count):
    here = site(**alerts)
    for series in ("billing", "ranking"):
        here.ends(series, "VIOLATED", contract=NIGHTLY)
    assert len(here.sent()) == count


@pytest.mark.parametrize("group", ["contract", "series"])
def test_only_the_third_failure_in_a_row_opens_an_alert(site, group):
    here = site(failureThreshold=3, groupBy=group)
    opened = []
    for number, letter in enumerate("+-+--+---+", 1):
        here.ends("poll", "SATISFIED" if letter == "+" else "VIOLATED", contract=NIGHTLY)
        opened += [number for kind, _ in here.sent() if kind == "opened"]
    assert opened == [9]


@pytest.mark.parametrize(("count", "messages"), [(10, 10), (11, 1), (27, 1)])
def test_more_than_ten_failing_series_send_one_summary(site, count, messages):
    here = site()
    for number in range(count):
        here.ends(f"series-{number}", "VIOLATED")
    assert len(here.sent()) == messages


def test_a_summary_survives_a_restart_resolves_last_and_hides_no_later_failure(site):
    here = site()
    for number in range(12):
        here.ends(f"series-{number}", "VIOLATED")
    assert here.sent() == [("opened", "12 jobs of acme have failed")]
    assert here.sent(2 * MINUTE) == []
    here.ends("later", "VIOLATED")
    assert here.sent() == [("opened", "later (acme) failed")]
    for number in range(11):
        here.ends(f"series-{number}", "SATISFIED")
    assert here.sent(10_000) == []
    here.case.restart()
    assert here.sent() == []
    here.case.recover("series-11")
    ((kind, text),) = here.sent()
    assert kind == "resolved"
    assert text.endswith("12 jobs of acme are OK again")


def test_reminders_repeat_until_the_alert_is_acknowledged(site):
    here = site(remindEvery="1h", groupBy="series")
    here.ends("billing", "VIOLATED", contract=NIGHTLY)
    here.case.run(5_000)
    (first,) = here.case.servers["webhook"].bodies
    opened = here.case.now - 5_000
    assert [kind for kind, _ in here.sent(150 * MINUTE)] == ["opened", "reminder", "reminder"]
    says = {"opened": opened, "owner": "on-call", "at": here.case.now}
    here.case.kept.notes.put_note(note_key(ACKNOWLEDGEMENTS.kind, first["data"]["alert"]), says, here.case.wall_ns())
    assert here.sent(3 * HOUR) == []
    here.ends("billing", "SATISFIED", contract=NIGHTLY)
    assert [kind for kind, _ in here.sent()] == ["resolved"]


def test_labels_route_an_alert_and_an_unknown_receiver_loses_none(site):
    routes = [{"labels": {"team": team}, "receivers": [name]} for team, name in (("data", "slack"), ("web", "typo"))]
    here = site("webhook", "slack", routes=routes)
    here.ends("billing", "VIOLATED", contract=NIGHTLY, labels={"team": "data"})
    assert here.sent() == []
    assert len(here.case.servers["slack"].texts) == 1
    here.ends("site", "VIOLATED", contract=NIGHTLY, labels={"team": "web"})
    assert len(here.sent()) == 1
    assert len(here.case.servers["slack"].texts) == 2


def test_a_silence_of_one_series_leaves_the_others_alone(site):
    here = site()
    silence = Silence("acme", "*", "migration", "on-call", here.case.now, here.case.now + HOUR, series="billing")
    here.case.kept.notes.put_note(note_key(SILENCE, "1"), msgspec.to_builtins(silence), here.case.wall_ns())
    for series in ("billing", "ranking"):
        here.ends(series, "VIOLATED")
    assert here.sent() == [("opened", "ranking (acme) failed")]


def test_imported_history_does_not_page_but_events_delayed_by_an_outage_do(site):
    here = site()
    here.case.now += 400 * HOUR
    here.outages.beat(here.case.now)
    for hours in (2, 30, 336):
        here.ends(f"series-{hours}", "VIOLATED", ago=hours * HOUR)
        here.ends("nightly", "VIOLATED", ago=hours * HOUR, contract=NIGHTLY)
    here.ends("nightly", "SATISFIED", ago=90 * MINUTE, contract=NIGHTLY)
    assert here.sent() == []
    here.case.now += 5 * HOUR  # Finality is down, and a new process starts afterwards.
    here.outages = Outages(here.case.kept.notes)
    here.outages.beat(here.case.now)
    here.ends("delayed", "VIOLATED", ago=4 * HOUR)
    here.ends("history", "VIOLATED", ago=7 * HOUR)
    assert here.sent() == [("opened", "delayed (acme) failed")]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_late_failure_that_nothing_follows_pages_after_a_quiet_minute(site, restarts):
    here = site()
    here.ends("payroll", "SATISFIED", ago=26 * HOUR)
    here.sent(2 * MINUTE)
    here.ends("payroll", "VIOLATED", ago=70 * MINUTE)
    if restarts:
        here.restart_rules()
    assert here.sent_after_a_quiet_minute() == [("opened", "payroll (acme) failed")]
    assert here.sent_after_a_quiet_minute() == []
    here.ends("payroll", "SATISFIED")
    assert [kind for kind, _ in here.sent()] == ["resolved"]


@pytest.mark.parametrize("case", ["followed", "older than a day", "marked", "collected", "unknown series"])
def test_other_late_failures_are_history(site, case):
    here = site()
    contract = NONE if case == "unknown series" else NIGHTLY
    here.is_collected = case == "collected"
    here.ends("payroll", "SATISFIED", ago=50 * HOUR, contract=contract)
    marks = ["HISTORY"] if case == "marked" else []
    hours = 25 if case == "older than a day" else 3
    here.ends("payroll", "VIOLATED", ago=hours * HOUR, contract=contract, marks=marks)
    if case == "followed":
        here.ends("payroll", "SATISFIED", ago=2 * HOUR, contract=contract)
    assert here.sent_after_a_quiet_minute() == []


def test_an_amendment_is_history_only_if_its_run_was_imported(site):
    here = site()
    here.case.now += 400 * HOUR
    here.ends("imported", "SATISFIED", ago=6 * HOUR)
    here.amends("imported", ago=6 * HOUR)
    here.ends("live", "SATISFIED")
    here.case.now += 6 * HOUR
    here.amends("live", ago=6 * HOUR)
    assert here.sent() == [("opened", "live (acme) failed")]


def test_a_failure_that_waited_for_ingest_pages(site):
    here = site()
    here.case.now += 400 * HOUR
    here.ends("etl", "VIOLATED", ago=6 * HOUR, labels={"finality.delayed": "true"})
    assert here.sent() == [("opened", "etl (acme) failed")]


@pytest.mark.parametrize("kind", ["pagerduty", "alertmanager", "slack", "webhook", "teams"])
def test_every_receiver_gets_the_name_the_error_the_link_and_the_attempt(site, kind):
    here = site(kind)
    hostile = "<!channel> `x` [a](javascript:b)\n*disk* is full"
    here.ends("etl", "VIOLATED", name="load invoices", message=hostile, url="https://ci.example.com/7?a=b", attempts=3)
    here.ends("other", "VIOLATED", url="javascript:alert(1)")
    here.case.run(8_000)
    sent = json.dumps(here.case.servers[kind].bodies)
    for text in ("load invoices", "is full", "/series?tenant=acme"):
        assert text in sent
    if kind in ("slack", "teams"):
        assert [json.dumps(body).count("https://") for body in here.case.servers[kind].bodies] == [1, 1]
    else:
        assert "https://ci.example.com/7?a=b" in sent
        assert "attempt 3" in sent or '"attempts": 3' in sent
    assert "javascript:alert" not in sent


@pytest.mark.parametrize(
    "place",
    [
        "rules.misses_from_entries.problem_of",
        "outbox.state_machine.describe_alert",
        "receiver_delivery.news_of",
        "rate_limited_sender.http_post",
    ],
)
def test_an_error_in_one_alert_delays_only_that_alert(site, place, monkeypatch, failures):
    original = resolve_name(f"finality.features.alerts.{place}")
    made = site()

    def faulty(*arguments):
        if "cursed" in repr(arguments):
            raise ZeroDivisionError("planted")
        return original(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(f"finality.features.alerts.{place}", faulty)
        made.ends("cursed", "VIOLATED")
        made.ends("plain", "VIOLATED")
        sent = made.sent()
        assert "plain" in str(sent)
        assert ["ZeroDivisionError" in text for text in failures().values()] == [True]
    sent += made.sent(MINUTE)
    made.ends("other", "SATISFIED")
    assert sorted(text.split()[0] for _, text in sent + made.sent()) == ["cursed", "plain"]


@pytest.mark.parametrize("has_recovered", [False, True])
def test_a_failure_from_a_collector_that_catches_up_notifies_at_any_age(site, has_recovered):
    here = site()
    here.case.now += 400 * HOUR
    stored = str(here.case.now * 10**6)
    here.ends("imported", "VIOLATED", ago=90 * HOUR, stored=stored)
    here.caught_up = here.case.now
    if has_recovered:
        here.ends("billing", "SATISFIED", ago=60 * HOUR, stored=stored)
    here.ends("billing", "VIOLATED", ago=90 * HOUR, stored=stored)
    assert [title.partition(";")[0] for kind, title in here.sent() if kind == "opened"] == ["billing (acme) failed"]


def test_the_title_does_not_say_that_an_overdue_run_has_ended(site):
    here = site()
    here.ends("billing", "", marks=["OVERDUE"])
    assert here.sent() == [("opened", "billing (acme) is overdue: it has not reported an ending")]


def test_a_notification_of_an_unproven_run_says_what_to_send(site):
    here = site()
    here.ends("billing", "UNPROVEN", delta={"metrics.rows": "UNKNOWN"}, actual={"metrics.rows": "UNREADABLE"})
    here.case.run(5_000, 1_000)
    assert "the metric rows was not a number; send a finite number" in str(here.case.servers["webhook"].bodies)


@pytest.mark.parametrize("count", [1, 12])
def test_a_tenants_entries_overtake_another_tenants_burst_in_their_own_order(site, tmp_path, monkeypatch, count):
    here = site()
    burst = [run_entry(f"run-{at}", -0.1, "VIOLATED", "red", series="report") for at in range(3_000)]
    others = [run_entry(f"run-{at}", -0.1, "VIOLATED", "blue", series="billing") for at in range(count)]
    entries = [*burst[:1_500], *others, *burst[1_500:]]
    index_runs(tmp_path / "index", entries)
    taken = []
    monkeypatch.setattr(here._problems, "_take", lambda row, run: taken.append(run.job))

    here._problems.step()
    assert others[0]["job"] in taken
    assert here.case.alerting.cursors()[0].index == 1_000, "the cursor passes no entry that is still unread"

    while here._problems.step():
        pass
    for own in (burst, others):
        jobs = [entry["job"] for entry in own]
        assert [job for job in taken if job.startswith(jobs[0][:4])] == jobs
    assert here.case.alerting.cursors()[0].index == len(entries)


@pytest.mark.parametrize(("batch_ms", "read"), [(0, 3_500), (100, 2_000)])
def test_a_backlog_is_read_until_the_time_for_a_step_is_up(site, tmp_path, monkeypatch, batch_ms, read):
    here = site()
    index_runs(tmp_path / "index", [run_entry(f"run-{at}", -0.1, "SATISFIED", "red") for at in range(3_500)])

    def pass_time():
        here.case.now += batch_ms

    monkeypatch.setattr(here._problems.reconciler, "sweep", pass_time)
    assert here._problems.catch_up() == read
    assert here.case.alerting.cursors()[0].index == read
