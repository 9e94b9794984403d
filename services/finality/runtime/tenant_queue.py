"""Orders work so that the tenants take turns."""

from __future__ import annotations

from collections import Counter, OrderedDict
from collections.abc import Callable, Iterable


def in_turns[Item](items: Iterable[Item], tenant_of: Callable[[Item], str]) -> list[Item]:
    """Order items round-robin by tenant: the first item of each tenant, then the second of each, and so on."""
    counts: Counter[str] = Counter()

    def turn(item: Item) -> int:
        tenant = tenant_of(item)
        counts[tenant] += 1
        return counts[tenant]

    return sorted(items, key=turn)


class TenantQueue:
    """A queue of unique keys that serves tenants round-robin, and each tenant's keys in order of arrival.

    Each key starts with `TENANT/`.
    """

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
        """Remove the key that `peek` returns, and move on to the next tenant."""
        tenant, keys = self._tenants.popitem(last=False)
        keys.popitem(last=False)
        self._count -= 1
        if keys:
            self._tenants[tenant] = keys
