"""The ID of a missed slot's job. Schedules create such jobs, and actions recognize them after a failover."""

from __future__ import annotations

from datetime import UTC, datetime

from finality.core.job_key import parse_job_key
from finality.index.series_members import EXPECTED

__all__ = ["contract_of_slot", "slot_id"]


def contract_of_slot(job: str) -> str:
    """The name of the contract that expected a missed slot, given the key of the slot's job."""
    return parse_job_key(job).id.removeprefix(f"{EXPECTED}:").partition("@")[0]


def slot_id(contract: str, slot: int) -> str:
    """The contract's name and the slot's minute in UTC. The slot is in nanoseconds since the Unix epoch."""
    return f"{contract}@{datetime.fromtimestamp(slot // 10**9, UTC):%Y-%m-%dT%H:%MZ}"
