"""The index lists the runs of all names of a series together, and separates them again."""

from __future__ import annotations

from contextlib import closing

import pytest

from finality.core.series_aliases import NO_ALIASES, REPORTED_AS, Aliases, Rename
from finality.index import move_renamed_runs, tables
from finality.index.find_runs import RunQuery
from finality.index.find_series import SeriesQuery
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.series_queries import series_heads
from finality.index.stored_aliases import settled_aliases
from finality.index.write_index import IndexWriter
from support.api.written_runs import T0, index_runs, run_entry

RENAMED = Aliases({("acme", "load"): "import"})
RUNS = [
    run_entry("a", 1, series="load"),
    run_entry("a", 1, "VIOLATED", series="load"),
    run_entry("b", 2, series="import"),
    run_entry("c", 3, "VIOLATED", "beta", series="load"),
]


def set_aliases(path, aliases):
    with closing(IndexWriter(tables.open_tables(path, "h"))) as writer:
        writer.set_aliases(aliases)


def states(path):
    with closing(IndexReader(path)) as jobs:
        return {f"{head.tenant}/{head.name}": head.state for head in jobs.ask(series_heads, SeriesQuery())}


@pytest.mark.parametrize("known", range(len(RUNS) + 1))
def test_the_result_does_not_depend_on_when_the_index_learns_of_a_rename(tmp_path, known):
    path = tmp_path / "index"
    index_runs(path, RUNS[:known])
    set_aliases(path, RENAMED)
    index_runs(path, RUNS[known:], known + 1)
    assert states(path) == {"acme/import": "succeeded", "beta/load": "failed"}
    with closing(IndexReader(path)) as jobs:
        for name in ("load", "import"):
            runs = [row.run for row in jobs.runs(RunQuery("acme", 9, name))]
            assert [(run.series, run.group) for run in runs] == [("load", "import"), ("import", "import")]
        assert len(jobs.page(JobQuery(series="load"), 9)[0]) == 3
    set_aliases(path, NO_ALIASES)
    assert states(path) == {"acme/load": "failed", "acme/import": "succeeded", "beta/load": "failed"}


def test_a_run_returns_to_the_name_that_its_job_reported(tmp_path):
    path = tmp_path / "index"
    set_aliases(path, RENAMED)
    index_runs(path, [run_entry("a", 1, series="import", labels={REPORTED_AS: "load"})])
    assert states(path) == {"acme/import": "succeeded"}
    set_aliases(path, NO_ALIASES)
    assert states(path) == {"acme/load": "succeeded"}


def test_an_interrupted_move_is_completed(tmp_path, monkeypatch):
    path = tmp_path / "index"
    index_runs(path, RUNS)
    with monkeypatch.context() as patched:
        patched.setattr(move_renamed_runs, "_move", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            set_aliases(path, RENAMED)
    with closing(IndexReader(path)) as jobs:
        assert jobs.ask(settled_aliases) is None
    set_aliases(path, RENAMED)
    assert states(path) == {"acme/import": "succeeded", "beta/load": "failed"}


def test_totals_leave_out_hidden_series(tmp_path):
    index_runs(tmp_path / "index", RUNS)
    query = JobQuery(hidden=frozenset({("acme", "load")}))
    with closing(IndexReader(tmp_path / "index")) as jobs:
        assert jobs.counts(query) == jobs.counts(query._replace(since=T0)) == {"SATISFIED": 1, "VIOLATED": 1}
        assert jobs.contracts(query, ["VIOLATED"]) == {("beta", "nightly"): 1}


def test_chains_of_renames_end_at_the_latest_name():
    renames = [Rename("acme", *names, at) for at, names in enumerate(["ab", "bc", "ca"])]
    assert Aliases.of(renames[:2]).names("acme", "a") == ("c", "b", "a")
    assert Aliases.of(renames).names("acme", "c") == ("a", "c", "b")
