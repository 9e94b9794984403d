"""Keeps what reports need beyond a job's latest entry: its earlier outcomes and misses, and all its amendments.

Most jobs have no row in the table `past`. The rows depend neither on batch sizes nor on the direction in which the log
was read, so every index of one log gives the same report.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from finality.index.database import Database
from finality.index.packed_entries import Packer, unpack
from finality.index.period_time import period_time
from finality.index.run_merging import decode_run, encode_inherited, inherit
from finality.index.runs import StoredRun

_LOSS = "complete since"
_WRITE = (
    "insert into past values (?, ?, ?, ?, ?, ?) on conflict (id, number) do update set "
    "counted = excluded.counted, place = excluded.place, entry = excluded.entry, inherited = excluded.inherited"
)
_STATEMENTS = (
    "alter table jobs add counted integer not null default 0",
    "update jobs set counted = (select period_time(entry, inherited) from entries where entries.id = jobs.id)",
    "create index jobs_by_period on jobs (kind, counted)",
    "create table past (id integer not null, number integer not null, counted integer not null, "
    "place integer not null, entry blob not null, inherited blob, primary key (id, number))",
    "create index past_by_period on past (counted, id)",
    "insert into past select id, number, counted, place, entry, inherited from jobs join entries using (id) "
    """where instr(entry, '"kind":"amendment"')""",
)


def add_past_table(base: sqlite3.Connection) -> None:
    """Extend an index that lacks the table. The first outcomes of its amended jobs stay unknown."""
    if base.execute("select 1 from sqlite_master where name = 'past'").fetchone():
        return
    base.create_function("period_time", 2, lambda entry, inherited: period_time(decode_run(entry, inherited)))
    base.execute("savepoint past")
    for statement in _STATEMENTS:
        base.execute(statement)
    base.execute("release past")


def write_past(base: Database, rows: Sequence[Sequence[object]]) -> None:
    """Write rows of the table `past`, and flag their jobs so that reports decode them instead of using the
    day counts.
    """
    base.executemany(_WRITE, rows)
    base.executemany("update jobs set irregular = 1 where id = ? and irregular = 0", [row[:1] for row in rows])


def keep_entry(base: Database, run: StoredRun, entry: bytes, number: int, place: int, packer: Packer) -> bool:
    """Store what verdicts need from an older entry of an indexed job, and return whether there was anything."""
    if not (run.outcome or run.miss or run.slot or run.labels):
        return False
    found = base.execute("select id, number from jobs join entries using (id) where key = ?", (run.job,)).fetchone()
    if found is None or found[1] == number:
        return False
    sql = "select number, place, entry, inherited from past where id = ? and number > ?"
    rows = [(*row[:3], decode_run(unpack(base, row[2]), row[3])) for row in base.execute(sql, (found[0], number))]
    changed = [row for row in rows if inherit(row[3], run)]
    if run.outcome or run.miss:
        changed.append((number, place, packer.pack(entry), run))
    write_past(base, [(found[0], row[0], period_time(row[3]), *row[1:3], encode_inherited(row[3])) for row in changed])
    return bool(changed)


def note_loss(base: Database, until_ms: int) -> None:
    """Record that retention has removed runs that were certified before this time."""
    set_fact(base, _LOSS, str(max(until_ms, complete_since(base))))


def set_fact(base: Database, name: str, text: str) -> None:
    """Set a row of the table `facts`, or delete it if the text is empty."""
    base.execute("delete from facts where name = ?", (name,))
    if text:
        base.execute("insert into facts values (?, ?)", (name, text))


def complete_since(base: Database) -> int:
    """The time in ms from which the index has every run, or 0 if it has lost none."""
    row = base.execute("select text from facts where name = ?", (_LOSS,)).fetchone()
    return int(row[0]) if row else 0
