"""A dry run of one contract, and the suggestion for one series, do not hold the runs of the other series."""

from contextlib import closing
from unittest.mock import patch

import pytest
from msgspec import json

from finality.core.contracts.contract import compile_contract
from finality.core.series_aliases import Aliases
from finality.features.contracts import preview as previews
from finality.features.contracts import suggest
from finality.features.contracts.stored_runs import Effort, Period
from finality.index import rows
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import HOUR, T0, Versions, index_runs, run_entry
from support.wide_site import PERIOD, build_index, contracts_of

pytestmark = pytest.mark.slow
SERIES = 24


@pytest.fixture(scope="module")
def jobs(tmp_path_factory):
    file = tmp_path_factory.mktemp("wide") / "index"
    build_index(file, SERIES)
    with closing(IndexWriter(open_tables(file, "wide"), Versions(contracts_of(SERIES)))) as writer:
        writer.set_aliases(Aliases({("t0", "load-12"): "renamed"}))
    reader = IndexReader(file)
    yield reader
    reader.close()


def edited(contract, **spec):
    document = json.decode(contract.document)
    document["spec"] |= spec
    return compile_contract(json.encode(document))


def dry_run(jobs, given, max_runs=10_000):
    """Return the preview, and the number of entries that it has read."""
    with patch.object(rows, "unpack", side_effect=rows.unpack) as read:
        return previews.preview(jobs, [given], contracts_of(SERIES), PERIOD, Effort(max_runs, 60)), read.call_count


@pytest.mark.parametrize(
    ("contract", "series", "runs"),
    [(4, "load-4", 60), (4, "load-8", 120), (12, "load-12", 30), (12, "renamed", 30)],
    ids=["same series", "other series", "former name", "new name"],
)
def test_a_dry_run_of_one_contract_reads_only_its_series(jobs, monkeypatch, contract, series, runs):
    given = edited(contracts_of(SERIES)[contract], selector={"series": series}, deadline="5m")
    found, read = dry_run(jobs, given)
    monkeypatch.setattr(previews, "_FEW", 0, raising=False)
    assert found == dry_run(jobs, given)[0]
    assert sum(found.comparison.before.values()) == runs
    assert read <= 3 * runs


def test_a_dry_run_of_too_many_runs_takes_the_newest_of_its_series(jobs):
    found, _ = dry_run(jobs, edited(contracts_of(SERIES)[4], deadline="5m"), max_runs=20)
    assert len(found.results) == 20
    assert found.notes[0].startswith("only the newest 20 runs are included, which go back to 2026-02-19T12:04")


def suggested(jobs, period):
    """Return the suggestions, and the number of runs in each dry run."""
    with patch.object(suggest, "replay", side_effect=suggest.replay) as replay:
        found = suggest.suggest_from_index(jobs, None, [], period, "UTC", Effort(10_000, 60))
    return found, [len(call.kwargs["runs"]) for call in replay.call_args_list]


def test_each_series_is_evaluated_alone_and_once(jobs):
    found, sizes = suggested(jobs, PERIOD)
    assert len(found.contracts) == len(sizes) == SERIES
    assert max(sizes) == 60


def unusual_runs():
    """Yield series that stop, hang, vary, or share a job's name or a run with another series."""
    for day in range(20):
        hour = 24 * day
        yield run_entry(f"steady-{day}", hour, series="steady", metrics={"rows": str(100 + day)})
        yield run_entry(f"hung-{day}", hour + 1, "" if day in (7, 19) else "SATISFIED", series="hung")
        yield run_entry(f"named-{day}", hour + 2, name="load")
        if day < 17:
            yield run_entry(f"stopped-{day}", hour + 3, "VIOLATED" if day == 4 else "SATISFIED", series="stopped")
        if day < 3:
            yield run_entry(f"rare-{day}", hour + 4, "VIOLATED", series="rare", name="load")
    retry = {"series": "stopped", "labels": {"finality.continues": "first"}}
    yield run_entry("first", 100, "VIOLATED", series="steady")
    yield run_entry("second", 100.02, **retry)


@pytest.mark.parametrize("is_live", [True, False])
def test_the_suggestions_are_those_of_one_dry_run_of_all_series(tmp_path, is_live):
    index_runs(tmp_path / "index", unusual_runs())
    period = Period(0, T0 + 21 * 24 * HOUR, is_live)
    with closing(IndexReader(tmp_path / "index")) as jobs:
        found, sizes = suggested(jobs, period)
        runs = [row.run for part in jobs.every(JobQuery(order="time"), 60) for row in part]
    effort = Effort(10_000, 60)
    together = suggest._suggest_recorded(
        runs, "UTC", lambda drafts: suggest.replay(drafts, runs, {}, period, effort), effort, None, "default"
    )
    assert found == together
    assert set(sizes) == {18, 20, 23}
