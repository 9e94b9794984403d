"""The judge detects tampered observations and planted bugs, and accepts "not judged" only for unknowable results."""

import copy
import pickle
from math import inf

import pytest

from promises.judge import Judge, results
from promises.model import TENANTS, Attempt, Dismissal, Fault, Report, Silence
from promises.plan import GOOD_METRICS
from promises.processes import python
from promises.receivers import Message, Notification, Receiver
from promises.terms import ContractTerms


@pytest.fixture(scope="module")
def calm_day():
    program = (
        "import pickle, sys; from promises.virtual.installation import play_day; day = play_day(1, 'calm');"
        "pickle.dump((day.company, day.seen), sys.stdout.buffer)"
    )
    done = python("-c", program)
    assert done.returncode == 0, done.stderr.decode()
    return pickle.loads(done.stdout)


def test_calm_day_has_no_violations(calm_day):
    judge = Judge(*calm_day)
    assert len(judge.misses) > 10
    assert judge.violations() == []


class Dependency:
    """Two healthy runs of a calm day, of which the later is made to depend on the earlier."""

    def __init__(self, day):
        self.company, self.seen = copy.deepcopy(day)
        truth = Judge(self.company, self.seen).truth
        healthy = [run for run in self.company.runs if truth[run].verdict == "healthy" and run.terms.name]
        healthy.sort(key=lambda run: run.due)
        self.upstream = healthy[0]
        self.run = healthy[len(healthy) // 3]
        self.attempt = self.upstream.attempts[-1]
        self.run.upstream = self.upstream

    def hang(self):
        self.attempt.ending = "hung"
        del self.attempt.reports[1:]

    def add_gap(self, after_s):
        begin = self.attempt.start + after_s
        self.company.faults.append(Fault("kafka", "", begin, begin + 10))

    def report_later(self, kind):
        at = self.run.attempts[-1].end + 1
        self.attempt.reports.append(Report(kind, at, delivered=at))

    def accepted(self):
        """Return the verdicts that the judge accepts for the dependant."""
        return [verdict for verdict in ("met", "missed", "not_judged", "neither") if self._is_accepted(verdict)]

    def _is_accepted(self, counts_as):
        self.seen.counted_runs = [row._replace(counts_as=counts_as) for row in self.seen.counted_runs]
        return self.run not in {one.run for one in results.runs_are_counted(Judge(self.company, self.seen))}


def test_dependant_may_be_unjudged_if_upstream_ending_was_lost(calm_day):
    dependency = Dependency(calm_day)
    assert dependency.accepted() == ["met"]
    dependency.attempt.reports[-1].is_lost = True
    assert dependency.accepted() == ["met", "not_judged"]


def test_dependant_may_be_unjudged_only_while_upstream_is_silent_after_gap(calm_day):
    dependency = Dependency(calm_day)
    dependency.hang()
    assert dependency.accepted() == ["missed"]
    dependency.add_gap(after_s=-20)
    assert dependency.accepted() == ["missed"]
    dependency.add_gap(after_s=5)
    assert dependency.accepted() == ["missed", "not_judged"]
    dependency.report_later("RUNNING")
    assert dependency.accepted() == ["missed"]


def test_quickly_repaired_miss_must_still_be_reported(calm_day):
    company, seen = copy.deepcopy(calm_day)
    miss = next(one for one in Judge(company, seen).misses if one.reason == "failed" and not one.run.terms.action)
    retry = Attempt(miss.known + miss.wait + 5, 1, "succeeded", GOOD_METRICS, "person")
    for report in retry.reports:
        report.delivered = report.at
    miss.run.attempts.append(retry)
    show_everything_as("SATISFIED", "succeeded")(company, seen)
    seen.notifications.clear()
    symptoms = {one.symptom for one in Judge(company, seen).violations() if one.run is miss.run}
    assert symptoms >= {"never shown", "never heard"}


def test_unrelated_silences_do_not_extend_recovery_deadlines(calm_day):
    company, seen = copy.deepcopy(calm_day)
    for series in company.series:
        series.terms.is_grouped_by_series = False
    dues = [alert.due for alert in Judge(company, seen).alerts.about_misses]
    company.silences += [Silence(tenant, company.begin, inf, series="another.series") for tenant in TENANTS]
    assert [alert.due for alert in Judge(company, seen).alerts.about_misses] == dues


def test_hung_run_without_time_limit_is_not_a_miss(calm_day):
    company, seen = copy.deepcopy(calm_day)
    miss = next(one for one in Judge(company, seen).misses if one.attempt and one.attempt.ending == "hung")
    miss.run.version = ContractTerms(*miss.run.terms.contract_key)
    del miss.run.attempts[1:]
    found = {(one.symptom, one.run) for one in Judge(company, seen).violations()}
    assert ("healthy run reported", miss.run) in found


@pytest.mark.parametrize(
    ("gap", "paused_s"), [((0, 20), 30), ((-25, -5), 8), ((0, 20), 41), ((0, 2), 12), ((-31, -11), 6), ((6, 26), 30)]
)
def test_pause_does_not_hide_overrun_when_gap_delays_timer(calm_day, gap, paused_s):
    company, seen = copy.deepcopy(calm_day)
    miss = next(one for one in Judge(company, seen).misses if one.attempt and one.attempt.ending == "hung")
    miss.run.version = ContractTerms(*miss.run.terms.contract_key, {"limits": {"runTime": "5m"}})
    del miss.run.attempts[1:]
    limit = miss.attempt.start + 300
    company.faults.append(Fault("kafka", "", limit + gap[0], limit + gap[1]))
    miss.attempt.reports.append(Report("PAUSED", limit + paused_s, delivered=limit + paused_s))
    assert Judge(company, seen).truth[miss.run].verdict == "missed"


def show_everything_as(outcome, state):
    def tamper(company, seen):
        seen.jobs = {key: [one[-1]._replace(outcome=outcome, state=state)] for key, one in seen.jobs.items()}

    return tamper


def mark_everything_as_gap(company, seen):
    show_everything_as("UNPROVEN", "unproven")(company, seen)
    seen.jobs = {key: [one[-1]._replace(marks=("GAP_IN_REPORTS",))] for key, one in seen.jobs.items()}


def judge_no_slot(company, seen):
    seen.jobs = {key: history for key, history in seen.jobs.items() if "/expected/" not in key}
    seen.unjudged_periods = [(one.tenant, one.terms.name, company.begin, company.end) for one in company.series]


def omit_the_gap_notice(company, seen):
    judge_no_slot(company, seen)
    run = next(run for run in company.runs if run.has_slot and not run.attempts)
    company.faults.append(Fault("kafka", "", run.due, run.due + 10))


def alert_on_everything(company, seen):
    seen.notifications[0].data["jobs"] = [{"job": key} for key in seen.jobs]


def notify_late(company, seen):
    seen.notifications = [one._replace(at=one.at + 150) for one in seen.notifications]


def open_twice(company, seen):
    seen.notifications += [one._replace(id=f"again-{one.id}") for one in seen.notifications]


def end_at_once(why):
    def tamper(company, seen):
        opened = [one for one in seen.notifications if one.type == "opened"]
        endings = [one._replace(type="resolved", id=f"{one.id}-end", data=one.data | {"why": why}) for one in opened]
        seen.notifications = [sent for pair in zip(opened, endings, strict=True) for sent in pair]

    return tamper


def never_end(company, seen):
    """Keep only each receiver's first opening for each series."""
    first = {(one.receiver, one.data["series"]): one for one in reversed(seen.notifications) if one.type == "opened"}
    seen.notifications = sorted(first.values())


def follow_openings_with(**fields):
    def tamper(company, seen):
        opened = [one for one in seen.notifications if one.type == "opened"]
        added = [
            Notification(one.at + 0.1, one.receiver, f"{one.id}-1", "reminder", one.data | fields) for one in opened
        ]
        seen.notifications = sorted([*seen.notifications, *added], key=lambda one: one.at)

    return tamper


def change_messages(**fields):
    def tamper(company, seen):
        for one in seen.notifications:
            one.data.update(fields)

    return tamper


def change_endings(**fields):
    def tamper(company, seen):
        for one in seen.notifications:
            if one.type == "resolved":
                one.data.update(fields)

    return tamper


def change_errors(text):
    def tamper(company, seen):
        for job in (job for one in seen.notifications for job in one.jobs):
            job["message"] = text

    return tamper


def change_receipts(state):
    def tamper(company, seen):
        for receipt in (receipt for receipts in seen.receipts.values() for receipt in receipts):
            receipt.update(state=state, alert="unknown")

    return tamper


def ignore_a_silence(company, seen):
    company.silences.append(Silence("acme", company.begin, inf))


def send_nothing_to_slack(company, seen):
    company.receivers.append(Receiver("mirror", "acme", kind="slack", mirrors="acme"))


def leave_pagerduty_open(company, seen):
    company.receivers.append(Receiver("mirror", "acme", kind="pagerduty", mirrors="acme"))
    seen.messages += [Message(company.begin, "mirror", "", str(number), is_open=True) for number in range(50)]


def warn_of_healthy_runs(cause):
    def tamper(company, seen):
        jobs = [{"job": key} for key, history in seen.jobs.items() if history[-1].outcome == "SATISFIED"]
        data = seen.notifications[0].data | {"alert": "warning", "cause": cause, "jobs": jobs}
        seen.notifications.append(Notification(seen.until, "acme", "warning-1", "opened", data))

    return tamper


def rerun_everything(company, seen):
    for run in company.runs:
        run.actions.append(run.due)


def rerun_despite(dismissal):
    def tamper(company, seen):
        for run in company.runs:
            run.dismissals.append(Dismissal(run.due - 60, dismissal))

    return tamper


def ignore_a_pause_of_actions(company, seen):
    company.action_pauses.append((company.begin, inf))


def keep_heartbeat_during(kind, target):
    def tamper(company, seen):
        company.faults.append(Fault(kind, target, company.begin, company.begin + 400))
        seen.heartbeats = list(range(company.begin, company.end, 60))

    return tamper


def send_unrelated_system_alert(company, seen):
    keep_heartbeat_during("stop", "validator")(company, seen)
    data = {
        "alert": "system",
        "cause": "SYSTEM",
        "tenant": "_finality",
        "contract": "primary/receiver/beta",
        "count": 1,
        "summary": "The receiver beta accepts no message.",
    }
    seen.notifications.append(Notification(company.begin + 60, "operations", "system-1", "opened", data))


def drop_past_misses(company, seen):
    seen.past_runs = seen.counted_runs


def count_twice(company, seen):
    seen.counted_runs *= 2


def report_every_objective_as_met(company, seen):
    for series in company.series:
        series.terms.spec["objective"] = {"met": "99%"}
    for row in seen.contract_totals:
        row["verdict"] = "met"


@pytest.mark.parametrize(
    ("tamper", "promise", "symptom"),
    [
        (show_everything_as("SATISFIED", "succeeded"), 1, "SATISFIED"),
        (show_everything_as("", "running"), 2, "never shown"),
        (judge_no_slot, 2, "never shown"),
        (lambda company, seen: seen.notifications.clear(), 3, "never heard"),
        (never_end, 3, "never heard"),
        (notify_late, 3, "heard late"),
        (omit_the_gap_notice, 3, "no notice of an unjudged slot"),
        (send_nothing_to_slack, 3, "opening not sent to slack"),
        *((change_receipts(state), 3, f"false receipt {state}") for state in ("sent", "pending", "silenced", "failed")),
        (open_twice, 4, "second opening for one run"),
        (end_at_once("recovered"), 4, "false recovery"),
        (end_at_once("closed"), 4, "false ending as closed"),
        (end_at_once("aged"), 4, "false ending as aged"),
        (never_end, 4, "no recovery"),
        (notify_late, 4, "late ending"),
        (follow_openings_with(update=True), 4, "update without news"),
        (follow_openings_with(), 4, "reminder without a request"),
        (change_messages(affected=["another.series"]), 4, "wrong series"),
        (change_messages(summary="Something failed."), 4, "wrong series"),
        (change_messages(summary="load is OK again, but report failed"), 4, "false recovery of a root"),
        (change_messages(owner="another team"), 4, "wrong owner"),
        (change_messages(runbook="https://wiki.example.com/another"), 4, "wrong runbook"),
        (change_endings(owner="another team"), 4, "wrong owner"),
        (change_endings(summary="Recovered: KeyError: 'E0'"), 4, "error of another run"),
        (change_errors("~~~^^^"), 4, "wrong error"),
        (change_errors("KeyError: 'E0'"), 4, "error of another run"),
        (ignore_a_silence, 4, "message about a miss during a silence"),
        (send_nothing_to_slack, 4, "ending not sent to slack"),
        (leave_pagerduty_open, 4, "wrong open alerts at pagerduty"),
        (show_everything_as("UNPROVEN", "unproven"), 5, "healthy run reported"),
        (mark_everything_as_gap, 5, "healthy run reported"),
        (alert_on_everything, 5, "healthy run reported"),
        (warn_of_healthy_runs("DRIFT"), 5, "groundless DRIFT"),
        (warn_of_healthy_runs("AT_RISK"), 5, "groundless AT_RISK"),
        (warn_of_healthy_runs("BUDGET"), 5, "groundless BUDGET"),
        (rerun_everything, 5, "action for a healthy run"),
        (lambda company, seen: [run.actions.extend(run.actions * 2) for run in company.runs], 5, "budget exceeded"),
        (rerun_despite("excuse"), 5, "action for a dismissed run"),
        (ignore_a_pause_of_actions, 5, "action during a pause"),
        (keep_heartbeat_during("stop", "validator"), 6, "own failure not reported"),
        (keep_heartbeat_during("redis", ""), 6, "own failure not reported"),
        (send_unrelated_system_alert, 6, "own failure not reported"),
        (lambda company, seen: seen.visible_tenants["acme"].add("beta"), 7, "foreign data shown"),
        (lambda company, seen: seen.counted_runs.clear(), 8, "not counted"),
        (count_twice, 8, "counted twice"),
        (lambda company, seen: seen.contract_totals.pop(), 8, "figures differ from the runs"),
        (report_every_objective_as_met, 8, "false verdict met"),
        (drop_past_misses, 8, "past miss disappeared"),
    ],
)
def test_judge_detects_tampered_observations(calm_day, tamper, promise, symptom):
    day = copy.deepcopy(calm_day)
    tamper(*day)
    assert (promise, symptom) in {(one.promise, one.symptom) for one in Judge(*day).violations()}


@pytest.mark.release
@pytest.mark.parametrize(
    ("bug", "symptom", "seed"),
    [
        ("forget_recovered_misses", "never heard", "6"),
        ("send_no_updates", "heard late", "6"),
        ("ignore_upstream_runs", "second opening for a dependant", "6"),
        ("recover_on_any_success", "false recovery", "6"),
        ("never_recover", "no recovery", "1.4"),
        ("allow_a_fifth_more_time", "SATISFIED", "1.1"),
        ("shorten_the_grace_period", "healthy run reported", "1.20"),
        ("recover_from_staging", "false recovery", "1.1"),
        ("silence_the_whole_tenant", "heard", "4.1"),
    ],
)
def test_judge_detects_planted_bug(bug, symptom, seed):
    """The search starts at the given seed, which keeps it short."""
    done = python("-m", "promises.virtual.planted", bug, symptom, seed)
    assert done.returncode == 0, done.stdout.decode() + done.stderr.decode()
