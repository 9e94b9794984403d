"""Derives the names of all Kafka topics, consumer groups, transactional IDs and Redis keys from the namespace.

A drill runs in its own namespace, so its resources cannot collide with the real ones.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from finality.core.errors import UsageError

PLAIN_TOPICS = ("deltas", "commands", "dead-letters", "outcomes")
_NAMESPACE = re.compile(r"[a-z0-9][a-z0-9.-]{0,62}")


def is_namespace(text: str) -> bool:
    """Whether the text is valid as a prefix of Kafka and Redis names."""
    return _NAMESPACE.fullmatch(text) is not None


class Names(NamedTuple):
    """Names of one topic generation of one namespace. Generation 1 carries no suffix."""

    namespace: str = "finality"
    generation: int = 1

    @classmethod
    def of(cls, namespace: str, generation: int = 1) -> Names:
        """Validate the namespace and return its names. Raises `UsageError` if Kafka or Redis would reject it."""
        if not is_namespace(namespace):
            raise UsageError(
                f"namespace {namespace!r}: use up to 63 of a-z, 0-9, '.', '-', beginning with a letter or digit"
            )
        return cls(namespace, generation)

    def newest(self, there: Mapping[str, int], partitions: int) -> Names:
        """Return the names of the highest generation whose `input` topic has all its partitions.

        `there` maps each topic in the cluster to its partition count. The `input` topic is created last, so a partly
        created generation and its records are ignored.
        """
        pattern = re.compile(re.escape(f"{self.namespace}.input.g") + r"([1-9][0-9]{0,8})")
        matches = [
            match for topic, count in there.items() if count >= partitions and (match := pattern.fullmatch(topic))
        ]
        return self._replace(generation=max((int(match[1]) for match in matches), default=1))

    def generations(self, kind: str, topics: Iterable[str]) -> list[str]:
        """Return those of `topics` that are a generation of one kind of topic, the newest first."""
        pattern = re.compile(re.escape(f"{self.namespace}.{kind}") + r"(?:\.g([1-9][0-9]{0,8}))?")
        numbered = {int(match[1] or 1): topic for topic in topics if (match := pattern.fullmatch(topic))}
        return [numbered[generation] for generation in sorted(numbered, reverse=True)]

    def topic(self, kind: str) -> str:
        """Return this generation's topic of one kind: input, log, state, deltas, commands, dead-letters or outcomes."""
        suffix = f".g{self.generation}" if self.generation > 1 else ""
        return f"{self.namespace}.{kind}{suffix}"

    @property
    def control(self) -> str:
        """The control topic; it has no generations."""
        return f"{self.namespace}.control"

    @property
    def alerts(self) -> str:
        """The topic of system alerts. It has no generations."""
        return f"{self.namespace}.alerts"

    @property
    def notes(self) -> str:
        """The topic of tokens, silences and alert state. It has no generations."""
        return f"{self.namespace}.notes"

    @property
    def progress(self) -> str:
        """The topic in which projectors record how far they have published. It has no generations."""
        return f"{self.namespace}.progress"

    @property
    def placement(self) -> str:
        """The topic of the placer: its claims in partition 0, and its decisions in partition 1."""
        return f"{self.namespace}.placement"

    @property
    def processes(self) -> str:
        """The topic in which running processes report their settings. It has no generations."""
        return f"{self.namespace}.processes"

    @property
    def snapshots(self) -> str:
        """The topic of this generation that keeps older states, from which `finality verify` recomputes."""
        return self.topic("snapshots")

    def raw(self, source: str) -> str:
        """Topic that producers of `source` write to."""
        return f"{self.namespace}.raw.{source}"

    def group(self, service: str) -> str:
        """Consumer group of a service that uses one (ingest)."""
        return f"{self.namespace}.{service}"

    def topics_group(self, epoch: int) -> str:
        """Consumer group for existing topics. Each forced failover starts a new one, named after its epoch."""
        return f"{self.namespace}.ingest.topics-{epoch}"

    def transactional_id(self, link: str, topic: str, partition: int) -> str:
        """Return the transactional ID that all processes share for this generation, link, target topic and
        partition.
        """
        return f"{self.namespace}.g{self.generation}.{link}.{topic}.{partition}"

    def redis(self, site: str, partition: int, what: str) -> str:
        """Redis key of one partition; the braces keep a partition's keys in one cluster slot."""
        return f"{{{self.namespace}:{site}:g{self.generation}:{partition}}}:{what}"

    def grant(self, party: str) -> str:
        """Redis key of a party's grant for the automatic failover. It is the same in every generation."""
        return f"{{{self.namespace}:{party}}}:grant"
