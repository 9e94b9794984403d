"""Defines the Kafka permissions that each service needs, and checks whether the current user has them.

The list is in `deploy/rights/kafka.toml`, and a copy is packaged. A service that is denied access midway leaves a topic
half filled or waits for ever, so services check at startup and report what is missing. Brokers without ACLs report that
everything is allowed. Some report nothing, and are assumed to allow an operation until they reject it.
"""

from __future__ import annotations

import tomllib
from collections.abc import Collection, Iterator, Mapping
from importlib.resources import files
from typing import Any, NamedTuple

from confluent_kafka import TopicCollection

from finality.core.errors import UsageError
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.watch import ask

_TIMEOUT_S = 15.0
_WITHOUT_GENERATION = ("control", "alerts", "notes", "progress", "placement", "processes")


class Right(NamedTuple):
    """Permission for one operation on one resource or name prefix, in Kafka's terms, such as `topic` and READ."""

    resource: str
    name: str
    is_prefix: bool
    operation: str

    def __str__(self) -> str:
        return f"{self.operation} on {self.resource.replace('_', ' ')} {self.name}{'*' if self.is_prefix else ''}"


def _table() -> dict[str, dict[str, dict[str, list[str]]]]:
    return tomllib.loads(files("finality").joinpath("data", "kafka-rights.toml").read_text("utf-8"))


def services() -> list[str]:
    """Return the names of the services whose permissions are defined."""
    return list(_table())


def rights_of(service: str, names: Names) -> list[Right]:
    """Return all permissions that a service needs in this namespace."""
    return [
        Right(resource, _name_of(resource, name.removesuffix("*"), names), name.endswith("*"), operation)
        for resource, operations in _table()[service].items()
        for operation, listed in operations.items()
        for name in listed
    ]


def _name_of(resource: str, name: str, names: Names) -> str:
    if resource == "transactional_id":
        return f"{names.namespace}.g{names.generation}.{name}"
    if resource == "topic" and name and not name.endswith(".") and name not in _WITHOUT_GENERATION:
        return names.topic(name)
    return f"{names.namespace}.{name}"


def require_rights(settings: KafkaSettings, wanted: Mapping[str, Collection[str]]) -> None:
    """Raise `UsageError` unless this user has the `wanted` operations (READ, DELETE, …) on each topic."""
    listed = [Right("topic", topic, False, right) for topic, rights in wanted.items() for right in rights]
    refuse_missing(settings, missing_rights(settings, listed))


def refuse_missing(settings: KafkaSettings, missing: list[Right]) -> None:
    """Raise `UsageError` with a list of the missing permissions, if there are any."""
    if missing:
        lacks = ", ".join(map(str, missing[:4])) + (f" and {len(missing) - 4} more" if len(missing) > 4 else "")
        raise UsageError(
            f"this user is missing permissions at {settings.servers}: {lacks}; see docs/operate/INSTALL.md"
        )


def missing_rights(settings: KafkaSettings, wanted: Collection[Right]) -> list[Right]:
    """Return the topic permissions that the brokers do not grant to this user.

    A prefix is checked against the visible topics that match it. If there are none, one name is probed, because a
    forbidden topic gives an authorization error instead of appearing to be absent.
    """
    by_topic: dict[str, list[Right]] = {}
    admin = open_admin(settings, "rights")
    seen: Mapping[str, Any] = {}
    if any(right.is_prefix for right in wanted):
        seen = admin.list_topics(timeout=_TIMEOUT_S).topics
    for right in wanted:
        if right.resource == "topic":
            begun = [name for name in seen if name.startswith(right.name)] or [f"{right.name}canonical"]
            for topic in begun if right.is_prefix else [right.name]:
                by_topic.setdefault(topic, []).append(right._replace(name=topic, is_prefix=False))
    return list(_refused(admin, by_topic)) if by_topic else []


def _refused(admin: Any, by_topic: Mapping[str, list[Right]]) -> Iterator[Right]:
    answers = admin.describe_topics(
        TopicCollection(list(by_topic)), include_authorized_operations=True, request_timeout=_TIMEOUT_S
    )
    for topic, future in answers.items():
        try:
            operations = ask(future, f"topic {topic}", _TIMEOUT_S + 1).authorized_operations
        except TopicAbsent:
            continue  # A caller that needs the topic reports that.
        except UsageError:
            yield from by_topic[topic]
            continue
        held = {operation.name for operation in operations or ()}
        if held:
            yield from (right for right in by_topic[topic] if right.operation not in held)
