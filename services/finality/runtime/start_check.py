"""Checks Kafka before a service starts.

A missing permission or a topic whose record size limit is too small is then reported at once, instead of causing a
failure later.
"""

from __future__ import annotations

from finality.kafka.setup.create_topics import KafkaSite, require_sizes
from finality.kafka.setup.permissions import missing_rights, refuse_missing, rights_of
from finality.runtime.service_log import SERVICE_LOG
from finality.site.check_servers import told_limits
from finality.site.open_site import OpenSite

_TELLS = ("ingest", "reconciler")  # These services log server limits. At least one of them starts at every active site.
_WRITES = {  # The kinds of topics that each service writes to.
    "ingest": ("input",),
    "reconciler": ("input", "log", "state"),
    "standby": ("state",),
    "projector": ("outcomes", "deltas", "commands", "dead-letters"),
}

_FOR_TAKEOVERS = {"standby": (("input", "WRITE"), ("log", "WRITE")), "ingest": (("log", "READ"),)}


def require_start(site: OpenSite, service: str) -> None:
    """Raise `UsageError` if this login lacks topic permissions, or a topic's record size limit is too small.

    `service` is a name from the list of required permissions. A permission that is needed only after a failover causes
    a warning instead.
    """
    missing = missing_rights(site.kafka, rights_of(service, site.names))
    later = {(site.names.topic(kind), operation) for kind, operation in _FOR_TAKEOVERS.get(service, ())}
    to_lead = [right for right in missing if (right.name, right.operation) in later]
    refuse_missing(site.kafka, [right for right in missing if right not in to_lead])
    if to_lead:
        text = (
            f"{site.name} would be unable to take over: this user is missing the permissions "
            f"{', '.join(map(str, to_lead))}"
        )
        SERVICE_LOG.event("cannot_lead", text, "warning")
    if service in _TELLS:
        for row in told_limits(site.context, site.name):
            text = f"{row.topic} at {site.name}: {row.setting} is {row.found}, should be {row.wanted}"
            SERVICE_LOG.event("server_limit", text, "warning", setting=row.setting)
    if service in _WRITES:
        require_sizes(KafkaSite(site.kafka, site.names), _WRITES[service])


def require_copier_start(source: OpenSite, target: OpenSite) -> None:
    """Run the start checks for a copier, at both its source site and its target site."""
    require_start(source, "copier-from")
    require_start(target, "copier")
