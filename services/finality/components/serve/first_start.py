"""Creates missing topics when `finality serve` starts, and checks its Kafka permissions.

A new installation, or one whose setup was interrupted, gets all its topics. Once any site has certified an entry, only
source topics and optional topics are created: any other missing topic means lost data, and an empty
replacement would hide that.
"""

from __future__ import annotations

import time
from collections.abc import Iterable

from finality.api.access.anonymous_series import anonymous_series
from finality.api.access.auth_required_marker import is_locked, lock
from finality.api.access.tokens import TOKENS
from finality.core.errors import Retry, UsageError
from finality.core.names import Names
from finality.core.plurals import counted
from finality.kafka.client.connection import KafkaSettings, open_admin
from finality.kafka.client.connection_check import greet
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import describe, end_offsets
from finality.kafka.notes_topic import SharedNotes
from finality.kafka.setup import create_topics as admin
from finality.kafka.setup.cluster_topics import create_missing
from finality.kafka.setup.permissions import missing_rights, refuse_missing, rights_of
from finality.kafka.setup.replication_factor import copies_of
from finality.kafka.setup.topic_plan import topics
from finality.kafka.setup.whole_namespace import topic_names
from finality.runtime.service_log import SERVICE_LOG
from finality.settings import Context
from finality.site.open_site import OpenSite, open_site
from finality.site.setup import apply_setup, sites_of, source_names

_TIMEOUT_S = 30.0


def prepare_site(context: Context, name: str, partitions: int, log_time: str) -> OpenSite:
    """Create the site's missing topics, and open it. `partitions` and `log_time` apply to a new installation only.

    Raises `DependencyError` while a needed site is unreachable, and `UsageError` if an installation has lost topics.
    """
    settings = KafkaSettings.of(context.site(name).kafka)
    names = Names.of(context.namespace)
    greet(settings)
    there = set(topic_names(settings, f"{names.namespace}."))
    site = open_site(context, name) if _has_records(settings, names.control, there) else None
    if site is not None:  # A failback may have created the site's generation since the first listing.
        there = set(topic_names(settings, f"{names.namespace}."))
    missing = [names.control] if site is None else _missing(site, there)
    if site is None or missing or _lacks_genesis(site):
        try:
            _set_up(context, name, missing, partitions, log_time)
            return open_site(context, name)
        except TopicAbsent as error:  # It takes a moment until every broker knows a new topic.
            raise Retry(str(error)) from None
    _create_sources(site, there)
    _warn_of_added_partitions(site)
    return site


def end_anonymous_access(site: OpenSite) -> None:
    """Make the API require a token from now on, and say who needs one."""
    shared = SharedNotes({site.name: site.kafka}, Names.of(site.context.namespace))
    if not is_locked(shared.notes):
        lock(shared.notes, time.time_ns())
        shared.write()
        if series := anonymous_series(shared.notes, time.time_ns()):
            names = ", ".join(f"{one.name} (tenant {one.tenant})" for one in series)
            text = f"anonymous access has ended, so give these series a token with the role producer: {names}"
            SERVICE_LOG.event("anonymous_series", text, "warning")
    if not TOKENS.changes(shared.notes):
        text = (
            "the API refuses every caller, including jobs, until it has a token; create one for the jobs with the role "
            "producer, and yours with: finality api token add --name NAME --role admin --tenant '*'"
        )
        SERVICE_LOG.event("no_token", text, "warning")


def require_permissions(site: OpenSite, sections: Iterable[str]) -> None:
    """Raise `UsageError` if the Kafka user lacks a permission from these sections of `kafka-rights.toml`."""
    wanted = dict.fromkeys(right for section in sections for right in rights_of(section, site.names))
    refuse_missing(site.kafka, list(dict.fromkeys(missing_rights(site.kafka, wanted))))


def _has_records(settings: KafkaSettings, topic: str, there: set[str]) -> bool:
    return topic in there and any(end_offsets(settings, topic).values())


def _missing(site: OpenSite, there: set[str]) -> list[str]:
    planned = [plan.name for plan in topics(site.names, site.genesis.partitions, 1)]
    return [name for name in planned if name not in there]


def _lacks_genesis(site: OpenSite) -> bool:
    """Whether setup was interrupted before its last step, which writes the genesis record to the first site's input
    topic.
    """
    is_first = site.home == (site.genesis.site, site.genesis.generation)
    partitions = range(site.genesis.partitions)
    return is_first and not all(end_offsets(site.kafka, site.names.topic("input"), partitions).values())


def _warn_of_added_partitions(site: OpenSite) -> None:
    topic = site.names.topic("input")
    count = describe(site.kafka, topic)[1]
    if count > site.genesis.partitions:
        text = (
            f"topic {topic} has {count} partitions, but this installation uses only the first "
            f"{site.genesis.partitions}; leave the others empty, and start a second installation if you need more"
        )
        SERVICE_LOG.event("partitions_unused", text, "warning", topic=topic)


def _set_up(context: Context, name: str, missing: list[str], partitions: int, log_time: str) -> None:
    sites = sites_of(context)
    record: admin.GenesisRecord | None = None
    for other, site in sites.items():
        there = set(topic_names(site.settings, f"{site.names.namespace}."))
        if any(_has_records(site.settings, site.names.topic(kind), there) for kind in ("log", "state")):
            what = f"topic {missing[0]} is missing or empty" if missing else "the input topic is empty"
            raise UsageError(
                f"site {name}: {what}, although site {other} already holds results; restore the topic, or run "
                "'finality setup apply' to add a new site or to create an empty topic"
            )
        if record is None and _has_records(site.settings, site.names.control, there):
            record = admin.read_genesis(site.settings, site.names)
    if record is None:
        first = "primary" if "primary" in context.sites else next(iter(context.sites))
        done = apply_setup(context, partitions, log_time, first)
    else:
        genesis = record.genesis
        done = admin.apply(sites, lambda: genesis, source_names(context))
    count = sum(map(len, done.created.values()))
    size = counted(done.record.genesis.partitions, "partition")
    text = f"created {counted(count, 'topic')} for a new installation with {size}"
    SERVICE_LOG.event("topics_created", text, count=count)


def _create_sources(site: OpenSite, there: set[str]) -> None:
    """Create the topics of added sources. Without permission, everything else still runs."""
    sources = source_names(site.context)
    wanted = set(map(site.names.raw, sources)) - there
    if not wanted:
        return
    client = open_admin(site.kafka, "setup")
    try:
        plans = topics(site.names, site.genesis.partitions, copies_of(client, site.kafka, _TIMEOUT_S), sources)
        place = admin.KafkaSite(site.kafka, site.names)
        created = create_missing(client, place, [plan for plan in plans if plan.name in wanted], _TIMEOUT_S)
    except UsageError as error:
        SERVICE_LOG.event("topics_missing", f"topics are missing: {error}", "warning")
        return
    SERVICE_LOG.event("topics_created", f"created the topics {', '.join(created)}", count=len(created))
