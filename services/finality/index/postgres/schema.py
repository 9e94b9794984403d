"""Creates the tables of the index in PostgreSQL. `index/tables.py` describes them."""

from __future__ import annotations

from finality.index.database import Database, IndexUnusable
from finality.index.entry_blocks import add_blocks_column, has_blocks_column
from finality.index.postgres.connection import SEARCHED, TAGS, Connection
from finality.index.tables import FORM, READABLE_FORMS
from finality.index.verdict_table import add_verdict_table, has_verdict_table

_EXTENSIONS = "finality_extensions"  # A site's own schema cannot hold pg_trgm, because it can be dropped.
# INT is a 64-bit integer and TEXT is a text that sorts by its bytes, as in SQLite. Neither can be null.
_TABLES = {
    "facts": "name TEXT primary key, text TEXT",
    "marks": "partition INT primary key, mark bytea not null, at INT, number INT",
    "kinds": "id INT primary key, tenant TEXT, source TEXT, contract TEXT, outcome TEXT, flags INT, phase TEXT, "
    "jobs INT, unique (tenant, source, contract, outcome, flags, phase)",
    "seconds": "second INT, tenant TEXT, source TEXT, contract TEXT, met INT, missed INT, "
    "primary key (second, tenant, source, contract)",
    "hours": "hour INT, tenant TEXT, outcome TEXT, jobs INT, primary key (hour, tenant, outcome)",
    "days": "kind INT, day INT, series INT, jobs INT, primary key (kind, day, series)",
    "jobs": "id INT primary key, key TEXT unique, kind INT, place INT, ended bigint, at INT, state TEXT, took bigint, "
    "series bigint, tags TEXT, text TEXT, member TEXT, missed bigint, counted INT, irregular INT default 0",
    "entries": "id INT primary key, partition INT, number INT, entry bytea not null, position bigint, ordinal bigint, "
    "previous bytea, chain bytea, epoch bigint, term bigint, voters text, inherited bytea",
    "undone": "like entries, place INT, unique (partition, number)",
    "past": "id INT, number INT, counted INT, place INT, entry bytea not null, inherited bytea, "
    "primary key (id, number)",
    "series": "id INT primary key, tenant TEXT, name TEXT, text TEXT, latest bigint, state text, rank bigint, "
    "contract text, members INT default 1, unique (name, tenant)",
    "members": "series INT, at INT, place INT, member TEXT, job INT, state TEXT, started INT, until INT, "
    "missed bigint, met bigint",
    "reruns": "key TEXT primary key, original INT",
    "indexers": "name TEXT primary key, expires timestamptz not null",
    "owners": "partition INT primary key, indexer TEXT references indexers on delete cascade",
}
_MEMBER = "hashtextextended(member, 0)"
_INDEXES = (
    "jobs (place, id)",
    "jobs (at, id)",
    "jobs (kind, place, id)",
    "jobs (kind, at, id)",
    "jobs (kind, counted)",
    "jobs (kind, counted) where irregular = 1",
    "jobs (ended) where ended is not null",
    "jobs (series, at, place)",
    f"jobs (series, {_MEMBER}, at, place) where series is not null",
    f"jobs using gin ({TAGS})",
    "entries (partition, number)",
    "undone (id)",
    "past (counted, id)",
    "kinds (contract, tenant)",
    "kinds (outcome)",
    "kinds (flags)",
    "series (tenant, contract)",
    "series (rank, tenant)",
    f"members (series, {_MEMBER})",
    "members (series, at, place)",
    "reruns (original)",
)


def follows(base: Database, history: str) -> bool:
    """Whether all tables exist in a form that this release reads, and follow this log."""
    return _has_log(base, history) and has_verdict_table(base) and has_blocks_column(base)


def _has_log(base: Database, history: str) -> bool:
    if not _has(base, "facts"):
        return False
    facts = dict(base.execute("select name, text from facts where name in ('form', 'history')").fetchall())
    return facts.get("form") in READABLE_FORMS and facts.get("history") == history


def prepare_schema(base: Connection, history: str) -> None:
    """Create the tables, or replace those of another log. Raises `IndexUnusable`."""
    with base.writing():
        if not _has_log(base, history):
            _create_tables(base, history)
        if not has_verdict_table(base):
            base.execute("drop table if exists verdicts")  # An earlier release has replaced the other tables.
            add_verdict_table(base, _MEMBER)
        if not has_blocks_column(base):
            add_blocks_column(base)


def _create_tables(base: Connection, history: str) -> None:
    if base.execute("select 1 from pg_namespace where nspname = ?", (base.schema,)).fetchone() is None:
        base.execute(f'create schema "{base.schema}"')
    _require_unused(base)
    base.execute(f"drop table if exists {', '.join(_TABLES)}")
    for name, columns in _TABLES.items():
        columns = columns.replace("INT", "bigint not null").replace("TEXT", 'text collate "C" not null')
        base.execute(f"create table {name} ({columns})")
    for index in (*_INDEXES, f"jobs using gin ({SEARCHED} {_trigram_schema(base)}.gin_trgm_ops)"):
        base.execute(f"create index on {index}")
    base.executemany("insert into facts values (?, ?)", [("form", FORM), ("history", history)])


def _has(base: Database, table: str) -> bool:
    sql = "select 1 from pg_tables where schemaname = current_schema() and tablename = ?"
    return base.execute(sql, (table,)).fetchone() is not None


def _require_unused(base: Connection) -> None:
    where = f"the schema {base.schema} in PostgreSQL"
    if not _has(base, "indexers"):
        if base.execute("select 1 from pg_tables where schemaname = current_schema()").fetchone():
            raise IndexUnusable(f"{where} has tables that are not a Finality job index; drop it, or change index.url")
    elif base.execute("select 1 from indexers where expires > clock_timestamp()").fetchone():
        raise IndexUnusable(f"{where} is in use for another log; stop its indexers, or change index.url")


def _trigram_schema(base: Connection) -> str:
    """The quoted name of the schema that holds the extension pg_trgm, which is installed if necessary."""
    base.execute("select pg_advisory_xact_lock(hashtextextended(?, 0))", (_EXTENSIONS,))
    found = base.execute("select extnamespace::regnamespace::text from pg_extension where extname = 'pg_trgm'")
    if (row := found.fetchone()) is not None:
        return str(row[0])
    base.execute(f"create schema if not exists {_EXTENSIONS}")
    base.execute(f"create extension pg_trgm schema {_EXTENSIONS}")
    return _EXTENSIONS
