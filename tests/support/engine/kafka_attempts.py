"""Each service's Kafka user tries all that the others may do and it may not; what a broker let it do is the answer.

The list is made from the file of rights: every operation that it names, on every topic, group and transactional id.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)

from finality.core.names import Names
from finality.kafka.setup.permissions import Right, rights_of, services

__all__ = ["granted", "must_be_refused"]

REFUSED = {
    KafkaError.TOPIC_AUTHORIZATION_FAILED,
    KafkaError.GROUP_AUTHORIZATION_FAILED,
    KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    KafkaError.CLUSTER_AUTHORIZATION_FAILED,
}
BRINGS = {  # an operation that is allowed brings others
    "READ": {"DESCRIBE"},
    "WRITE": {"DESCRIBE"},
    "DELETE": {"DESCRIBE"},
    "ALTER_CONFIGS": {"DESCRIBE_CONFIGS"},
}
SECONDS = 120.0

Options = dict[str, Any]
Wanted = dict[tuple[str, str], set[str]]  # (resource, operation) → names
Attempt = Callable[[Options, list[str]], Iterable[str]]  # gives the names that were not refused


def must_be_refused(service: str, names: Names, topics: Collection[str]) -> Wanted:
    """All that the file of rights gives to anybody, less what it gives to this service."""
    listed = [right for other in services() for right in rights_of(other, names)]
    own = rights_of(service, names)
    found: Wanted = {}
    for resource in {right.resource for right in listed}:
        of_it = [right for right in listed if right.resource == resource]
        places = set(topics) if resource == "topic" else {right.name + "x" * right.is_prefix for right in of_it}
        for operation in {right.operation for right in of_it}:
            found[resource, operation] = {place for place in places if not _may(own, resource, operation, place)}
    return {key: places for key, places in found.items() if places}


def _may(own: Iterable[Right], resource: str, operation: str, place: str) -> bool:
    return any(
        right.resource == resource
        and (place.startswith(right.name) if right.is_prefix else place == right.name)
        and operation in {right.operation, *BRINGS.get(right.operation, ())}
        for right in own
    )


def granted(options: Options, wanted: Wanted) -> Iterator[str]:
    """What was not refused. Raises when the login itself fails, which would refuse everything."""
    AdminClient(options).list_topics(timeout=SECONDS)
    for (resource, operation), places in sorted(wanted.items()):
        for place in ATTEMPTS[resource, operation](options, sorted(places)):
            yield f"{operation} on {resource} {place}"


def _refused(error: BaseException | KafkaError | None) -> bool:
    said = error.args[0] if isinstance(error, KafkaException) else error
    return isinstance(said, KafkaError) and said.code() in REFUSED


def _asking(ask: Callable[[AdminClient, list[str]], dict[Any, Any]]) -> Attempt:
    """An attempt whose answers come one by one from the admin client, which must live as long."""

    def attempt(options: Options, places: list[str]) -> Iterator[str]:
        admin = AdminClient(options)
        for place, future in ask(admin, places).items():
            if not _refused(future.exception(SECONDS)):
                yield str(getattr(place, "name", getattr(place, "topic", place)))

    return attempt


def _write(options: Options, places: list[str]) -> Iterable[str]:
    open_ones = set(places)
    producer = Producer({**options, "message.timeout.ms": int(SECONDS * 1000)})
    for place in places:
        told: Callable[..., None] = lambda error, _, place=place: _refused(error) and open_ones.discard(place)  # noqa: E731
        try:
            producer.produce(place, b"", partition=0, on_delivery=told)
        except KafkaException as error:
            told(error, None)
    producer.flush(SECONDS)
    return open_ones


def _read(options: Options, places: list[str]) -> Iterable[str]:
    """A reader asks first where a topic is, and is refused there or when it fetches."""
    consumer = Consumer({**options, "group.id": "finality.attempt"})
    found = {place: consumer.list_topics(place, SECONDS).topics[place].error for place in places}
    open_ones, until = {place for place, error in found.items() if not _refused(error)}, time.monotonic() + SECONDS
    consumer.assign([TopicPartition(place, 0, 0) for place in open_ones])
    while open_ones and time.monotonic() < until:
        message = consumer.poll(1)
        if message is not None and _refused(message.error()):
            open_ones.discard(message.topic())
    consumer.close()
    return open_ones


def _commit(options: Options, places: list[str]) -> Iterator[str]:
    """The refusal stands beside the partition, or in place of the whole answer."""
    admin = AdminClient(options)
    for group in places:
        wish = ConsumerGroupTopicPartitions(group, [TopicPartition("finality.control", 0, 0)])
        (future,) = admin.alter_consumer_group_offsets([wish]).values()
        if not _refused(future.exception(SECONDS) or future.result().topic_partitions[0].error):
            yield group


def _begin(options: Options, places: list[str]) -> Iterator[str]:
    for place in places:
        try:
            Producer({**options, "transactional.id": place}).init_transactions(SECONDS)
            yield place
        except KafkaException as error:
            if not _refused(error):
                yield f"{place} ({error})"


def _resources(places: list[str], *wishes: ConfigEntry) -> list[ConfigResource]:
    return [ConfigResource(ResourceType.TOPIC, place, incremental_configs=list(wishes)) for place in places]


_WISH = ConfigEntry("retention.ms", "-1", incremental_operation=AlterConfigOpType.SET)
ATTEMPTS: dict[tuple[str, str], Attempt] = {
    ("topic", "READ"): _read,
    ("topic", "WRITE"): _write,
    ("topic", "DELETE"): _asking(lambda admin, rows: admin.delete_records([TopicPartition(row, 0, 0) for row in rows])),
    ("topic", "DESCRIBE"): _asking(lambda admin, rows: admin.describe_topics(TopicCollection(rows))),
    ("topic", "DESCRIBE_CONFIGS"): _asking(lambda admin, rows: admin.describe_configs(_resources(rows))),
    ("topic", "ALTER_CONFIGS"): _asking(
        lambda admin, rows: admin.incremental_alter_configs(_resources(rows, _WISH), validate_only=True)
    ),
    ("topic", "CREATE"): _asking(
        lambda admin, rows: admin.create_topics([NewTopic(f"{row}.new", 1, 1) for row in rows], validate_only=True)
    ),
    ("group", "READ"): _commit,
    ("group", "DESCRIBE"): _asking(lambda admin, rows: admin.describe_consumer_groups(rows)),
    ("transactional_id", "WRITE"): _begin,
}
