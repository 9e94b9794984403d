"""Entries are packed with dictionaries from the site's own entries, and older indexes continue in place."""

import json
import sqlite3
import tarfile
from base64 import b64decode
from contextlib import closing

import pytest

from finality.index import packed_entries
from finality.index.job_query import JobQuery
from finality.index.packed_entries import Packer
from finality.index.read_index import IndexReader
from finality.index.tables import open_tables
from finality.index.write_index import IndexWriter
from support.api.written_runs import change_of_entry, run_entry


def changes_of(numbers):
    entries = [
        run_entry(
            f"secret-{number}",
            number / 7,
            series=f"warehouse.pipeline_{number % 9}.load_orders",
            labels={"team": "analytics-platform", "customer": f"secret-{number}"},
            url=f"https://scheduler.example.com/secret-{number}",
            message="The password is secret." * (number % 2),
        )
        for number in numbers
    ]
    return [change_of_entry(entry, 10**6 + number) for entry, number in zip(entries, numbers, strict=True)]


def facts_of(base):
    return dict(base.execute("select name, text from facts").fetchall())


def dictionaries_in(base):
    return [b64decode(text) for name, text in facts_of(base).items() if name.startswith("dictionary ")]


def entries_in(path):
    packed_entries._LOADED.clear()  # Another process would have none of them.
    with closing(IndexReader(path)) as jobs:  # Only a search also lists a job that was retried under a new ID.
        return {row.entry for rows in jobs.every(JobQuery(text="/"), 60) for row in rows}


def test_entries_stay_exact_and_get_smaller_as_dictionaries_are_learned(tmp_path):
    changes = changes_of(range(4_600))
    learned = []
    for first in range(0, len(changes), 920):  # Each batch has a new writer, as after a restart.
        base = open_tables(tmp_path / "i", "h")
        with closing(IndexWriter(base)) as writer:
            writer.write(changes[first : first + 920], {})
            learned.append(len(dictionaries_in(base)))
            (stored,) = base.execute("select entry from entries order by id desc limit 1").fetchone()
    assert learned == [0, 1, 1, 1, 1]
    assert len(stored) < 0.7 * len(Packer().pack(changes[-1].entry))
    more = changes_of(range(5_000, 8_000))
    base = open_tables(tmp_path / "i", "h")
    with closing(IndexWriter(base)) as writer:
        writer.write(more, {})
        assert len(dictionaries_in(base)) == 2
    assert entries_in(tmp_path / "i") == {change.entry for change in (*changes, *more)}


def test_a_dictionary_has_no_text_of_a_single_run(tmp_path):
    base = open_tables(tmp_path / "i", "h")
    with closing(IndexWriter(base)) as writer:
        writer.write(changes_of(range(1_000)), {})
        (dictionary,) = dictionaries_in(base)
    assert b"analytics-platform" in dictionary
    assert b"https://scheduler.example.com/" in dictionary
    assert b"secret" not in dictionary


def test_an_index_of_form_5_becomes_form_6_with_its_first_dictionary(tmp_path):
    with closing(open_tables(tmp_path / "i", "h")) as base:
        base.execute("update facts set text = '5' where name = 'form'")
    changes = changes_of(range(1_500))
    base = open_tables(tmp_path / "i", "h")
    with closing(IndexWriter(base)) as writer:
        writer.write(changes[:100], {})
        assert facts_of(base)["form"] == "5"
        writer.write(changes[100:], {})
        assert facts_of(base)["form"] == "6"
        assert len(dictionaries_in(base)) == 1
    assert entries_in(tmp_path / "i") == {change.entry for change in changes}


@pytest.mark.sqlite_only
@pytest.mark.outside_data
@pytest.mark.parametrize("release", ["5c6b0b2b", "53d7e4ed", "13ee16f7", "17e79ca2", "e615541a"])
def test_the_index_of_a_release_keeps_its_runs(tmp_path, monkeypatch, outside_data, release):
    sample = outside_data / "stored" / release
    with tarfile.open(sample / "stack.tgz") as archive:
        members = [member for member in archive if "finality.primary.sqlite" in member.name]
        archive.extractall(tmp_path, members, filter="data")
    (path,) = tmp_path.rglob("finality.primary.sqlite")
    with closing(sqlite3.connect(path)) as base:
        history = facts_of(base)["history"]
        keys = {key for (key,) in base.execute("select key from jobs")}
    changes = changes_of(range(1_000))
    base = open_tables(path, history)
    with closing(IndexWriter(base)) as writer:
        writer.write(changes, {})
        assert len(dictionaries_in(base)) == 1
    assert len(keys) > 20
    assert {json.loads(entry)["job"] for entry in entries_in(path)} == keys | {change.run.job for change in changes}
    monkeypatch.setattr("finality.index.find_jobs._LOOKED_AT", 1)
    with closing(IndexReader(path)) as jobs:
        found = {row.run.job for row in jobs.page(JobQuery(text="etl/report"), 500)[0]}
        assert found == {key for key in keys if "etl/report" in key} != set()
        assert len(jobs.page(JobQuery(text="pipeline_3."), 500)[0]) == 111
