"""The tables of the index, and opening its SQLite file. `postgres/schema.py` has the same tables.

| table | a row is |
| --- | --- |
| `facts` | a name and its text, such as `form`, `history` of the log, `backfill N`, `attempt ID`, `dictionary ID` |
| `marks` | a partition: how far its log was read, and the time of the newest entry there |
| `kinds` | a combination of the values by which lists are filtered, and the number of its jobs |
| `jobs` | a job. `place` orders jobs by latest change; `ended` is in ns, or null if open or unknown; see `StoredRun` |
| `entries` | a job's latest entry, with its proof, the fields that it inherits, and `blocks`; see `entry_blocks.py` |
| `past` | an earlier outcome or miss of a job, or an amendment; see `past_entries.py` |
| `verdicts` | how a run counts and whether its miss stands, unless the run is plain; see `verdict_table.py` |
| `series` | a recurring job of a tenant, with the run that determines its status. A lower `rank` is more urgent |
| `members` | an instance of a series with one value of each `splitBy` label; see `MemberRow` |
| `reruns` | the key of a job, or an operator's request, that counts as an attempt of the job in the row `original` |
| | or one of that job's links; see `linked_jobs.py` |
| `tags` | the token of a label or a parent, mapped to the jobs that have it |
| `seconds` | a second of log time, and how many jobs that ended in it met or missed their contract |
| `hours` | the number of a tenant's jobs that ended in one hour with one outcome |
| `days` | the number of jobs of a kind and a series that reports count on one day |
| `words` | a trigram of keys, names and messages, mapped to its jobs. `threes` lists the trigrams |
| `prefixes` | the first four parts of some keys, and their token in `tags`; see `sqlite_file.py` |

Every filter except time and text selects a set of kinds. The jobs of each kind are indexed in order of change, so the
cost of a page does not depend on the number of jobs. The schema's version is called its form.
"""

from __future__ import annotations

import sqlite3
from pathlib import Path
from urllib.parse import quote

from finality.core.errors import Retry, UsageError
from finality.index.database import IndexUnusable
from finality.index.entry_blocks import add_blocks_column, has_blocks_column
from finality.index.file_errors import is_damage, write_error
from finality.index.job_query import MISS
from finality.index.past_entries import add_past_table
from finality.index.places import PLACE_BITS, changed_ms, order_time, place_of
from finality.index.run_merging import decode_run
from finality.index.search_text import SHARED_TEXTS
from finality.index.series_members import member_of
from finality.index.sqlite_file import END, SqliteFile
from finality.index.sqlite_support import require_supported_sqlite
from finality.index.verdict_table import add_verdict_table, has_verdict_table

__all__ = [
    "END",
    "FORM",
    "PLACE_BITS",
    "READABLE_FORMS",
    "UNCLASSIFIED",
    "IndexUnusable",
    "changed_ms",
    "connect",
    "open_tables",
    "order_time",
    "place_of",
]

FORM = "6"
READABLE_FORMS = ("5", FORM)  # Form 5 has the same tables, and becomes form 6 with its first dictionary.
UNCLASSIFIED = "unclassified"  # While this row of `facts` exists, the writer must finish a migration.
_TABLES = """
create table facts (name text primary key, text text not null) without rowid;
create table marks (partition integer primary key, mark blob not null, at integer not null, number integer not null);
create table kinds (
  id integer primary key, tenant text not null, source text not null, contract text not null, outcome text not null,
  owing integer not null, phase text not null, jobs integer not null,
  unique (tenant, source, contract, outcome, owing, phase)
);
create table seconds (
  second integer not null, tenant text not null, source text not null, contract text not null, met integer not null,
  missed integer not null, primary key (second, tenant, source, contract)
) without rowid;
create table jobs (
  id integer primary key, key text not null unique, kind integer not null, place integer not null, ended integer
);
create index jobs_by_place on jobs (place, kind);
create index jobs_by_kind on jobs (kind, place, ended);
create table entries (
  id integer primary key, partition integer not null, number integer not null, entry blob not null, position integer,
  ordinal integer, previous blob, chain blob, epoch integer, term integer, voters text
);
create index entries_by_number on entries (partition, number);
create virtual table words using fts5 (key, content = '', detail = none, columnsize = 0, tokenize = 'trigram');
create virtual table threes using fts5vocab (words, row);
"""
# Form 3 adds these to form 2. A new file gets them in the same way, so that both have the same tables.
_COLUMNS_3 = """
alter table jobs add at integer not null default 0;
alter table jobs add state text not null default '';
alter table jobs add took integer;
alter table jobs add series integer;
alter table jobs add tags text not null default '';
alter table jobs add text text not null default '';
alter table entries add inherited blob;
drop index if exists jobs_by_end;
"""
_TABLES_3 = """
create index jobs_by_end on jobs (ended, kind, place) where ended is not null;
create index jobs_by_time on jobs (at, kind);
create index jobs_by_kind_time on jobs (kind, at);
create index jobs_by_series on jobs (series, at, place, state, kind);
create table series (
  id integer primary key, tenant text not null, name text not null, text text not null, latest integer, state text,
  rank integer, contract text, unique (name, tenant)
);
create index series_by_contract on series (tenant, contract);
create virtual table tags using fts5 (tokens, content = '', detail = none, columnsize = 0);
"""
# `missed` is unused. It belongs to form 6, whose writer in release 1.3 fills it.
_COLUMNS_4 = """
alter table kinds rename owing to flags;
alter table jobs add member text not null default '';
alter table jobs add missed integer;
alter table series add members integer not null default 1;
"""
_TABLES_4 = """
create index jobs_by_member on jobs (series, member, at, place) where series is not null;
create table reruns (key text primary key, original integer not null) without rowid;
create index reruns_by_original on reruns (original);
create table members (
  series integer not null, at integer not null, place integer not null, member text not null, job integer not null,
  state text not null, started integer not null, until integer not null, missed integer, met integer,
  primary key (series, member)
) without rowid;
"""
# These are the misses that a later entry of their job has cleared. They are kept so that alerting still finds them.
_UNDONE = """
create table if not exists undone as select entries.*, 0 as place from entries where 0;
create unique index if not exists undone_by_number on undone (partition, number);
create index if not exists undone_by_job on undone (id);
"""
# A job is irregular if it has rows in `past` or `reruns`, or was an uncounted rerun.
# The writer fills `hours` and `days`.
_TABLES_5 = """
alter table jobs add irregular integer not null default 0;
update jobs set irregular = 1 where id in (select id from past union select original from reruns);
create index irregular_jobs on jobs (kind, counted) where irregular = 1;
create index kinds_by_contract on kinds (contract, tenant);
create index kinds_by_outcome on kinds (outcome);
create index kinds_by_flags on kinds (flags);
create index series_by_rank on series (rank, text, name, tenant);
create table hours (
  hour integer not null, tenant text not null, outcome text not null, jobs integer not null,
  primary key (hour, tenant, outcome)
) without rowid;
create table days (
  kind integer not null, day integer not null, series integer not null, jobs integer not null,
  primary key (kind, day, series)
) without rowid;
"""
_MIGRATED_AT_ONCE = 10_000


def connect(path: Path, is_reader: bool = False) -> SqliteFile:
    """Open a connection that any thread may use. A reader does not create the file. Raises `DependencyError`."""
    connection = None
    try:
        address = f"file:{quote(str(path.absolute()))}?mode={'rw' if is_reader else 'rwc'}"
        connection = sqlite3.connect(
            address, timeout=10, isolation_level=None, check_same_thread=False, factory=SqliteFile, uri=True
        )
        connection.execute("pragma cache_size = -16000")
        if is_reader:
            connection.execute("pragma query_only = on")
    except sqlite3.Error as error:
        if connection is not None:
            connection.close()
        if is_reader and not is_damage(error):
            raise Retry("the job index is being initialised; retry in a moment") from None
        raise write_error(path, error) from None
    return connection


def open_tables(path: Path, history: str) -> SqliteFile:
    """Open the writer's connection, and create or migrate the tables. The data of any other history is dropped.

    Raises `UsageError` for another program's database, and `DependencyError` if it is damaged or cannot be written.
    """
    require_supported_sqlite()
    try:
        path.touch(0o600)  # The file is private, because it holds the jobs of all tenants.
    except OSError as error:
        raise write_error(path, error) from None
    connection = connect(path)
    try:
        connection.execute("pragma journal_mode = wal")
        connection.execute("pragma synchronous = normal")  # A power cut loses recent rows but cannot corrupt the file.
        names = {name for (name,) in connection.execute("select name from sqlite_master where type = 'table'")}
        if names and "facts" not in names:
            connection.close()
            raise UsageError(f"--index {path}: this database is not a Finality job index; choose another file")
        known = dict(connection.execute("select name, text from facts")) if names else {}
        form = known.get("form") if known.get("history") == history else None
        if form == "3" or (form == "2" and _migrate(connection)):
            _add_members(connection)
            form = "4"
        if form == "4":
            _add_counts(connection)
        elif form not in READABLE_FORMS:
            _begin(connection, history)
        with connection.writing():
            if not has_verdict_table(connection):
                add_verdict_table(connection)
            if not has_blocks_column(connection):
                add_blocks_column(connection)
    except sqlite3.DatabaseError as error:
        connection.close()
        raise write_error(path, error) from None
    return connection


def _begin(connection: sqlite3.Connection, history: str) -> None:
    """Create empty tables in one transaction, so that readers see the old ones until the new ones exist."""
    connection.execute("begin immediate")
    made = connection.execute(
        "select type, name from sqlite_master where type in ('table', 'index') and sql is not null "
        "and name not like 'words_%' and name not like 'tags_%'"
    ).fetchall()
    for kind, name in made:
        if kind == "table":
            connection.execute(f"drop table {name}")
    _run(connection, _TABLES + _COLUMNS_3 + _TABLES_3 + _COLUMNS_4 + _TABLES_4 + _UNDONE)
    add_past_table(connection)
    _run(connection, _TABLES_5)
    connection.execute("create table prefixes (tag text primary key, text text not null) without rowid")
    facts = [("form", FORM), ("history", history), (SHARED_TEXTS, "yes")]
    connection.executemany("insert into facts values (?, ?)", facts)
    connection.execute("commit")


def _migrate(connection: sqlite3.Connection) -> bool:
    """Migrate from schema version 2 in one transaction, keeping jobs whose log entries have expired.

    Return False and change nothing if a stored run has search text or tags, because the index must then be rebuilt.
    """
    connection.execute("begin immediate")
    _run(connection, _COLUMNS_3)
    last = 0
    sql = "select id, entry, place from entries join jobs using (id) where id > ? order by id limit ?"
    while rows := connection.execute(sql, (last, _MIGRATED_AT_ONCE)).fetchall():
        found = [(number, decode_run(entry), place) for number, entry, place in rows]
        if any(run.search_text or run.tags for _, run, _ in found):
            connection.execute("rollback")
            return False
        values = [(order_time(run.began, place), run.state, run.took, number) for number, run, place in found]
        connection.executemany("update jobs set at = ?, state = ?, took = ? where id = ?", values)
        last = rows[-1][0]
    _run(connection, _TABLES_3)
    connection.execute("update facts set text = '3' where name = 'form'")
    connection.execute("commit")
    return True


def _add_members(connection: sqlite3.Connection) -> None:
    """Migrate from schema version 3. This is right for ordinary jobs; the writer then reclassifies the others."""
    connection.create_function("member_of", 1, lambda key: member_of(key, {}, ()).key)
    connection.execute("begin immediate")
    _run(connection, _COLUMNS_4)
    connection.execute(f"update kinds set flags = {MISS} where outcome not in ('', 'SATISFIED', 'CANCELLED')")
    connection.execute("update jobs set member = member_of(key) where series is not null")
    _run(connection, _TABLES_4)
    connection.execute("update facts set text = '4' where name = 'form'")
    connection.execute("commit")


def _add_counts(connection: sqlite3.Connection) -> None:
    """Migrate from schema version 4."""
    connection.execute("begin immediate")
    _run(connection, _UNDONE)
    add_past_table(connection)
    _run(connection, _TABLES_5)
    connection.executemany("insert or replace into facts values (?, ?)", [("form", FORM), (UNCLASSIFIED, "yes")])
    connection.execute("commit")


def _run(connection: sqlite3.Connection, script: str) -> None:
    """Run an SQL script. Unlike `executescript`, this stays within the open transaction."""
    for statement in script.split(";"):
        if statement.strip():
            connection.execute(statement)
