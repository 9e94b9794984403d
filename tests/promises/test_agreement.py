"""The judge detects each kind of disagreement between views, and compares them only after a quiet minute."""

import copy
import pickle

import pytest

from promises.judge import Judge
from promises.judge.agreement import status_agrees_with_alerts
from promises.processes import python
from promises.stories.design import ContractDesign
from promises.stories.story import Step, Story

STEPS = (Step("run"), Step("wait"), Step("run", 0, {"ending": "failed"}))
STORY = Story("1.1", (ContractDesign(objective="4d"), ContractDesign(schedule="cron", objective="4d")), STEPS)
FAILING = ("acme", "data.orders")
FREQUENT = ("acme", "analytics.sales")


@pytest.fixture(scope="module")
def played(tmp_path_factory):
    """The first series succeeds and then fails. The second one succeeds every minute."""
    file = tmp_path_factory.mktemp("agreement") / "story.json"
    file.write_text(STORY.file_text())
    program = (
        "import pickle, sys; from promises.run import read_story; from promises.virtual.installation import play_story;"
        "day = play_story(read_story(sys.argv[1], 'faults')); pickle.dump((day.company, day.seen), sys.stdout.buffer)"
    )
    done = python("-c", program, file)
    assert done.returncode == 0, done.stderr.decode()
    return pickle.loads(done.stdout)


def symptoms(played, change):
    company, seen = copy.deepcopy(played)
    change(seen.quiet_minutes[-1].views)
    return [one.symptom for one in Judge(company, seen).violations() if one.promise == 9]


def series_of(views, place=FAILING):
    return next(series for series in views.series if (series["tenant"], series["name"]) == place)


def budget_of(views, place):
    return next(budget for budget in views.objectives if budget["contract"] == place[1].replace(".", "-"))


def set_series(place=FAILING, **fields):
    return lambda views: series_of(views, place).update(fields)


def add_to_budget(place, verdict, count):
    def change(views):
        budget_of(views, place)[verdict] += count

    return change


def end_alerts(*states, **job):
    def change(views):
        last = series_of(views)["last_run"]
        last.update(job)
        views.receipts[last["key"]] = [{"state": state, "alert": "1"} for state in states]
        views.explanations[last["key"]] = ""
        for alert in views.alerts:
            alert["recovered"] = "2023-11-15T09:00:00Z"

    return change


def count_the_miss_as_met(views):
    views.report[:] = [row._replace(verdict="met") for row in views.report]
    series_of(views)["success_rate"] = 1
    budget_of(views, FAILING).update(met=2, missed=0)


def list_a_run_twice(views):
    runs = series_of(views)["runs"]
    runs.append(runs[0])


def list_an_unknown_run(views):
    series_of(views)["runs"].append({"key": "acme/canonical/prod/run/unknown", "state": "succeeded"})


def test_consistent_views_are_accepted(played):
    assert symptoms(played, lambda views: None) == []


def test_views_are_read_after_quiet_minute_and_at_end(played):
    company, seen = played
    (failure,) = [attempt for run in company.runs for attempt in run.attempts if attempt.ending == "failed"]
    first, last = seen.quiet_minutes
    assert 60 <= first.views.at - failure.end < 100
    assert last.views.at == seen.until
    assert last.routine[FAILING] == []
    assert last.routine[FREQUENT] != []


@pytest.mark.parametrize(
    ("change", "symptom"),
    [
        (set_series(status="ok"), "ok beside a firing alert"),
        (set_series(status="running"), "running beside a firing alert"),
        (end_alerts(), "failing without an alert"),
        (end_alerts("pending"), "failing without an alert"),
        (end_alerts("sent"), "failing without an alert"),
        (end_alerts("silenced", "merged"), "failing without an alert"),
        (end_alerts(outcome="", state="overdue"), "failing without an alert"),
        (count_the_miss_as_met, "failing for a run that counts as met"),
        (set_series(success_rate=0.5), "success rate differs from the report"),
        (set_series(FREQUENT, success_rate=0.9), "success rate differs from the report"),
        (list_a_run_twice, "run listed twice"),
        (list_an_unknown_run, "listed run not in the report"),
        (lambda views: series_of(views)["runs"].pop(), "reported run not listed"),
        (add_to_budget(FAILING, "missed", -1), "budget differs from the report"),
        (add_to_budget(FAILING, "met", 1), "budget differs from the report"),
        (add_to_budget(FREQUENT, "missed", 1), "budget differs from the report"),
    ],
)
def test_inconsistent_view_is_detected(played, change, symptom):
    assert symptoms(played, change) == [symptom]


@pytest.mark.parametrize("change", [end_alerts("silenced"), end_alerts("below_threshold"), end_alerts(outcome="")])
def test_explained_or_pending_failure_needs_no_alert(played, change):
    assert symptoms(played, change) == []


@pytest.mark.parametrize(
    ("delay_s", "waited_s", "is_accepted"), [(7_200, 60, True), (7_200, 75, False), (3_000, 60, False)]
)
def test_only_a_late_failure_may_be_pending_and_only_for_its_quiet_minute(played, delay_s, waited_s, is_accepted):
    company, seen = copy.deepcopy(played)
    (failure,) = [attempt for run in company.runs for attempt in run.attempts if attempt.ending == "failed"]
    for report in failure.reports:
        report.delay = delay_s
    decided_at = next(shown.at for shown in seen.jobs[failure.key] if shown.outcome)
    minute = seen.quiet_minutes[-1]
    end_alerts("pending")(minute.views)
    seen.quiet_minutes[:] = [minute._replace(views=minute.views._replace(at=decided_at + waited_s))]
    assert (not status_agrees_with_alerts(Judge(company, seen))) == is_accepted
