"""Decides whether a standby is close enough to take over without a person. It does no I/O."""

from __future__ import annotations

from finality.core.backing import Position
from finality.core.contracts.format_durations import rounded_duration
from finality.core.records import COPY, Record, decode_copy


def lag_s(last_copies: dict[int, Record | None], position: Position) -> float | None:
    """Return how far a standby is behind a position of the active site's input, or None if that is unknown.

    `last_copies` has the standby's last input record in each partition. A copy keeps its timestamp, so both times come
    from the active site's clocks.
    """
    worst_ms = 0
    for partition, record in last_copies.items():
        mark = decode_copy(dict(record.headers).get(COPY)) if record is not None else None
        if record is None or mark is None:
            return None
        if partition not in position.ends or mark.offset + 1 < position.ends[partition]:
            worst_ms = max(worst_ms, position.at_ms - record.timestamp)
    return worst_ms / 1000


def excess_lag(behind_s: float | None, max_lag_s: float) -> str:
    """Return why a replication lag prevents a failover, or ""."""
    if behind_s is None:
        return "its replication lag is unknown"
    if behind_s > max_lag_s:
        return f"its replication lag exceeds failover.max_lag ({rounded_duration(int(max_lag_s * 1e9))})"
    return ""
