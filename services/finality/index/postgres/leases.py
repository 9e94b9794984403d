"""Divides the partitions between the indexers of a site, and fences an indexer that has lost one.

Leases change only within `Database.writing`, like the rows that they protect. A former owner therefore finds out
before it writes anything. Only the database's clock is used.
"""

from __future__ import annotations

import secrets

from finality.core.errors import Retry
from finality.index.database import Database, sql_list

__all__ = ["LEASE_S", "LeaseLost", "Leases"]

LEASE_S = 30.0
_RENEW = (
    "insert into indexers values (?, clock_timestamp() + ? * interval '1 millisecond') "
    "on conflict (name) do update set expires = excluded.expires"
)


class LeaseLost(Retry):
    """Another indexer may have written this one's partitions."""


class Leases:
    """The leases of one indexer. `owned` are its partitions."""

    def __init__(self, base: Database, partitions: int, lease_s: float = LEASE_S) -> None:
        self._base, self._partitions, self._lease_ms = base, partitions, int(lease_s * 1_000)
        self._name = secrets.token_hex(8)
        self.owned: tuple[int, ...] = ()

    def resume(self) -> None:
        """Reload which partitions this indexer still owns, after a failure."""
        self.owned = self._stored()

    def fence(self) -> None:
        """Renew the leases at the start of a write. Raises `LeaseLost`."""
        if self._stored() != self.owned:
            raise LeaseLost("this indexer has lost its partitions, and will claim some again")
        self._base.execute(_RENEW, (self._name, self._lease_ms))

    def balance(self) -> None:
        """Release the partitions that another indexer should have, and claim the free ones that this one should."""
        base = self._base
        with base.writing():
            base.execute("delete from indexers where expires < clock_timestamp()")
            names = [name for (name,) in base.execute("select name from indexers order by name")]
            share = range(names.index(self._name), self._partitions, len(names))
            others = f"delete from owners where indexer = ? and partition not in ({sql_list(share)})"
            base.execute(others, (self._name,))
            claims = [(partition, self._name) for partition in share]
            base.executemany("insert into owners values (?, ?) on conflict do nothing", claims)
            owned = self._stored()
        self.owned = owned

    def release(self) -> None:
        """Release all leases, so that other indexers can take over at once."""
        with self._base.writing():
            self._base.execute("delete from indexers where name = ?", (self._name,))
        self.owned = ()

    def _stored(self) -> tuple[int, ...]:
        rows = self._base.execute("select partition from owners where indexer = ? order by 1", (self._name,))
        return tuple(partition for (partition,) in rows)
