"""Generations of a site's topics: which one counts, and how the next one is made.

A takeover that left records behind ends a generation: its topics stay as they are, and the site goes on in new ones.
No setting says which are in use. The cluster is asked for its topics, and the greatest generation whose `input` has all
partitions is the site's. `input` is made after everything else, so whoever is stopped half way has changed nothing, and
whoever comes next goes on.
"""

from __future__ import annotations

from confluent_kafka import KafkaException

from finality.core.errors import UsageError
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.errors import translate
from finality.kafka.client.idle_consumers import quick_metadata
from finality.kafka.setup.cluster_topics import KafkaSite, create_missing
from finality.kafka.setup.copies import copies_of
from finality.kafka.setup.create_topics import read_genesis, require_plan
from finality.kafka.setup.topic_plan import generation_steps

__all__ = ["create_generation", "names_there", "newest_names"]

_TIMEOUT_S = 30.0
_QUICK_S = 2.0


def newest_names(settings: KafkaSettings, names: Names, partitions: int, timeout_s: float = _TIMEOUT_S) -> Names:
    """The names that a site's topics have now. partitions: how many the genesis fixes. One question to the cluster."""
    try:
        found = quick_metadata(settings, None, min(timeout_s, _QUICK_S))
        there = (found or open_admin(settings, "generations").list_topics(timeout=timeout_s)).topics
    except KafkaException as error:
        raise translate(error, f"the topics at {settings.servers}") from None
    return names.newest({name: len(topic.partitions) for name, topic in there.items()}, partitions)


def names_there(settings: KafkaSettings, names: Names) -> Names:
    """The same for a site that is perhaps not set up yet: then it begins with the first generation."""
    if newest_names(settings, names, 1).generation == 1:
        return names
    try:
        return newest_names(settings, names, read_genesis(settings, names).genesis.partitions)
    except UsageError:
        return names  # no genesis, or not for this login: whoever needs it says so


def create_generation(site: KafkaSite, partitions: int, timeout_s: float = _TIMEOUT_S) -> list[str]:
    """Create the topics of the generation that `site.names` has, `input` last; the names of what this call created.

    Safe to repeat, and to be stopped anywhere. Raises `IntegrityFault` (SETTINGS_DIFFER) where a topic of that name is
    there already and is not as planned: then `input` is not made.
    """
    admin = open_admin(site.settings, "setup")
    copies = site.brokers or copies_of(admin, site.settings, timeout_s)
    created: list[str] = []
    for plans, kinds in zip(
        generation_steps(site.names, partitions, copies), (("log", "state"), ("input",)), strict=True
    ):
        created += create_missing(admin, site, plans, timeout_s)
        require_plan(site, kinds, partitions, timeout_s)
    return created
