"""What only PostgreSQL has: several writers, their leases, and a server that can go away."""

import random
import secrets
import time
from contextlib import closing
from itertools import count
from unittest.mock import patch

import msgspec
import pytest

from finality.core.errors import Retry
from finality.index.changes_from_entries import Change, Mark
from finality.index.database import IndexUnusable
from finality.index.find_series import SeriesQuery
from finality.index.job_query import JobQuery
from finality.index.postgres.connection import Connection
from finality.index.postgres.indexer import LeaseLost, Leases
from finality.index.postgres.schema import prepare_schema
from finality.index.postgres.shared_index import SharedIndex
from finality.index.read_index import IndexReader
from finality.index.run_merging import decode_run
from finality.index.search_text import searchable
from finality.index.write_index import IndexWriter
from support.api.written_runs import change_of_entry, run_entry


class Writer:
    """An indexer without Kafka, at a site with four partitions."""

    def __init__(self, index, lease_s=300, history="h"):
        self.base = Connection(*index, is_writer=True)
        prepare_schema(self.base, history)
        self.leases = Leases(self.base, 4, lease_s)
        self.base.fence = self.leases.fence
        self.writer = IndexWriter(self.base, lambda version: ("a", "b", "c", "d"))

    def claim(self):
        self.leases.balance()
        return self.leases.owned

    def write(self, name, number=1, partition=0, **fields):
        entry = msgspec.json.encode(run_entry(name, 1, **fields))
        change = Change(partition, number, 1, decode_run(entry), entry, None)
        self.writer.write([change], {partition: Mark(b"", 1, number)})


@pytest.fixture
def index(postgres):
    return SharedIndex(postgres.url, f"site-{secrets.token_hex(4)}.primary")


@pytest.fixture
def jobs(index):
    with closing(IndexReader(index, most_s=2)) as reader:
        yield reader


def test_writers_divide_the_partitions_and_never_share_one(index):
    first = Writer(index)
    second = Writer(index)
    assert first.claim() == (0, 1, 2, 3)
    assert second.claim() == ()
    assert sorted([first.claim(), second.claim()]) == [(0, 2), (1, 3)]
    first.leases.release()
    assert second.claim() == (0, 1, 2, 3)


def test_a_former_owner_writes_neither_rows_nor_its_position(index, jobs):
    former = Writer(index, lease_s=0.2)
    later = Writer(index)
    former.claim()
    former.write("a")
    time.sleep(0.3)
    assert later.claim() == (0, 1, 2, 3)
    later.write("b", 2)
    with pytest.raises(LeaseLost):
        former.write("stale", 3)
    assert jobs.counts(JobQuery()).total() == 2
    assert jobs.marks() == {0: (2, 1)}


def test_runs_from_different_writers_make_one_series(index, jobs):
    Writer(index).write("a", partition=0, series="load")
    Writer(index).write("b", partition=1, series="load")
    ((series,), _) = jobs.series(SeriesQuery(), 9)
    assert len(series.runs) == 2


def test_the_index_of_another_log_is_replaced_only_after_its_indexers_have_stopped(index, jobs):
    old = Writer(index)
    old.claim()
    old.write("a")
    with pytest.raises(IndexUnusable, match="is in use for another log"):
        Writer(index, history="after a failback")
    old.leases.release()
    Writer(index, history="after a failback")
    assert not jobs.counts(JobQuery())


def test_a_schema_with_other_tables_is_left_alone(postgres, index):
    postgres.sql(f'create schema "{index.schema}" create table jobs (salary integer)')
    with pytest.raises(IndexUnusable, match="not a Finality job index"):
        Writer(index)
    assert postgres.sql(f'select salary from "{index.schema}".jobs') == []


@pytest.mark.parametrize("name", ["a\0b\1c", "100%_\\", "it's; drop table jobs; ? $1", "Größe 大"])
def test_any_name_is_stored_and_found(index, jobs, name, monkeypatch):
    monkeypatch.setattr("finality.index.find_jobs._LOOKED_AT", 1)  # The search must use its index.
    Writer(index).write("a", 1, series=name)
    Writer(index).write("b", 2, series="100 other")
    assert [row.name for row in jobs.series(SeriesQuery(name=name), 9)[0]] == [name]
    found, _ = jobs.page(JobQuery(text="not-in-a-key", phrase=searchable(name)), 9)
    assert [row.run.series for row in found] == [name]


def test_the_longest_names_and_labels_fit_into_the_indexes(index, jobs):
    rng = random.Random(0)
    name, *values = ("".join(chr(rng.randrange(0x10000, 0x20000)) for _ in range(256)) for _ in range(5))
    Writer(index).write("a", series=name, labels=dict(zip("abcd", values, strict=True)))
    assert len(jobs.members("acme", name, 9)) == 1


def test_queries_fail_clearly_during_an_outage_and_recover_afterwards(postgres, index, jobs):
    Writer(index).write("a")
    assert jobs.counts(JobQuery()).total() == 1
    with postgres.frozen(), pytest.raises(Retry, match=r"^the job index in PostgreSQL is unavailable"):
        jobs.counts(JobQuery())
    assert jobs.counts(JobQuery()).total() == 1
    postgres.crash()
    postgres.start()
    assert jobs.counts(JobQuery()).total() == 1


def test_a_slow_query_is_cancelled(index, jobs):
    Writer(index)
    with pytest.raises(Retry, match="did not respond within 2 s"):
        jobs.ask(lambda base: base.execute("select pg_sleep(100)"))


def test_wrong_password_gives_a_one_line_error(index, monkeypatch):
    monkeypatch.setenv("PGPASSWORD", "not-the-password")
    with pytest.raises(IndexUnusable, match=r"^[^\n]*password authentication failed[^\n]*PGPASSWORD$"):
        Writer(index)


@pytest.mark.parametrize("before", [0, 3, 600])
def test_a_large_batch_is_written_in_linear_time_whatever_the_statistics_say(postgres, index, before):
    """Autovacuum has analysed the tables with this many runs, and beside the dead rows of a failed transaction."""
    base = Connection(*index, is_writer=True)
    runs = 600
    numbers = count(1)
    prepare_schema(base, "h")
    writer = IndexWriter(base)

    def write(size, outcome, prefix=""):
        entries = [run_entry(f"{prefix}{number}", number, outcome, series=f"s{number}") for number in range(size)]
        writer.write([change_of_entry(entry, next(numbers)) for entry in entries], {})

    write(before, "SATISFIED", "early-")
    with patch.object(base, "index_texts", side_effect=OSError), pytest.raises(OSError):  # noqa: PT011
        write(runs, "")
    postgres.sql("vacuum (analyze, truncate false)")
    for outcome in ("", "VIOLATED", "SATISFIED"):
        write(runs, outcome)
    writer.forget(0)
    base.execute("select pg_stat_force_next_flush()")
    read = base.execute("select indexrelname, idx_tup_read from pg_stat_user_indexes where schemaname = ?", (index[1],))
    most = max(read.fetchall(), key=lambda row: row[1])
    writer.close()
    assert runs < most[1] < 60 * runs, most
