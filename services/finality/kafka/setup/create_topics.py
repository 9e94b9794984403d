"""Implements `setup apply` and `setup check`: creates the topics, writes the genesis, and reports differences.

The genesis is written once and determines everything after it, so concurrent setups must agree on it. The *control*
topic of the alphabetically first site is the arbiter. A candidate is appended there, and the topic's first record is
the genesis, regardless of its writer. Only then is it copied, byte for byte, to the other sites' control topics and to
the input partitions of the first active site. Every step checks before it writes and reads back afterwards, so
repeated, concurrent and interrupted runs all reach the same result. Readers ignore a second genesis record.

A standby's input stays empty until its copier fills it, and so does a later topic generation.

The only change to an existing topic is that one with a single replica starts to flush every record. `check` reports all
differences, and `apply` rejects the others at a site that has no input yet.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

import msgspec
from confluent_kafka.admin import AdminClient

from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.log.genesis import Genesis, decode_genesis, encode_genesis
from finality.core.names import Names
from finality.core.plurals import counted
from finality.core.records import GENESIS, KIND, Record
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import end_offsets, first_record, read_to_end, start_offsets
from finality.kafka.setup.broker_limits import broker_limits
from finality.kafka.setup.cluster_topics import (
    KafkaSite,
    create_missing,
    describe_topics,
    once_ready,
    options_of,
    unflushed,
)
from finality.kafka.setup.refused_settings import describe_differences, warn
from finality.kafka.setup.replication_factor import copies_of
from finality.kafka.setup.topic_plan import (
    Difference,
    TopicPlan,
    compare,
    genesis_differences,
    topics,
    write_limit,
)

__all__ = [
    "Applied",
    "GenesisRecord",
    "GenesisWriters",
    "KafkaSite",
    "apply",
    "check",
    "read_genesis",
    "require_inputs",
    "require_plan",
    "require_sizes",
    "require_usable",
]

_TIMEOUT_S = 30.0


class GenesisRecord(NamedTuple):
    """A decoded genesis with its exact bytes, which are hashed."""

    genesis: Genesis
    value: bytes


class Applied(NamedTuple):
    """The result of `setup apply`: the genesis, the topics `created` at each site, and the partitions `written`.

    `written` lists, by topic, the partitions to which a genesis was appended.
    """

    record: GenesisRecord
    created: dict[str, list[str]]
    written: dict[str, list[int]]


def read_genesis(settings: KafkaSettings, names: Names) -> GenesisRecord:
    """Read a site's genesis from its control topic, which is retained for ever.

    Raises `TopicAbsent` if the site is not set up, and `IntegrityFault` (NO_GENESIS) if the topic starts with another
    record.
    """
    found = _genesis_in(settings, names.control)
    if found is None:
        raise TopicAbsent(f"topic {names.control} at {settings.servers} is empty; run `finality setup apply`")
    return found


def apply(
    sites: Mapping[str, KafkaSite],
    build: Callable[[], Genesis],
    sources: Iterable[str] = (),
    timeout_s: float = _TIMEOUT_S,
    *,
    any_sites: bool = False,
) -> Applied:
    """Create the missing topics at every site, and write the genesis. This is idempotent.

    `build` creates the genesis from the options, for use if there is none yet. `sources` names the source topics to
    create. `any_sites` allows sites that the genesis does not list, because sites were added or removed since.

    Raises `UsageError` if the existing genesis contradicts the options, `IntegrityFault` (GENESIS_DIFFERS) if two
    topics have different ones, and `DependencyError` if a site is unreachable.
    """
    order = sorted(sites)
    wanted = build()
    candidate = encode_genesis(wanted)
    if not any_sites and set(order) != {row.site for row in wanted.sites}:
        listed = ", ".join(row.site for row in wanted.sites)
        raise UsageError(f"the genesis lists the sites {listed}, but the sites to set up are {', '.join(order)}")
    admins = {name: open_admin(sites[name].settings, "setup") for name in order}
    writers = {name: GenesisWriters(site.settings, site.names, timeout_s) for name, site in sites.items()}
    created: dict[str, list[str]] = {name: [] for name in order}
    for name in order:
        control = [
            plan for plan in _plans(admins[name], sites[name], 1, timeout_s) if plan.name == sites[name].names.control
        ]
        created[name] += create_missing(admins[name], sites[name], control, timeout_s)
    written: dict[str, list[int]] = {}
    record = _settle(order, sites, writers, candidate, written, timeout_s)
    differences = genesis_differences(record.genesis, wanted)
    if differences:
        raise UsageError(f"a different genesis already exists: {'; '.join(differences)}")
    plans = {name: _plans(admins[name], sites[name], record.genesis.partitions, timeout_s, sources) for name in order}
    for name in order:
        created[name] += create_missing(admins[name], sites[name], plans[name], timeout_s)
    first = record.genesis.site
    begins_here = first in sites and sites[first].names.generation == record.genesis.generation
    if begins_here:
        _require_partitions(admins[first], sites[first], record, timeout_s)
    for name in order:
        require_usable(admins[name], sites[name], plans[name], timeout_s)
    if begins_here:
        _write_inputs(sites[first], writers[first], record, written, timeout_s)
    return Applied(record, created, written)


def require_usable(admin: AdminClient, site: KafkaSite, plans: list[TopicPlan], timeout_s: float) -> None:
    """Raise `UsageError` if a site that has no input yet would fail `check`. A site in use only gets a warning."""
    where = f"Kafka at {site.settings.servers}"
    own = [plan for plan in plans if not plan.foreign]
    try:
        found = once_ready(lambda: _compare(admin, site, own, timeout_s), timeout_s)
    except UsageError as error:
        warn(f"the topic settings of {where} were not checked: {error}")
        return
    # All topics exist by now, although one broker may learn of that late.
    found = [row for row in found if row.setting != "topic" and not row.is_harmless]
    found += broker_limits(site.settings, admin)
    if not found:
        return
    text = describe_differences(found)
    if any(once_ready(lambda: end_offsets(site.settings, site.names.topic("input")), timeout_s).values()):
        warn(f"{where} differs from the plan: {text}; 'finality setup check' lists every difference")
        return
    raise UsageError(
        f"{where} cannot be used as it is: {text}; correct this in the cluster, and run the command again. "
        "'finality setup check' lists every difference"
    )


def require_inputs(site: KafkaSite, record: GenesisRecord) -> None:
    """Check that every input partition starts with the genesis, because earlier records would never be accepted.

    Raises `UsageError` for an empty partition, and `IntegrityFault` (GENESIS_DIFFERS) for one with another first
    record.
    """
    topic = site.names.topic("input")
    empty = _empty_partitions(site, topic, record)
    if empty:
        raise UsageError(f"topic {topic}, partition {empty[0]} has no genesis; run `finality setup apply`")


def check(
    site: KafkaSite, sources: Iterable[str] = (), timeout_s: float = _TIMEOUT_S, *, optional_sources: Iterable[str] = ()
) -> list[Difference]:
    """Return every difference between a site's topics and the plan.

    The topics of `optional_sources` may be absent, and are checked only for their flush. Raises `UsageError` if the
    site is not set up.
    """
    record = read_genesis(site.settings, site.names)
    admin = open_admin(site.settings, "setup")
    plans = _plans(admin, site, record.genesis.partitions, timeout_s, sources)
    found = _compare(admin, site, plans, timeout_s)
    names = [*(plan.name for plan in plans), *map(site.names.raw, optional_sources)]
    found += unflushed(admin, site, list(dict.fromkeys(names)), timeout_s)
    if harmless := [row for row in found if row.is_harmless]:
        warn(f"Kafka at {site.settings.servers} has a harmless difference: {describe_differences(harmless)}")
    found = [row for row in found if not row.is_harmless]
    name = site.names.topic("input")
    there = describe_topics(admin, site, [name], timeout_s)
    for partition in range(there[name][0] if name in there else 0):
        first = first_record(site.settings, name, partition)
        if first is not None and first.offset == 0 and first.value != record.value:
            found.append(Difference(f"{name}[{partition}]", "first record", "another", f"that of {site.names.control}"))
    return found


def require_plan(site: KafkaSite, kinds: Iterable[str], partitions: int, timeout_s: float = _TIMEOUT_S) -> None:
    """Raise `IntegrityFault` (SETTINGS_DIFFER) unless the topics of these kinds match the plan.

    `partitions` is the count from the genesis. Further partitions are accepted, because they are unused and Kafka
    cannot remove them. The check takes a few round trips.
    """
    admin = open_admin(site.settings, "setup")
    names = {site.names.topic(kind) for kind in kinds}
    plans = [plan for plan in _plans(admin, site, partitions, timeout_s) if plan.name in names]
    found = [row for row in _compare(admin, site, plans, timeout_s) if not row.is_harmless]
    found = [row for row in found if row.setting != "partitions" or int(row.found) < partitions]
    if found:
        text = "; ".join(map(str, found))
        raise IntegrityFault("SETTINGS_DIFFER", f"at {site.settings.servers}: {text}; correct this first")


def require_sizes(site: KafkaSite, kinds: Iterable[str], timeout_s: float = _TIMEOUT_S) -> None:
    """Raise `UsageError` if a topic's `max.message.bytes` is too small.

    Skips the check without permission to read it.
    """
    wanted = {site.names.topic(kind): write_limit(kind) for kind in kinds}
    try:
        found = options_of(open_admin(site.settings, "setup"), site, list(wanted), timeout_s)
    except UsageError:
        return
    for topic, options in found.items():
        if int(options.get("max.message.bytes", wanted[topic])) < wanted[topic]:
            raise UsageError(
                f"topic {topic} at {site.settings.servers} accepts records of up to {options['max.message.bytes']} "
                f"bytes, but {wanted[topic]} are needed; set its max.message.bytes as shown by `finality setup check`"
            )


def _compare(admin: AdminClient, site: KafkaSite, plans: list[TopicPlan], timeout_s: float) -> list[Difference]:
    there = describe_topics(admin, site, [plan.name for plan in plans], timeout_s)
    configs = options_of(admin, site, list(there), timeout_s)
    found: list[Difference] = []
    for plan in plans:
        if plan.name in there:
            found += compare(plan, *there[plan.name], configs[plan.name])
        else:
            found.append(Difference(plan.name, "topic", "absent", "there"))
    return found


def _settle(
    order: list[str],
    sites: Mapping[str, KafkaSite],
    writers: Mapping[str, GenesisWriters],
    candidate: bytes,
    written: dict[str, list[int]],
    timeout_s: float,
) -> GenesisRecord:
    """Choose one genesis, and write it to every site's control topic.

    An existing genesis wins. Otherwise, the first one written to the alphabetically first site's control topic wins.
    """
    found: GenesisRecord | None = None
    for name in order:
        here = _control_of(sites[name], timeout_s)
        if here is not None and found is not None and here.value != found.value:
            raise _differs(sites[name].names.control, sites[name].settings)
        found = found or here
    value = candidate if found is None else found.value
    for name in order:
        site = sites[name]
        here = _control_of(site, timeout_s)
        if here is None:
            writers[name].append("control", [0], value)
            written.setdefault(f"{name}:{site.names.control}", []).append(0)
            here = _control_of(site, timeout_s)
            if here is None:
                raise DependencyError(
                    f"topic {site.names.control}: the genesis was not confirmed; run 'finality setup apply' again"
                )
        if found is None:
            found = here  # The arbiter's first record wins, even if another setup wrote it.
            value = here.value
        elif here.value != found.value:
            raise _differs(site.names.control, site.settings)
    assert found is not None
    return found


def _require_partitions(admin: AdminClient, site: KafkaSite, record: GenesisRecord, timeout_s: float) -> None:
    topic = site.names.topic("input")
    count = once_ready(lambda: _count_partitions(admin, site, topic, timeout_s), timeout_s)
    if count != record.genesis.partitions:
        raise UsageError(
            f"topic {topic} at {site.settings.servers} has {counted(count, 'partition')}, but the genesis requires "
            f"{record.genesis.partitions}; delete the topic if it is empty, and run 'finality setup apply' again"
        )


def _write_inputs(
    site: KafkaSite, writers: GenesisWriters, record: GenesisRecord, written: dict[str, list[int]], timeout_s: float
) -> None:
    topic = site.names.topic("input")
    empty = once_ready(lambda: _empty_partitions(site, topic, record), timeout_s)
    if empty:
        writers.append("input", empty, record.value)
        written[f"{record.genesis.site}:{topic}"] = empty
    left = once_ready(lambda: _empty_partitions(site, topic, record), timeout_s) if empty else []
    if left:
        raise DependencyError(
            f"topic {topic}, partition {left[0]}: the genesis was not confirmed; run 'finality setup apply' again"
        )


def _empty_partitions(site: KafkaSite, topic: str, record: GenesisRecord) -> list[int]:
    """Return the partitions that never had a record. Raises if any other does not start with the genesis."""
    starts = start_offsets(site.settings, topic)
    empty = []
    for partition, end in end_offsets(site.settings, topic).items():
        if partition >= record.genesis.partitions:
            continue  # An operator has added it, and nothing uses it.
        if end == 0:
            empty.append(partition)
        elif starts[partition] == 0:  # Above 0, retention has deleted the genesis, which the control topic still has.
            first = next(read_to_end(site.settings, topic, partition, 0, upto=1), None)
            if first is None or first.value != record.value:
                raise _differs(f"{topic}, partition {partition}", site.settings)
    return empty


def _control_of(site: KafkaSite, timeout_s: float) -> GenesisRecord | None:
    return once_ready(lambda: _genesis_in(site.settings, site.names.control), timeout_s)


def _genesis_in(settings: KafkaSettings, control: str) -> GenesisRecord | None:
    first = first_record(settings, control, 0)
    if first is None:
        if end_offsets(settings, control, (0,))[0] == 0:
            return None
        first = first_record(settings, control, 0)  # Another setup may have written it in between.
    return _decode(first, f"topic {control} at {settings.servers}")


def _decode(first: Record | None, where: str) -> GenesisRecord:
    kinds = [content for name, content in first.headers if name == KIND] if first else []
    if first is None or first.offset != 0 or kinds != [GENESIS] or first.value is None:
        raise IntegrityFault("NO_GENESIS", f"{where} does not start with a genesis; restore it from the other site")
    try:
        return GenesisRecord(decode_genesis(first.value), first.value)
    except msgspec.MsgspecError as error:
        raise IntegrityFault("NO_GENESIS", f"{where}: the genesis cannot be read: {error}") from None


def _differs(place: str, settings: KafkaSettings) -> IntegrityFault:
    return IntegrityFault(
        "GENESIS_DIFFERS",
        f"{place} at {settings.servers} has a different genesis than the other topics, so it belongs to another "
        "installation; choose another namespace, or delete the unwanted installation's topics",
    )


def _plans(
    admin: AdminClient, site: KafkaSite, partitions: int, timeout_s: float, sources: Iterable[str] = ()
) -> list[TopicPlan]:
    return topics(site.names, partitions, site.brokers or copies_of(admin, site.settings, timeout_s), sources)


def _count_partitions(admin: AdminClient, site: KafkaSite, topic: str, timeout_s: float) -> int:
    found = describe_topics(admin, site, [topic], timeout_s)
    if topic not in found:
        raise TopicAbsent(
            f"topic {topic} at {site.settings.servers} is not yet known to every broker; run 'finality setup apply' "
            "again"
        )
    return found[topic][0]


class GenesisWriters:
    """Producers for the two topics that start with the genesis.

    They are opened before the topics exist, so that the half second that a producer needs to get its ID has passed when
    it is used.
    """

    def __init__(self, settings: KafkaSettings, names: Names, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._servers = settings.servers
        self._topics = {"control": names.control, "input": names.topic("input")}
        self._appenders = {
            kind: KafkaAppender(settings, topic, max_bytes=write_limit(kind), message_timeout_s=timeout_s)
            for kind, topic in self._topics.items()
        }

    def append(self, kind: str, partitions: list[int], value: bytes) -> None:
        """Write the genesis to these partitions of the topic and wait until it is acknowledged."""
        appender = self._appenders[kind]
        for partition in partitions:
            appender.append(partition, None, value, [(KIND, GENESIS)])
        left = appender.flush(self._timeout_s)
        errors = sorted({report.error for report in appender.poll() if report.error})
        appender.close()
        if left or errors:
            raise DependencyError(
                f"topic {self._topics[kind]} at {self._servers}: the genesis was not acknowledged "
                f"({', '.join(errors) or 'no response'}); check the brokers, and run 'finality setup apply' again"
            )
