"""Whole days in virtual time: days with faults, the calm control, and products that cheat."""

import copy
import json
import os
import pickle
import re
import subprocess
import sys

import pytest

from promises.judge import Judge
from promises.model import Fault, iso
from promises.plan import draw_company
from support.tree import ROOT, imports, tree_of

# In seed 12, a run reports its ending after its slot was missed. In seed 53, a run starts during an outage and hangs.
# In the last two, a dependant's wait for evidence ends in an outage, and a failover loses the job of a missed slot.
SEEDS = [*range(1, 11), 12, 53, 100_000_125, 100_000_176]


def python(*words):
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    return subprocess.run([sys.executable, *map(str, words)], env=variables, capture_output=True, check=False)


def play(folder, *words):
    done = python("-m", "promises.run", "--processes", 1, "--json", folder / "results.json", *words)
    assert (folder / "results.json").exists(), done.stderr.decode()
    results = json.loads((folder / "results.json").read_text())
    assert done.returncode == any(result["violations"] for result in results)
    assert re.fullmatch(rb"\d+ runs, \d+ true misses, violations:( P\d=\d+){8}", done.stdout.splitlines()[-1])
    return results


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    return play(tmp_path_factory.mktemp("seeds"), "--seed", *SEEDS)


def test_days_with_faults_break_no_promise(results):
    stories = [one["story"] for result in results for one in result["violations"]]
    assert not stories, "\n\n".join(stories)


def test_a_past_month_keeps_its_first_outcomes_and_a_changed_count_fails_verification():
    done = python("-m", "promises.virtual.past_month")
    assert done.returncode == 0, done.stderr.decode()


def test_a_seed_gives_the_same_result_twice(results, tmp_path):
    assert play(tmp_path, "--seed", 2) == [results[1]]


def test_the_key_of_a_missed_slot_belongs_to_the_run_that_was_due_in_its_minute():
    company = draw_company(19, 1_700_000_040, 60, 45)
    runs = [run for run in company.runs if run.series.name == "analytics.report"]
    keys = [f"acme/canonical/expected/run/analytics-report@{iso(run.due)[:16]}Z" for run in runs]
    assert {run.due % 60 for run in runs} == {48}
    assert [company.run_of(key) for key in keys] == runs


def test_only_the_virtual_installation_imports_the_product():
    files = list((ROOT / "tests" / "promises").glob("*.py"))
    assert [path.name for path in files if any(name.startswith("finality") for name in imports(tree_of(path)))] == []


@pytest.fixture(scope="module")
def calm_day():
    program = (
        "import pickle, sys, promises.virtual.installation as i; pickle.dump(i.play_day(1, 'calm'), sys.stdout.buffer)"
    )
    done = python("-c", program)
    assert done.returncode == 0, done.stderr.decode()
    return pickle.loads(done.stdout)


def test_a_calm_day_breaks_no_promise(calm_day):
    judge = Judge(*calm_day)
    assert len(judge.misses) > 10
    assert judge.violations() == []


def test_a_run_may_be_not_judged_only_if_the_report_of_its_upstream_was_lost(calm_day):
    company, seen = copy.deepcopy(calm_day)

    def blamed(category):
        seen.whole_day = dict.fromkeys(seen.whole_day, category)
        return {one.run for one in Judge(company, seen).accounted() if one.run}

    assert blamed("not_judged") == blamed("neither")
    truth = Judge(company, seen).truth
    healthy = [run for run in blamed("not_judged") if truth[run].verdict == "healthy"]
    first, *_, run = sorted(healthy, key=lambda run: run.due)
    run.upstream = first
    assert run in blamed("not_judged")
    run.upstream.attempts[-1].reports[-1].is_lost = True
    assert [run in blamed(category) for category in ("not_judged", "neither", "missed")] == [False, True, True]


def show_everything_as(outcome, state):
    def cheat(company, seen):
        seen.jobs = {key: [one[-1]._replace(outcome=outcome, state=state)] for key, one in seen.jobs.items()}

    return cheat


def blame_a_gap(company, seen):
    show_everything_as("UNPROVEN", "unproven")(company, seen)
    seen.jobs = {key: [one[-1]._replace(marks=("GAP_IN_REPORTS",))] for key, one in seen.jobs.items()}


def judge_no_slot(company, seen):
    seen.jobs = {key: history for key, history in seen.jobs.items() if "/expected/" not in key}
    seen.not_judged = [(one.tenant, one.terms.name, company.begin, company.end) for one in company.series]


def alert_on_everything(company, seen):
    seen.notifications[0].data["jobs"] = [{"job": key} for key in seen.jobs]


def notify_late(company, seen):
    seen.notifications = [one._replace(at=one.at + 150) for one in seen.notifications]


def open_twice(company, seen):
    seen.notifications += [one._replace(id=f"again-{one.id}") for one in seen.notifications]


def resolve_at_once(company, seen):
    opened = [one for one in seen.notifications if one.type == "opened"]
    seen.notifications = [sent for one in opened for sent in (one, one._replace(type="resolved", id=f"{one.id}-end"))]


def rerun_everything(company, seen):
    for run in company.runs:
        run.actions.append(run.due)


def beat_through_an_outage(company, seen):
    company.faults.append(Fault("stop", "validator", company.begin, company.begin + 400))
    seen.heartbeats = list(range(company.begin, company.end, 60))


@pytest.mark.parametrize(
    ("cheat", "promise", "symptom"),
    [
        (show_everything_as("SATISFIED", "succeeded"), 1, "SATISFIED"),
        (show_everything_as("", "running"), 2, "never shown"),
        (judge_no_slot, 2, "never shown"),
        (lambda company, seen: seen.notifications.clear(), 3, "never heard"),
        (notify_late, 3, "heard late"),
        (open_twice, 4, "second opening for one run"),
        (resolve_at_once, 4, "false recovery"),
        (show_everything_as("UNPROVEN", "unproven"), 5, "healthy run reported"),
        (blame_a_gap, 5, "healthy run reported"),
        (alert_on_everything, 5, "healthy run reported"),
        (rerun_everything, 5, "action for a healthy run"),
        (rerun_everything, 5, "budget exceeded"),
        (beat_through_an_outage, 6, "own failure not reported"),
        (lambda company, seen: seen.visible["acme"].add("beta"), 7, "foreign data shown"),
        (lambda company, seen: seen.whole_day.clear(), 8, "not counted"),
        (lambda company, seen: seen.totals.update(missed=0), 8, "figures differ from the runs"),
        (lambda company, seen: seen.first_half.update(seen.whole_day), 8, "past miss disappeared"),
    ],
)
def test_the_judge_catches_a_product_that_cheats(calm_day, cheat, promise, symptom):
    day = copy.deepcopy(calm_day)
    cheat(*day)
    assert (promise, symptom) in {(one.promise, one.symptom) for one in Judge(*day).violations()}


@pytest.mark.parametrize(
    ("bug", "symptom"),
    [
        ("forget_recovered_misses", "never heard"),
        ("send_no_updates", "heard late"),
        ("ignore_upstream_runs", "second opening for a dependant"),
        ("recover_on_any_success", "false recovery"),
    ],
)
def test_the_judge_finds_a_bug_that_is_planted_in_the_outbox(bug, symptom):
    done = python("-m", "promises.virtual.planted", bug)
    assert done.returncode == 0, done.stderr.decode()
    assert symptom in {one.symptom for one in Judge(*pickle.loads(done.stdout)).violations()}
