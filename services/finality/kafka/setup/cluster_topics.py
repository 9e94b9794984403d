"""Creates a site's missing topics, makes those with one replica flush every record, and describes the existing ones.

A cluster may reject some topic options, because its owner or provider fixes them. The topic is then created without
exactly those, and each is reported. The values that the cluster uses instead are compared with the plan later.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from time import monotonic, sleep
from typing import Any, NamedTuple

from confluent_kafka import KafkaError, KafkaException, TopicCollection
from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
)

from finality.core.errors import DependencyError, Retry, UsageError
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.errors import TopicAbsent, error_of, translate
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.client.watch import ask
from finality.kafka.setup.refused_settings import describe_differences, report_dropped, warn, without_refused
from finality.kafka.setup.topic_plan import (
    CLUSTERS_OWN,
    IN_SYNC,
    Difference,
    TopicPlan,
    compare,
    missing_flush,
    older_age_limit,
)

_REFUSED = (KafkaError.INVALID_CONFIG, KafkaError.POLICY_VIOLATION, KafkaError.INVALID_REQUEST)
_BUSY_FACTOR = 4


class KafkaSite(NamedTuple):
    """A site's cluster connection and topic names, for setup.

    `brokers` is the cluster's broker count when all are up, or 0 to detect it. `creates` is false if the topics are
    created outside Finality.
    """

    settings: KafkaSettings
    names: Names
    brokers: int = 0
    creates: bool = True


def create_missing(admin: AdminClient, site: KafkaSite, plans: list[TopicPlan], timeout_s: float) -> list[str]:
    """Create the missing topics, and return their names. It retries while brokers are starting.

    If the topics are created outside Finality, it waits for them, and raises `DependencyError` for those that do not
    appear. Each planned topic with one replica, new or not, flushes every record afterwards.
    """
    names = [plan.name for plan in plans]
    if not site.creates:
        _await_leaders(admin, site, names, timeout_s, "create them as shown by `finality setup plan`")
        _turn_on_flush(admin, site, names, timeout_s)
        return []
    created: list[str] = []
    reduced: dict[str, TopicPlan] = {}
    deadline = monotonic() + timeout_s
    while True:
        there = describe_topics(admin, site, names, timeout_s)
        missing = [plan for plan in plans if plan.name not in there and plan.name not in created]
        try:
            _create_once(admin, site, missing, created, reduced, timeout_s)
            break
        except DependencyError:
            if monotonic() > deadline:
                raise
        sleep(0.2)
    _await_leaders(admin, site, names, timeout_s, "check that the brokers are running")
    for name in created:  # A busy broker is named as a partition's leader long before it serves that partition.
        once_ready(partial(end_offsets, site.settings, name), timeout_s)
    _turn_on_flush(admin, site, names, timeout_s)
    if created:
        with suppress(UsageError):  # This user may not read the settings.
            new = [plan for plan in plans if plan.name in created]
            once_ready(partial(_complete_settings, admin, site, new, timeout_s), timeout_s)
    if lacking := [plan for plan in plans if plan.name in created and plan.name in reduced]:
        actual: dict[str, dict[str, str]] = {}
        with suppress(UsageError):  # This user may not read the settings.
            actual = options_of(admin, site, [plan.name for plan in lacking], timeout_s)
        for plan in lacking:
            dropped = [name for name in plan.config if name not in reduced[plan.name].config]
            report_dropped(site.settings.servers, plan, dropped, actual.get(plan.name, {}))
    return created


def once_ready[T](query: Callable[[], T], timeout_s: float) -> T:
    """Run a query about a topic that was just created or seen, and wait out the brokers' passing errors.

    A broker has `timeout_s` to learn of the topic, and four times as long to start serving it. After that, this
    raises `DependencyError`, because the topic does exist.
    """
    started_s = monotonic()
    while True:
        try:
            return query()
        except (TopicAbsent, Retry) as error:
            if monotonic() - started_s > timeout_s * (_BUSY_FACTOR if isinstance(error, Retry) else 1):
                if isinstance(error, Retry):
                    raise
                raise DependencyError(f"a broker does not know a topic that exists, so try again: {error}") from None
            if isinstance(error, Retry):
                warn("Kafka is not serving all topics yet; waiting for it")
        sleep(0.2)


def _create_once(
    admin: AdminClient,
    site: KafkaSite,
    missing: Sequence[TopicPlan],
    created: list[str],
    reduced: dict[str, TopicPlan],
    timeout_s: float,
) -> None:
    """Request all missing topics once, and append the new ones to `created`. Raises the first error that remains.

    A rejected topic is requested again without the rejected settings, and that plan is added to `reduced`.
    """
    trouble = _request(admin, site, missing, created, timeout_s)
    if refused := [plan for plan in missing if plan.name in trouble and _is_refusal(trouble[plan.name])]:
        allowed = {plan.name: plan for plan in without_refused(refused, partial(_accepts, admin, site, timeout_s))}
        reduced |= allowed
        again = _request(admin, site, list(allowed.values()), created, timeout_s)
        trouble = {name: error for name, error in trouble.items() if name not in allowed} | again
    for name, error in trouble.items():
        raise translate(error, f"create topic {name} at {site.settings.servers}")


def _is_refusal(error: KafkaException) -> bool:
    return error_of(error).code() in _REFUSED


def _accepts(admin: AdminClient, site: KafkaSite, timeout_s: float, plans: Sequence[TopicPlan]) -> set[str]:
    """Return the topics that the cluster would create. Other errors than a rejection raise, so they drop no setting."""
    trouble = _request(admin, site, plans, [], timeout_s, validate_only=True)
    for name, error in trouble.items():
        if not _is_refusal(error):
            raise translate(error, f"create topic {name} at {site.settings.servers}")
    return {plan.name for plan in plans} - trouble.keys()


def _request(
    admin: AdminClient,
    site: KafkaSite,
    plans: Sequence[TopicPlan],
    created: list[str],
    timeout_s: float,
    *,
    validate_only: bool = False,
) -> dict[str, KafkaException]:
    if not plans:
        return {}
    request = [NewTopic(plan.name, plan.partitions, plan.replication, config=plan.config) for plan in plans]
    trouble: dict[str, KafkaException] = {}
    futures = admin.create_topics(
        request, operation_timeout=timeout_s, request_timeout=timeout_s, validate_only=validate_only
    )
    for name, future in futures.items():
        try:
            future.result(timeout_s + 1)
            created.append(name)
        except KafkaException as error:
            if error_of(error).code() != KafkaError.TOPIC_ALREADY_EXISTS:
                trouble[name] = error
        except TimeoutError:
            raise DependencyError(
                f"create topic {name} at {site.settings.servers}: no response; run 'finality setup apply' again"
            ) from None
    return trouble


def _complete_settings(admin: AdminClient, site: KafkaSite, plans: Sequence[TopicPlan], timeout_s: float) -> None:
    """Request the settings that depend on what the cluster reports about its new topics.

    These are `min.insync.replicas` if the cluster chose the replication factor, and the age limit that Kafka 4 has
    removed. A cluster that fixes an option rejects the change, and `setup apply` then reports the difference.
    """
    there = describe_topics(admin, site, [plan.name for plan in plans], timeout_s)
    for name, options in options_of(admin, site, list(there), timeout_s).items():
        plan = next(plan for plan in plans if plan.name == name)
        differences = older_age_limit(plan, options)
        if plan.replication == CLUSTERS_OWN:
            differences += [row for row in compare(plan, *there[name], options) if row.setting == IN_SYNC]
        for found in differences:
            _correct(admin, [found], timeout_s)


def unflushed(admin: AdminClient, site: KafkaSite, names: list[str], timeout_s: float) -> list[Difference]:
    """Return a difference for each of these topics that has one replica and does not flush every record."""
    there = describe_topics(admin, site, names, timeout_s)
    single = [name for name, (_, replicas) in there.items() if replicas == 1]
    options = options_of(admin, site, single, timeout_s)
    return [row for name in single for row in missing_flush(name, 1, options[name])]


def _turn_on_flush(admin: AdminClient, site: KafkaSite, names: list[str], timeout_s: float) -> None:
    """This follows the creation, because only an existing topic shows its replicas and its broker's flush interval."""
    try:
        found = once_ready(partial(unflushed, admin, site, names, timeout_s), timeout_s)
    except UsageError:  # This user may not read the settings.
        return
    if left := _correct(admin, found, timeout_s):
        warn(
            f"Kafka at {site.settings.servers} did not accept a change: {describe_differences(left)}; run 'finality "
            "setup apply' as a user who may alter topic settings, or set log.flush.interval.messages=1 in the broker"
        )


def _correct(admin: AdminClient, differences: list[Difference], timeout_s: float) -> list[Difference]:
    """Set one option in each of several topics to its wanted value, and return the changes that failed."""
    changes = {}
    for row in differences:
        entry = ConfigEntry(row.setting, row.wanted, incremental_operation=AlterConfigOpType.SET)
        changes[ConfigResource(ConfigResource.Type.TOPIC, row.topic, incremental_configs=[entry])] = row
    futures = admin.incremental_alter_configs(list(changes), request_timeout=timeout_s) if changes else {}
    return [changes[resource] for resource, future in futures.items() if future.exception(timeout_s + 1)]


def _await_leaders(admin: AdminClient, site: KafkaSite, names: list[str], timeout_s: float, advice: str) -> None:
    """Wait until every partition of the topics has a leader. `advice` is added to the timeout error."""
    deadline = monotonic() + timeout_s
    while True:
        missing = set(names) - set(describe_topics(admin, site, names, timeout_s, led=True))
        if not missing:
            return
        if monotonic() > deadline:
            raise DependencyError(
                f"topics {', '.join(sorted(missing))} at {site.settings.servers} have no leader after {timeout_s:g} s; "
                f"{advice}"
            )
        sleep(0.1)


def describe_topics(
    admin: AdminClient, site: KafkaSite, names: list[str], timeout_s: float, *, led: bool = False
) -> dict[str, tuple[int, int]]:
    """Return each existing topic's partition count and lowest replica count. `led` omits topics that lack a leader."""
    found = {}
    for name, future in admin.describe_topics(TopicCollection(names), request_timeout=timeout_s).items():
        try:
            partitions: list[Any] = ask(future, f"topic {name} at {site.settings.servers}", timeout_s + 1).partitions
        except TopicAbsent:
            continue
        if led and any(row.leader is None for row in partitions):
            continue
        found[name] = (len(partitions), min(len(row.replicas) for row in partitions))
    return found


def options_of(admin: AdminClient, site: KafkaSite, names: list[str], timeout_s: float) -> dict[str, dict[str, str]]:
    """Return all configuration options that the cluster reports for these topics."""
    resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in names]
    if not resources:
        return {}
    found = {}
    for resource, future in admin.describe_configs(resources, request_timeout=timeout_s).items():
        entries = ask(future, f"settings of topic {resource.name} at {site.settings.servers}", timeout_s + 1)
        found[resource.name] = {name: entry.value for name, entry in entries.items() if entry.value is not None}
    return found
