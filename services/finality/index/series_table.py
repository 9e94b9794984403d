"""Internal. Keeps the table of series: one row for each, with its latest run by event time."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from typing import Literal

from finality.index.said import RunState, Said, searchable

__all__ = ["STATUSES", "STATUS_OF", "Status", "adopt_missed", "refresh_series", "series_id"]

Status = Literal["failing", "late", "running", "ok"]
STATUSES: tuple[Status, ...] = ("failing", "late", "running", "ok")  # The most urgent comes first.
STATUS_OF: dict[RunState, Status] = {  # The worst state comes first.
    "failed": "failing",
    "expired": "failing",
    "missed": "late",
    "overdue": "late",
    "unproven": "ok",
    "running": "running",
    "cancelled": "ok",
    "succeeded": "ok",
}


def series_id(base: sqlite3.Connection, tenant: str, name: str) -> int:
    """The row of a series, which is created if necessary. `refresh_series` completes it."""
    row = base.execute("select id from series where name = ? and tenant = ?", (name, tenant)).fetchone()
    if row is None:
        sql = "insert into series (tenant, name, text) values (?, ?, ?) returning id"
        (row,) = base.execute(sql, (tenant, name, searchable(name))).fetchall()
    return int(row[0])


def adopt_missed(base: sqlite3.Connection, tenant: str, said: Said) -> None:
    """Give a missed run without a series the only series that its contract has judged, if there is exactly one."""
    sql = "select distinct name from series where tenant = ? and contract = ? limit 2"
    names = base.execute(sql, (tenant, said.contract[0])).fetchall()
    if len(names) == 1:
        said.inherit(Said("", series=names[0][0]))


def refresh_series(base: sqlite3.Connection, numbers: Iterable[int]) -> None:
    """Find the latest run of each of these series again, and delete those that have none left."""
    for number in numbers:
        latest = base.execute(
            "select jobs.id, state, contract from jobs indexed by jobs_by_series cross join kinds on kinds.id = kind "
            "where series = ? order by at desc, place desc limit 1",
            (number,),
        ).fetchone()
        if latest is None:
            base.execute("delete from series where id = ?", (number,))
            continue
        job, state, contract = latest
        # Within "ok", a series whose latest run is unproven or cancelled comes first.
        rank = 2 * STATUSES.index(STATUS_OF[state]) + (state == "succeeded")
        sql = "update series set latest = ?, state = ?, rank = ?, contract = ? where id = ?"
        base.execute(sql, (job, state, rank, contract, number))
