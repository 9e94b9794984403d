"""Topics and genesis of all sites of a configuration."""

from __future__ import annotations

import time
from collections.abc import Mapping

from finality.core.log.genesis import LogTimeMode, Parameters
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.greet import greet
from finality.kafka.setup import create_topics as admin
from finality.kafka.setup.acls import Grant, add_missing, grants_of, missing_grants
from finality.kafka.setup.generations import names_there
from finality.kafka.setup.topic_plan import TopicPlan, new_genesis, topics
from finality.settings import Context
from finality.sources.registry import SOURCES

__all__ = [
    "apply_setup",
    "grant_rights",
    "lacking_rights",
    "planned_rights",
    "planned_topics",
    "sites_of",
    "source_names",
]


def sites_of(context: Context) -> dict[str, admin.KafkaSite]:
    """The sites of a configuration as set-up sees them, with their newest topics. Raises what keeps us out of one."""
    names = Names.of(context.namespace)
    clusters = {name: KafkaSettings.of(site.kafka) for name, site in context.sites.items()}
    for settings in clusters.values():
        greet(settings)
    return {name: admin.KafkaSite(settings, names_there(settings, names)) for name, settings in clusters.items()}


def apply_setup(
    context: Context, partitions: int, log_time: str, active: str, memory_days: int = 30, *, creates: bool = True
) -> admin.Applied:
    """Create what is missing at every site; safe to repeat. creates: make topics, or else wait for who does."""
    mode: LogTimeMode = "events" if log_time == "events" else "ticks"
    parameters = Parameters(log_time=mode, memory=str(memory_days * 86_400 * 10**9))
    voters = {name: site.voters for name, site in context.sites.items()}
    keys = {name: site.keys for name, site in context.sites.items()}
    start_ns = time.time_ns() if mode == "ticks" else 0
    return admin.apply(
        {name: site._replace(creates=creates) for name, site in sites_of(context).items()},
        lambda: new_genesis(
            voters, active, partitions=partitions, log_time=mode, start_ns=start_ns, parameters=parameters, keys=keys
        ),
        source_names(context),
    )


def planned_topics(context: Context, partitions: int, generation: int = 1) -> list[TopicPlan]:
    """What `apply_setup` creates at each site with three brokers; asks nobody."""
    return topics(Names.of(context.namespace, generation), partitions, 3, source_names(context))


def planned_rights(context: Context, principals: Mapping[str, str], generation: int = 1) -> list[Grant]:
    """What `grant_rights` grants; asks nobody. principals: by service, where they are not `User:NAMESPACE-SERVICE`."""
    return grants_of(Names.of(context.namespace, generation), principals)


def grant_rights(context: Context, principals: Mapping[str, str]) -> dict[str, list[Grant]]:
    """Give every service its rights at every site; what was missing, by site."""
    planned_rights(context, principals)  # refuses wrong names before anybody is asked
    return {
        name: add_missing(site.settings, grants_of(site.names, principals)) for name, site in sites_of(context).items()
    }


def lacking_rights(context: Context, principals: Mapping[str, str]) -> dict[str, list[Grant]]:
    """Rights of services that the clusters' rules do not hold, by site."""
    planned_rights(context, principals)
    return {
        name: missing_grants(site.settings, grants_of(site.names, principals))
        for name, site in sites_of(context).items()
    }


def source_names(context: Context) -> list[str]:
    """The sources that need a topic: the built-in ones, and the extra topics of the configuration."""
    return [*(source.name for source in SOURCES), *(topic for row in context.sources.values() for topic in row.topics)]
