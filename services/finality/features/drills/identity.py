"""Describes where a drill ran and who ran it, without any secret."""

from __future__ import annotations

import re
from typing import Any

from finality.core.errors import FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.shared_admin import shared_admin
from finality.kafka.client.watch import ask
from finality.settings import Context
from finality.site.audit.actor import actor

_TIMEOUT_S = 10.0
_OPTIONS = re.compile(r"\?\w+=.*", re.DOTALL)


def identity_of(context: Context) -> dict[str, Any]:
    """Return the members `actor`, `clusters` and `witness` of a report's `ground`."""
    clusters = []
    for name, site in context.sites.items():
        kafka = KafkaSettings.of(site.kafka)
        redis = [address_of(url) for url in site.redis.all]
        clusters.append({"site": name, "kafka": kafka.servers, "cluster_id": _cluster_id(kafka), "redis": redis})
    witness = [address_of(url) for url in context.failover.witness.all]
    return {"actor": actor(), "clusters": clusters, "witness": witness}


def address_of(url: str) -> str:
    """Return a Redis URL without its credentials and its options, which may contain a password too."""
    scheme, _, rest = url.partition("://")
    rest = _OPTIONS.sub("", rest).rpartition("@")[2]
    return f"{scheme}://{rest}"


def _cluster_id(kafka: KafkaSettings) -> str | None:
    """Return the ID that the brokers report, or None if they do not answer."""
    try:
        admin = shared_admin(kafka)
        cluster = ask(admin.describe_cluster(request_timeout=_TIMEOUT_S), kafka.servers, _TIMEOUT_S + 1)
    except FinalityError:
        return None
    return str(cluster.cluster_id) if cluster.cluster_id else None
