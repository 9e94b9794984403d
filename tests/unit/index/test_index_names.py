"""The index keeps a job's name, series and message, and converts the files of earlier releases."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from finality.index import tables
from finality.index.job_query import JobQuery
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import change_of_entry, index_runs, run_entry

KEY = "acme/airflow/prod/run/a"


def test_omitted_fields_except_the_message_keep_their_last_value(tmp_path: Path) -> None:
    first = run_entry("a", 1, "", name="Billing 1", series="billing", labels={"team": "pay"}, message="first")
    later = [
        change_of_entry(run_entry("a", 1, "", message="second", url="u"), 2),
        change_of_entry(run_entry("a", 1), 3),
    ]
    index_runs(tmp_path / "i", [first])
    with closing(IndexWriter(open_tables(tmp_path / "i", "h"))) as writer:
        for change in later:
            writer.write([change], {})
    with closing(IndexReader(tmp_path / "i")) as reader:
        row = reader.job(KEY)
    assert row is not None
    assert row.entry == later[1].entry, "the certified bytes stay as they are"
    for said in (row.run, later[1].run):
        assert said.display_name == "Billing 1"
        assert said.series == "billing"
        assert said.url == "u"
        assert said.message == ""
        assert said.labels == {"team": "pay"}
        assert said.outcome == "SATISFIED"


def test_an_older_entry_supplies_only_what_is_missing(tmp_path: Path) -> None:
    index_runs(tmp_path / "i", [run_entry("a", 1, url="new")])
    older = change_of_entry(run_entry("a", 1, "", series="billing", url="old"), 1).run
    with closing(IndexWriter(open_tables(tmp_path / "i", "h"))) as writer:
        writer.write([], {}, earlier=[older])
    with closing(IndexReader(tmp_path / "i")) as reader:
        said = reader.page(JobQuery(), 9)[0][0].run
    assert said.series == "billing"
    assert said.url == "new"
    assert said.outcome == "SATISFIED"


def earlier_file(path: Path, **fields: str) -> None:
    """An index of form 2 with one job."""
    with closing(sqlite3.connect(path, isolation_level=None)) as base:
        base.executescript(tables._TABLES + "create index jobs_by_end on jobs (ended, kind, place);")
        base.execute("insert into facts values ('form', '2'), ('history', 'h')")
        base.execute("insert into kinds values (1, 'acme', 'airflow', 'nightly', 'VIOLATED', 0, '', 1)")
        base.execute("insert into jobs values (1, ?, 1, 5, 5)", (KEY,))
        base.execute("insert into words (rowid, key) values (1, ?)", (KEY + "  ",))
        entry = msgspec.json.encode(run_entry("a", 1, "VIOLATED", **fields))
        base.execute("insert into entries (id, partition, number, entry) values (1, 0, 1, ?)", (entry,))


@pytest.mark.sqlite_only
def test_the_file_of_an_earlier_release_keeps_its_jobs(tmp_path: Path) -> None:
    earlier_file(tmp_path / "i")
    index_runs(tmp_path / "i", [run_entry("b", 0, series="billing")], first=2)
    with closing(IndexReader(tmp_path / "i")) as reader:
        assert [row.run.display_name for row in reader.page(JobQuery(), 9)[0]] == ["billing", "a"]
        assert reader.counts(JobQuery()) == {"SATISFIED": 1, "VIOLATED": 1}


@pytest.mark.sqlite_only
def test_an_earlier_file_with_named_entries_is_rebuilt(tmp_path: Path) -> None:
    earlier_file(tmp_path / "i", series="billing")
    index_runs(tmp_path / "i", [])
    with closing(IndexReader(tmp_path / "i")) as reader:
        assert reader.page(JobQuery(), 9)[0] == []
