"""A list of the runs that an objective counts has each run of a key that was used again."""

from contextlib import closing

from finality.index.job_query import CountedRuns, JobQuery
from finality.index.read_index import IndexReader
from support.api.written_runs import HOUR, T0, index_runs, run_entry

CONTRACT = ("acme", "daily")
SPAN = (T0, T0 + 1_000 * HOUR)


def test_each_counted_run_of_a_reused_key_is_listed_with_its_own_result(tmp_path):
    results = {0: "VIOLATED", 100: "EXPIRED", 200: "SATISFIED"}
    entries = [run_entry("nightly", hour, outcome, contract=["daily", "v"]) for hour, outcome in results.items()]
    index_runs(tmp_path / "index", entries, 1, [])
    with closing(IndexReader(tmp_path / "index")) as jobs:
        assert jobs.outcomes_since(CONTRACT, SPAN[:1], SPAN[1])[0].total() == 3
        for is_miss, outcomes in ((True, ["EXPIRED", "VIOLATED"]), (False, ["SATISFIED"])):
            query = JobQuery(counted=CountedRuns(CONTRACT, SPAN, is_miss))
            assert [row.run.outcome for row in jobs.page(query, 10)[0]] == outcomes
            assert jobs.total(query, 10, 5) == (len(outcomes), True)
