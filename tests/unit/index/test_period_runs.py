"""The runs of a series in a period are listed one by one, or summed up without hiding a miss."""

from contextlib import closing

from finality.index.find_series import SeriesQuery
from finality.index.period_runs import MAX_SINGLE, STRETCHES, period_runs, problems_in
from finality.index.read_index import IndexReader
from support.api.written_runs import HOUR, T0, index_runs, run_entry

OUTCOMES = {7: "VIOLATED", 8: "EXPIRED", 250: "VIOLATED"}


def runs_between(folder, *spans):
    entries = [run_entry(str(hour), hour, OUTCOMES.get(hour, "SATISFIED"), series="load") for hour in range(360)]
    index_runs(folder / "index", entries, 1, [])
    with closing(IndexReader(folder / "index")) as jobs:
        return [jobs.ask(period_runs, "acme", "load", T0 + first * HOUR, T0 + last * HOUR) for first, last in spans]


def test_few_runs_are_listed_with_those_just_before_the_period(tmp_path):
    few, most = runs_between(tmp_path, (8, 10), (0, MAX_SINGLE))
    hours = [(run.began - T0) // HOUR for run in few.runs]
    assert hours == [3, 4, 5, 6, 7, 8, 9]
    assert [run.state for run in few.runs[-3:]] == ["failed", "expired", "succeeded"]
    assert len(most.runs) == MAX_SINGLE
    assert most.stretches == []


def test_each_time_bucket_shows_its_worst_run(tmp_path):
    (found,) = runs_between(tmp_path, (0, 360))
    assert found.runs == []
    assert len(found.stretches) == STRETCHES
    with closing(IndexReader(tmp_path / "index")) as jobs:
        problems = jobs.ask(problems_in, SeriesQuery(), T0, T0 + 360 * HOUR)
    assert problems == {("acme", "load"): {"failed": 2, "expired": 1}}
    failed = [
        (one.key.rpartition("/")[2], (one.since - T0) // HOUR) for one in found.stretches if one.state != "succeeded"
    ]
    assert failed == [("7", 6), ("250", 249)]
