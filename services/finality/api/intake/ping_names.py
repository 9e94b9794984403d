"""Finds the series of a ping that is sent by the UUID of a check from healthchecks.io (ADR 90)."""

from __future__ import annotations

import re
from collections.abc import Callable
from hashlib import sha1

from litestar.concurrency import sync_to_thread

from finality.api.intake.own_faults import own_faults
from finality.core.contracts.contract_set import ContractSet

Contracts = Callable[[], ContractSet]
_UUID = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")


async def series_of_ping(contracts: Contracts | None, tenant: str, name: str) -> tuple[str, str]:
    """Return the name in a ping's job key, and its series. Both are `name`, unless a contract has it as its `pingId`.

    The key then has the contract's name, so that a run stays one job if the selector changes between its pings.

    Raises `DependencyError` if the name is a UUID and the contracts have never been read.
    """
    if contracts is None or not _UUID.fullmatch(name):
        return name, name
    with own_faults():
        known = await sync_to_thread(lambda: contracts().series_by_ping_id)
    uuid = name.lower()
    unique_key = sha1(uuid.replace("-", "")[:16].encode(), usedforsecurity=False).hexdigest()  # as healthchecks does
    return known.get((tenant, uuid)) or known.get((tenant, unique_key)) or (name, name)
