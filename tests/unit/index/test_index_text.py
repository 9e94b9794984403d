"""Text is found in old jobs too, which only the words of the index know: many newer ones lie before them."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from finality.index import find_jobs
from finality.index.job_query import JobQuery, text_of
from finality.index.past_entries import set_fact
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.search_text import SHARED_TEXTS
from finality.index.tables import open_tables
from finality.index.write_index import Change, IndexWriter
from support.api.written_runs import change_of_entry, run_entry

IDS = ["train-42", "load_7~", "Score", "a%25b", "x'y", "zz"]


def said(name: str, number: int) -> Change:
    """A word on a job."""
    job = f"acme/dbt/prod/job/{name}"
    entry = msgspec.json.encode({"kind": "outcome", "job": job, "outcome": "SATISFIED", "end": str(number)})
    return Change(number % 3, number, number, msgspec.json.decode(entry, type=StoredRun), entry, None)


@pytest.fixture
def reader(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[IndexReader]:
    monkeypatch.setattr(find_jobs, "_LOOKED_AT", 20)  # newest jobs that are looked through first
    writer = IndexWriter(open_tables(tmp_path / "i", "h"))
    writer.write([said(name, number) for number, name in enumerate([*IDS, *map(str, range(1000, 1100))])], {})
    made = IndexReader(tmp_path / "i")
    yield made
    made.close()
    writer.close()


@pytest.mark.parametrize(
    "text",
    [
        "train-42",
        "ain",
        "42",
        "2",
        "7~",
        "~",
        "score",
        "%",
        "a%",
        "'",
        "zz",
        "z",
        "job/z",
        "1099",
        "99",
        "none",
        "q",
        "\0",
        '"',
    ],
)
def test_text_search_finds_all_keys_with_the_substring(reader: IndexReader, text: str) -> None:
    every = [f"acme/dbt/prod/job/{name}" for name in [*IDS, *map(str, range(1000, 1100))]]
    wanted = {key for key in every if text_of(text).lower() in key.lower()}
    rows, after = reader.page(JobQuery(text=text_of(text)), 1000)
    assert {msgspec.json.decode(row.entry)["job"] for row in rows} == wanted
    assert after is None
    assert [row.place for row in rows] == sorted((row.place for row in rows), reverse=True)


@pytest.mark.parametrize("text", ["", "10", "3"])
@pytest.mark.parametrize("each", [1, 7, 20])
def test_paging_with_time_and_text_filters_returns_each_job_once(reader: IndexReader, text: str, each: int) -> None:
    names = [*IDS, *map(str, range(1000, 1100))]
    pages = reader.every(JobQuery(text=text, since=9, until=99), 60, each)
    assert [row.number for page in pages for row in page] == [n for n in range(98, 8, -1) if text in names[n]]


def test_a_text_finds_no_job_of_another_tenant(tmp_path: Path, reader: IndexReader) -> None:
    entry = msgspec.json.encode({"kind": "outcome", "job": "umbra/dbt/prod/job/own", "outcome": "SATISFIED"})
    writer = IndexWriter(open_tables(tmp_path / "i", "h"))
    writer.write([Change(0, 500, 1, msgspec.json.decode(entry, type=StoredRun), entry, None)], {})
    writer.close()
    assert [row.entry for row in reader.page(JobQuery(frozenset({"umbra"}), text="prod"), 50)[0]] == [entry]


def test_index_is_cleared_when_the_history_changes(tmp_path: Path) -> None:
    for history, names in (("one", ["a", "b"]), ("two", ["c"])):
        writer = IndexWriter(open_tables(tmp_path / "i", history))
        writer.write([said(name, number) for number, name in enumerate(names)], {})
        writer.close()
        reader = IndexReader(tmp_path / "i")
        assert len(reader.page(JobQuery(), 9)[0]) == len(names)
        assert len(reader.page(JobQuery(text="prod"), 9)[0]) == len(names)
        reader.close()


def test_a_forgotten_partition_leaves_nothing(tmp_path: Path) -> None:
    writer = IndexWriter(open_tables(tmp_path / "i", "one"))
    writer.write([said("a", 1), said("b", 2)], {})
    writer.forget(1)
    writer.write([said("c", 3)], {})
    reader = IndexReader(tmp_path / "i")
    assert [row.number for row in reader.page(JobQuery(), 9)[0]] == [3, 2]
    assert reader.counts(JobQuery()) == {"SATISFIED": 2}
    reader.close()
    writer.close()


@pytest.mark.parametrize("is_shared", [True, False])
def test_any_part_of_a_key_or_text_is_found_after_changes(tmp_path, monkeypatch, is_shared):
    monkeypatch.setattr(find_jobs, "_LOOKED_AT", 1)
    rng = random.Random(1)
    changes = []
    for number in range(1, 300):
        job = rng.randrange(120)
        key = f"{('acme', 'Zeta')[job % 2]}/dbt/{('prod', 'Stage', f'host{job % 3}')[job % 5 % 3]}/job/Id{job}x"
        texts = {name: rng.choice(["", "Load", "Größe", f"{name}-{job}"]) for name in ("name", "series", "message")}
        entry = run_entry("", number, rng.choice(["", "VIOLATED"]), job=key, **texts)
        changes.append(change_of_entry(entry, number, job % 3))
    base = open_tables(tmp_path / "i", "h")
    if not is_shared:
        set_fact(base, SHARED_TEXTS, "")
    with closing(IndexWriter(base)) as writer:
        for first in range(0, len(changes), 40):
            writer.write(changes[first : first + 40], {})
        writer.forget(2)
    with closing(IndexReader(tmp_path / "i")) as reader:
        runs = [row.run for row in reader.page(JobQuery(), 1_000)[0]]
        for _ in range(300):
            run = rng.choice(runs)
            whole = rng.choice([run.job.lower(), *run.search_text.splitlines()])
            start = rng.randrange(len(whole))
            text = whole[start : start + rng.randint(1, 20)]
            found = [row.run.job for row in reader.page(JobQuery(text=text), 1_000)[0]]
            assert found == [run.job for run in runs if text in run.job.lower() or text in run.search_text], text


@pytest.mark.sqlite_only
def test_a_prefix_is_deleted_with_its_last_job(tmp_path):
    keys = ["acme/dbt/prod/job/a", "acme/dbt/prod/job/b", "acme/dbt/test/job/c"]
    base = open_tables(tmp_path / "i", "h")
    with closing(IndexWriter(base)) as writer:
        writer.write([change_of_entry(run_entry("", 1, job=key), at, min(at, 1)) for at, key in enumerate(keys)], {})
        writer.forget(1)
        assert base.execute("select text from prefixes").fetchall() == [("acme/dbt/prod/job/",)]
