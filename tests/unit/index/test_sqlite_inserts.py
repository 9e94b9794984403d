"""Combined inserts store what separate statements would store."""

import sqlite3
from contextlib import closing

import pytest

from finality.index.sqlite_file import SqliteFile, combine_inserts

INSERT = "insert into t (id, text) values (?, ?)"
STATEMENTS = [
    INSERT,
    f"{INSERT} on conflict do nothing",
    f"{INSERT} on conflict (id) do update set text = t.text || excluded.text",
    "insert or replace into t values (?, ?)",
]


def stored(factory, sql, rows):
    """The table's rows, and the error if there was one."""
    with closing(sqlite3.connect(":memory:", factory=factory)) as base:
        base.execute("create table t (id integer primary key, text text)")
        error = ""
        try:
            base.executemany(sql, iter(rows))
        except sqlite3.IntegrityError as failure:
            error = str(failure)
        return base.execute("select * from t").fetchall(), error


@pytest.mark.parametrize("sql", STATEMENTS)
@pytest.mark.parametrize("count", [0, 15, 16, 17, 256, 563])
def test_the_rows_and_errors_are_those_of_the_plain_driver(sql, count):
    rows = [(number % 100, f"'?{number}") for number in range(count)]
    assert stored(SqliteFile, sql, rows) == stored(sqlite3.Connection, sql, rows)


def test_many_rows_take_few_statements():
    assert [len(values) for _, values in combine_inserts(INSERT, [(1, "a")] * 563)] == [2, 3, 3]
