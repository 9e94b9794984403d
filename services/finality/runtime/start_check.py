"""What a service asks Kafka before it begins, so that a missing right or a topic that takes too little is named at once
and not met later, half way."""

from __future__ import annotations

from finality.kafka.setup.create_topics import KafkaSite, require_sizes
from finality.kafka.setup.rights import missing_rights, refuse_missing, required_rights
from finality.runtime.service_log import SERVICE_LOG
from finality.site.check_servers import told_limits
from finality.site.open_site import OpenSite

__all__ = ["require_copier_start", "require_start"]

_TELLS = ("ingest", "reconciler")  # one of them starts at each site that leads
_WRITES = {  # kinds of topics
    "ingest": ("input",),
    "reconciler": ("input", "log", "state"),
    "standby": ("state",),
    "projector": ("outcomes", "deltas", "commands", "dead-letters"),
}

_FOR_TAKEOVERS = {"standby": (("input", "WRITE"), ("log", "WRITE")), "ingest": (("log", "READ"),)}


def require_start(site: OpenSite, service: str) -> None:
    """Raise `UsageError` for rights on topics that this login lacks, and for topics that take smaller records than the
    service may write. service: as in the list of rights. What is needed after a takeover only is warned of."""
    missing = missing_rights(site.kafka, required_rights(service, site.names))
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
    """The same for a copier, which asks at both sites."""
    require_start(source, "copier-from")
    require_start(target, "copier")
