"""Determines the replication factor that a cluster can support.

Metadata lists only the running brokers, and a briefly unavailable one must not reduce the replication of every topic.
Brokers that hold a replica of any topic therefore count too, as does the cluster's default replication factor.
"""

from __future__ import annotations

from confluent_kafka.admin import AdminClient, ConfigResource  # type: ignore[attr-defined]

from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.watch import ask, cluster_metadata
from finality.kafka.setup.topic_plan import CLUSTERS_OWN

_ENOUGH = 3


def copies_of(admin: AdminClient, settings: KafkaSettings, timeout_s: float) -> int:
    """Return the number of known brokers, or the cluster's default replication factor if that is higher.

    Returns -1 if fewer than three brokers are known and the default is unreadable. Raises `DependencyError` if no
    broker responds.
    """
    cluster = cluster_metadata(admin, f"set-up at {settings.servers}", timeout_s)
    partitions = [row for topic in cluster.topics.values() for row in topic.partitions.values()]
    known = {*cluster.brokers, *(broker for row in partitions for broker in row.replicas)}
    if len(known) >= _ENOUGH:
        return len(known)
    resource = ConfigResource(ConfigResource.Type.BROKER, str(min(cluster.brokers, default=0)))
    try:
        future = admin.describe_configs([resource], request_timeout=timeout_s)[resource]
        default = ask(future, f"settings of a broker at {settings.servers}", timeout_s + 1)[
            "default.replication.factor"
        ]
        return max(len(known), int(default.value))
    except FinalityError, KeyError, TypeError, ValueError:  # Managed clusters hide these settings.
        return CLUSTERS_OWN
