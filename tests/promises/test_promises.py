"""Days and stories in virtual time: no promise is broken, with faults or without."""

import pytest

from promises.fixed_cases import SEEDS
from promises.model import iso
from promises.plan import draw_company
from promises.processes import assert_no_violations, play, python
from promises.run import stories_of
from support.tree import ROOT, imports, tree_of

EACH_SEED = [SEEDS[0], *(pytest.param(seed, marks=pytest.mark.release) for seed in SEEDS[1:])]


def without_times(results):
    return [{name: value for name, value in result.items() if name != "cpu_s"} for result in results]


@pytest.mark.parametrize("seed", EACH_SEED)
def test_days_have_no_violations(player, seed):
    assert_no_violations(player(seed))


@pytest.mark.parametrize("seed", EACH_SEED)
def test_stories_have_no_violations(player, seed):
    assert_no_violations(*(player(story.seed) for story in stories_of(seed)))


@pytest.mark.release
def test_calm_stories_have_no_violations(tmp_path):
    results = play(tmp_path, "--profile", "calm", "--story", *(f"1.{number}" for number in range(1, 11)))
    assert sum(result["misses"] for result in results) > 25
    assert_no_violations(*results)


@pytest.mark.release
def test_seed_is_deterministic(player, tmp_path):
    assert without_times(play(tmp_path, "--only", "days", "--seed", 1)) == without_times([player(1)])
    assert without_times(play(tmp_path, "--story", "1.2")) == without_times([player("1.2")])


def test_past_month_report_keeps_first_outcomes_and_rejects_forgeries():
    done = python("-m", "promises.virtual.past_month")
    assert done.returncode == 0, done.stderr.decode()


def test_missed_slot_key_maps_to_run_due_in_that_minute():
    company = draw_company(19, 1_700_000_040, 60, 45)
    runs = [run for run in company.runs if run.series.name == "analytics.report"]
    keys = [f"acme/canonical/expected/run/analytics-report@{iso(run.due)[:16]}Z" for run in runs]
    assert {run.due % 60 for run in runs} == {48}
    assert [company.run_of(key) for key in keys] == runs


def test_the_company_and_the_judge_do_not_import_the_product():
    files = (ROOT / "tests" / "promises").rglob("*.py")
    files = [path for path in files if path.parent.name not in ("virtual", "releases")]
    files = [path for path in files if not path.name.startswith("test_")]
    assert [path.name for path in files if any(name.startswith("finality") for name in imports(tree_of(path)))] == []
