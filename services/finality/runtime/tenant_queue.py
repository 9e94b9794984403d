"""A queue of job keys in which the tenants take turns."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable

__all__ = ["TenantQueue"]


class TenantQueue:
    """Each key is in it at most once. The keys of one tenant leave in the order in which they were added."""

    def __init__(self) -> None:
        self._tenants: OrderedDict[str, OrderedDict[str, None]] = OrderedDict()
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def extend(self, keys: Iterable[str]) -> None:
        """Add the keys that are not waiting yet."""
        for key in keys:
            tenant = key.partition("/")[0]
            if tenant not in self._tenants:
                self._tenants[tenant] = OrderedDict()
            self._count += key not in self._tenants[tenant]
            self._tenants[tenant][key] = None

    def peek(self) -> str:
        """The next key of the tenant whose turn it is. The queue must not be empty."""
        return next(iter(next(iter(self._tenants.values()))))

    def advance(self) -> None:
        """Remove that key, and give the next tenant its turn."""
        tenant, keys = self._tenants.popitem(last=False)
        keys.popitem(last=False)
        self._count -= 1
        if keys:
            self._tenants[tenant] = keys
