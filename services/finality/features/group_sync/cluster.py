"""The connections with which the groups are synchronized, for one site's Kafka."""

from __future__ import annotations

from collections.abc import Collection

from finality.consumer.output_partition import OutputPartition, open_partition
from finality.core.errors import AccessDenied, DependencyError
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.msk_login import how_to_grant
from finality.kafka.group_offsets import GroupOffsets
from finality.kafka.output_clients import OutputLookup


class Cluster:
    """One site's output topics, and the offsets of `groups` there."""

    def __init__(self, site: str, settings: KafkaSettings, names: Names, groups: Collection[str]) -> None:
        self.site = site
        self.groups = {group: GroupOffsets(settings, group) for group in groups}
        self.lookup = OutputLookup(settings, names.group("group-sync"))
        self._names = names
        self._advice = how_to_grant(settings.options)

    def generations(self, kinds: Collection[str]) -> dict[str, list[str]]:
        """Return the topics of each kind, the newest generation first.

        If a kind has none, this raises `AccessDenied`, or `DependencyError` for a site that has lost its topics.
        """
        topics = self.lookup.topics()
        found = {kind: self._names.generations(kind, topics) for kind in kinds}
        if hidden := [kind for kind in kinds if not found[kind]]:
            topic = self._names._replace(generation=1).topic(hidden[0])
            if self.lookup.is_forbidden(topic):
                raise AccessDenied(f"this user lacks READ on {topic} at {self.site}; {self._advice}")
            raise DependencyError(f"{self.site} has no {hidden[0]} topic")
        return found

    def open(self, topic: str, partitions: Collection[int]) -> dict[int, OutputPartition]:
        """Open partitions of a topic for searching."""
        offsets = self.lookup.offsets(topic, partitions)
        return {one: open_partition(self.lookup, self.site, topic, one, offsets[one]) for one in partitions}

    def discard(self) -> None:
        """Close the connections, without waiting for them."""
        self.lookup.discard()
        for offsets in self.groups.values():
            offsets.discard()
