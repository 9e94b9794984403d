"""Finds the columns that say which recurring job a run belongs to."""

from __future__ import annotations

import re
from collections.abc import Sequence

from finality.sources.suggesting.columns import Column, is_null

__all__ = ["is_subject", "name_column", "series_columns"]

_KINDS = ("job", "task", "pipeline", "workflow", "dag", "flow", "process", "package", "script", "statemachine")
_SUBJECT = re.compile(rf"({'|'.join(_KINDS)})(?:definition)?(name|id|key|arn|code|slug|)$")
# Some systems have no job name, and identify only the thing that the job works on.
_OTHER_SUBJECT = re.compile(
    "(connection|connector|dataset|definition|template|app|application|report|function)(name|id)"
)
_LOG_LEVELS = ("level", "levelname", "levelno")
# These describe who or what started a run, or where it ran. Several jobs share them.
_CONTEXT = re.compile("trigger|invoked|user|owner|creat|actor|author|host|node|worker|cluster|queue|database|parent")


def _rank(column: Column) -> tuple[int, int] | None:
    """Rank a column as the recurring job's name, lowest first, or return None if it is no candidate.

    Names come before IDs, and a nested `name` of an unknown object comes last.
    """
    whole = re.sub(r"[^a-z]", "", column.path.lower())
    if _CONTEXT.search(whole):
        return None
    if match := _SUBJECT.search(whole):
        return {"name": 0, "": 3}.get(match[2], 4), _KINDS.index(match[1])
    if column.name in ("name", "runname"):
        return (1 if whole.removeprefix("after").removeprefix("data") == column.name else 5), 0
    return None


def is_subject(column: Column) -> bool:
    """Whether the column's name suggests a job, a pipeline or the like."""
    return _rank(column) is not None


def _ranked(columns: Sequence[Column]) -> list[tuple[int, Column]]:
    ranks = [(rank, at) for at, column in enumerate(columns) if (rank := _rank(column))]
    ranked = [(rank[0], columns[at]) for rank, at in sorted(ranks)]
    if any(column.name in _LOG_LEVELS for column in columns):
        ranked.sort(key=lambda pair: pair[1].path == "name")  # In a log, that is the name of the logger.
    return ranked


def name_column(columns: Sequence[Column]) -> Column | None:
    """The column with the run's name."""
    return next((one for rank, one in _ranked(columns) if rank != 4 and not all(map(str.isdigit, one.texts))), None)


def series_columns(columns: Sequence[Column], ids: Sequence[Column]) -> list[Column]:
    """Return the columns whose values stay the same within a run and repeat across runs. `ids` identify a run."""
    rows = {row: tuple(column.text(row) for column in ids) for row in ids[-1].values}
    runs = len(set(rows.values()))

    def recurs(column: Column) -> bool:
        pairs = {
            (rows[row], column.text(row)) for row in column.values if row in rows and not is_null(column.text(row))
        }
        named = len({run for run, _ in pairs})
        return 2 * named > runs and len(pairs) <= 1.1 * named and (len(column.texts) < named or runs < 5)

    if parts := [one for one in ids if len(ids) > 1 and is_subject(one) and recurs(one)]:
        return parts
    others = [one for one in columns if _OTHER_SUBJECT.fullmatch(one.name)]
    return [one for one in (*(column for _, column in _ranked(columns)), *others) if recurs(one)][:1]
