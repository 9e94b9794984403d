"""The component `indexer`: it writes its share of a site's partitions to the shared index.

Leases divide the partitions between the indexers of a site. They change only within `Database.writing`, like the rows
that they protect. A former owner therefore finds out before it writes anything. Only the database's clock is used.
"""

from __future__ import annotations

import secrets
import time
from contextlib import suppress
from functools import partial

from finality.core.errors import DependencyError, IntegrityFault, Retry
from finality.core.metrics import MetricSample
from finality.core.results.checkpoint import Checkpoint, encode_checkpoint
from finality.index.catch_up_status import Backlog
from finality.index.contract_version_cache import SplitLabels
from finality.index.database import Database, IndexUnusable, sql_list
from finality.index.follow_log import LogFollower, follow_partitions, log_identity
from finality.index.postgres.connection import Connection
from finality.index.postgres.schema import prepare_schema
from finality.index.postgres.shared_index import SharedIndex
from finality.index.write_index import IndexWriter, Mark
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.health import publish_work
from finality.settings import Context
from finality.site.input_ticks import is_log_time_held
from finality.site.log_reader import view_of
from finality.site.open_site import open_site

_BALANCE_S = 2.0
_PRUNE_S = 600.0
_IDLE_S = 0.25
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
        self._base = base
        self._partitions = partitions
        self._lease_ms = int(lease_s * 1_000)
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


class Indexer:
    """Writes this process's share of the partitions to the index in PostgreSQL.

    After any failure of the database, it resumes from the positions stored there.
    """

    def __init__(self, context: Context, site: str) -> None:
        """Open the site. Raises `DependencyError` while Kafka is unreachable."""
        index = SharedIndex.of(context, site)
        assert index is not None
        self._site = open_site(context, site)
        self._retention_ms = context.index.retention_days * 86_400_000
        self._base = Connection(*index, is_writer=True)
        self._leases = Leases(self._base, self._site.genesis.partitions)
        self._split_of = SplitLabels(self._site)
        self._follower: LogFollower | None = None
        self._backlog = Backlog()
        self._is_prepared = False
        self._balance_at = self._prune_at = 0.0
        self._rows = 0
        self._behind = -1
        publish_work(lambda: self._follower.work() if self._follower is not None else [])

    def step(self) -> int:
        """Index a few log records. Raises `DependencyError`, and can be retried."""
        try:
            return self._advance()
        except IndexUnusable, LeaseLost:
            self._stop_reading()
            self._is_prepared = False
            raise
        except IntegrityFault as fault:  # The index is only a copy, so it follows what the log holds now.
            self._stop_reading()
            self._is_prepared = False
            raise Retry(f"the job index is being compared with the log again: {fault}") from None

    def lacks_readiness(self) -> str:
        """Why its partitions are not current, or "". An indexer without partitions is a ready spare."""
        return self._backlog.reason if self._leases.owned else ""

    def metrics(self) -> list[MetricSample]:
        """The metrics of its partitions."""
        return [
            MetricSample("finality_indexer_partitions", len(self._leases.owned) if self._is_prepared else 0),
            MetricSample("finality_indexer_rows_total", self._rows),
            MetricSample("finality_indexer_lag_records", self._behind),
        ]

    def close(self) -> None:
        """Release the leases, so that other indexers take over, and close the connection."""
        self._stop_reading()
        with suppress(DependencyError):  # The leases then expire.
            if self._is_prepared:
                self._leases.release()
        self._base.close()

    def _advance(self) -> int:
        if not self._is_prepared:
            self._base.fence = lambda: None
            prepare_schema(self._base, log_identity(self._site))
            self._leases.resume()
            self._base.fence = self._leases.fence
            self._is_prepared = True
            self._balance_at = 0.0
        if time.monotonic() >= self._balance_at:
            self._balance()
        if not self._leases.owned:
            self._behind = 0
            time.sleep(_IDLE_S)
            return 0
        follower = self._follower or self._follow()
        before = follower.rows
        if not follower.is_backfilling:
            follower.read()
            self._measure(follower, 0)
        count = follower.step()
        self._rows += follower.rows - before
        self._measure(follower, follower.indexed_records)
        follower.fire_timers(time.monotonic(), time.time_ns())
        if 0 in self._leases.owned and time.monotonic() >= self._prune_at:
            is_left = follower.prune(self._retention_ms, time.time_ns() // 10**6)
            self._prune_at = 0.0 if is_left else time.monotonic() + _PRUNE_S
        return count

    def _balance(self) -> None:
        before = self._leases.owned
        self._leases.balance()
        self._balance_at = time.monotonic() + _BALANCE_S
        if (owned := self._leases.owned) != before:
            self._stop_reading()
            text = f"this indexer now writes the partitions {', '.join(map(str, owned)) or '(none)'}"
            SERVICE_LOG.event("index_partitions", text)

    def _follow(self) -> LogFollower:
        """Start following the owned partitions.

        Readers wait until every partition has a position, so this stores an initial one for each empty partition.
        """
        site = self._site
        owned = self._leases.owned
        writer = IndexWriter(self._base, self._split_of, partial(is_log_time_held, site))
        follower = follow_partitions(
            site, writer, owned, lambda changes, numbers: None, lambda *_: None, self._retention_ms
        )
        self._follower = follower
        starts = {one: Checkpoint("", 0, view_of(site, one).tip) for one in set(owned) - writer.marks().keys()}
        writer.write((), {partition: Mark(encode_checkpoint(start), 0, 0) for partition, start in starts.items()})
        return follower

    def _measure(self, follower: LogFollower, count: int) -> None:
        self._behind = follower.behind()
        self._backlog.update(count, self._behind, follower.entries_behind())

    def _stop_reading(self) -> None:
        """Stop the follower. This also closes the connection, which reopens on its next use."""
        if self._follower is not None:
            self._follower.close()
        self._follower, self._backlog, self._behind = None, Backlog(), -1
