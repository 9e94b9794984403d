"""Limits the open jobs of tenants.

Partitions are independent, so each one enforces an equal share of a limit. Jobs are counted only for tenants that have
a limit.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from finality.core.metrics import MetricSample


def share_of(limit: int, partitions: int) -> int:
    """How many open jobs one partition allows under a limit."""
    return -(-limit // partitions)


class TenantLimits:
    """One partition's view of the tenants' limits.

    `limits` has each tenant's limit for all partitions together, and `open` counts its open jobs here (derived).
    `rejected` counts the events that a limit has rejected since this process started, and is only for metrics.
    """

    __slots__ = ("_partitions", "limits", "open", "rejected")

    def __init__(self, partitions: int) -> None:
        self._partitions = partitions
        self.limits: dict[str, int] = {}
        self.open: dict[str, int] = {}
        self.rejected: Counter[str] = Counter()

    def set(self, tenant: str, limit: int, open_jobs: Iterable[str]) -> None:
        """Set a tenant's limit on open jobs, or remove it with 0.

        `open_jobs` holds the keys of all open jobs of the partition.
        """
        if limit:
            self.limits[tenant] = limit
            prefix = tenant + "/"
            self.open[tenant] = sum(key.startswith(prefix) for key in open_jobs)
        else:
            self.limits.pop(tenant, None)
            self.open.pop(tenant, None)

    def count(self, key: str, change: int) -> None:
        """Note that a job opened (1) or finished (-1)."""
        tenant = key[: key.index("/")]
        if tenant in self.open:
            self.open[tenant] += change

    def share(self, tenant: str) -> int:
        """This partition's share of a tenant's limit, or 0 if the tenant has none."""
        return share_of(self.limits.get(tenant, 0), self._partitions)

    def metrics(self, partition: int) -> list[MetricSample]:
        """The metrics of the tenants that have a limit. Another thread may call this."""
        return [
            MetricSample(name, value, (str(partition), tenant))
            for tenant, count in self.open.copy().items()
            for name, value in (
                ("finality_tenant_jobs_open", count),
                ("finality_tenant_jobs_allowed", self.share(tenant)),
                ("finality_tenant_jobs_rejected_total", self.rejected[tenant]),
            )
        ]

    def is_full(self, key: str) -> bool:
        """Whether the tenant of this job key may not open another job here."""
        tenant = key.partition("/")[0]
        return tenant in self.limits and self.open.get(tenant, 0) >= self.share(tenant)
