"""The ID of a missed slot's job. Schedules create such jobs, and actions recognize them after a failover."""

from __future__ import annotations

from datetime import UTC, datetime

__all__ = ["slot_id"]


def slot_id(contract: str, slot: int) -> str:
    """The contract's name and the slot's minute in UTC. The slot is in nanoseconds since the Unix epoch."""
    return f"{contract}@{datetime.fromtimestamp(slot // 10**9, UTC):%Y-%m-%dT%H:%MZ}"
