"""Opens a configured site, and gives access to its logs and its vote store."""

from __future__ import annotations

from collections.abc import Iterator
from copy import copy
from dataclasses import replace
from functools import partial
from pathlib import Path

from finality.clock import SystemClock
from finality.core.log.accept_blocks import first_tip
from finality.core.log.accept_input import Home
from finality.core.log.genesis import Genesis
from finality.core.log.mirror_copy import Mirrored
from finality.core.log.partition_copy import InputTail, LogTail
from finality.core.names import Names
from finality.core.records import Record
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.client.read_to_end import read_to_end
from finality.kafka.client.reader import KafkaReader
from finality.kafka.mirror_reader import MirrorReader
from finality.kafka.setup.create_topics import read_genesis
from finality.kafka.setup.generations import newest_names
from finality.redis.server_connection import RedisOptions
from finality.redis.vote_store import RedisVoteStore
from finality.settings import Context
from finality.settings.tables import RedisTable
from finality.site.voter_keys import require_library


class OpenSite:
    """A configured site, with the genesis from its control topic and the generation of its topics.

    `is_mirrored` is true if an external mirror, such as MirrorMaker 2, replicates to it.
    """

    def __init__(self, context: Context, site: str, generation: int = 0, timeout_s: float = 8.0) -> None:
        self.context = context
        self.name = site
        self.kafka = KafkaSettings.of(context.site(site).kafka)
        self.redis = context.site(site).redis
        greet(self.kafka, timeout_s)
        names = Names.of(context.namespace, generation or 1)
        record = read_genesis(self.kafka, names)
        self.genesis_value = record.value
        self.genesis: Genesis = record.genesis
        if any(row.keys for row in self.genesis.sites):
            require_library()
        self.names = names if generation else newest_names(self.kafka, names, self.genesis.partitions)
        self.home = Home(site, self.names.generation)
        self.is_mirrored = context.site(site).fed_by == "mirror" and site != self.genesis.site

    def reader(self, kind: str, starts: dict[int, int]) -> KafkaReader:
        """Return a reader that follows partitions of `input` or `log`.

        A mirrored site is always read from the start.
        """
        topic = self.names.topic(kind)
        if not self.is_mirrored:
            return KafkaReader(self.kafka, topic, starts, SystemClock(), dense=True)
        return MirrorReader(self.kafka, topic, starts, partial(self._mirrored, kind), SystemClock())

    def records(self, kind: str, partition: int, start: int = 0) -> Iterator[Record]:
        """Return the records of a partition of `input` or `log`, from an offset to its current end."""
        topic = self.names.topic(kind)
        if not self.is_mirrored:
            return read_to_end(self.kafka, topic, partition, start)
        copies = map(
            self._mirrored(kind, partition).read, read_to_end(self.kafka, topic, partition, 0, "read_committed")
        )
        return (record for record in copies if record.offset >= start)

    def tail(self, kind: str, partition: int, home: Home | None = None) -> InputTail | LogTail:
        """Return a validator positioned at the start of a partition of the input log or the certified log."""
        home = home if home is not None else self.home
        if kind == "input":
            return InputTail(home)
        return LogTail(home, first_tip(self.genesis_value, self.genesis, partition))

    def _mirrored(self, kind: str, partition: int) -> Mirrored:
        return Mirrored(self.tail(kind, partition, Home(self.genesis.site, self.genesis.generation)))


def open_site(context: Context, site: str, generation: int = 0, timeout_s: float = 8.0) -> OpenSite:
    """Open a site that has been set up. Raises `UsageError` or `DependencyError`.

    `generation` selects an earlier generation of its topics; 0 means the newest complete one. `timeout_s` is the
    timeout for the first response from its Kafka.
    """
    return OpenSite(context, site, generation, timeout_s)


class KnownSites:
    """Opens sites for a command that looks at them repeatedly. It reads each site's genesis only once."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self._opened: dict[str, OpenSite] = {}

    def open(self, name: str, generation: int = 0) -> OpenSite:
        """Like `open_site`. With a generation, a site that was opened before needs no request."""
        if name not in self._opened:
            self._opened[name] = open_site(self.context, name, generation)
            return self._opened[name]
        site = copy(self._opened[name])
        site.names = Names.of(self.context.namespace, generation or 1)
        if not generation:
            greet(site.kafka)
            site.names = newest_names(site.kafka, site.names, site.genesis.partitions)
        site.home = Home(name, site.names.generation)
        return site


def vote_store_names(site: OpenSite) -> Names:
    """Return the names for Redis keys. They include the genesis nonce, so that recreated topics never see old votes."""
    return site.names._replace(namespace=f"{site.names.namespace}.{site.genesis.nonce[:8]}")


def vote_store_of(site: OpenSite, replica: str, boot: str, timeout_s: float = 0.25) -> RedisVoteStore:
    """Return a site's vote store for one process. This does not connect, so it works while Redis is unreachable."""
    return RedisVoteStore(
        site.redis.all,
        vote_store_names(site),
        site.name,
        replica,
        boot,
        replace(redis_options(site.context, site.name), timeout_s=timeout_s),
    )


def redis_options(context: Context, name: str) -> RedisOptions:
    """Return the credentials and certificates for a site's Redis."""
    return options_of_table(context, context.site(name).redis)


def options_of_table(context: Context, row: RedisTable) -> RedisOptions:
    """Return the credentials and certificates that a table of the configuration names."""
    folder = Path(context.path).parent
    ca_file, cert_file, key_file = (
        str(folder / name) if name else "" for name in (row.ca_file, row.cert_file, row.key_file)
    )
    return RedisOptions(
        username=row.username,
        password=row.password,
        ca_file=ca_file,
        cert_file=cert_file,
        key_file=key_file,
        sentinel_username=row.sentinel_username,
        sentinel_password=row.sentinel_password,
    )
