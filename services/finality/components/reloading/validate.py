"""Validates settings beyond the loader's checks: offline, and against the servers whose credentials changed."""

from __future__ import annotations

import ssl
import time
from collections.abc import Collection, Iterable
from dataclasses import replace as replace_fields
from pathlib import Path

from msgspec.structs import replace

from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.core.names import Names
from finality.kafka.client.connection import KafkaSettings, open_producer
from finality.kafka.client.connection_check import greet
from finality.kafka.setup.permissions import missing_rights, refuse_missing, rights_of
from finality.outbound.proxy_and_tls import Route
from finality.plugins.registry import require_free_names
from finality.redis.redis_service import RedisService
from finality.settings import Context
from finality.settings.flattened import Key
from finality.settings.policy_rules import evaluate_rules, rules_file_of
from finality.site.open_site import redis_options
from finality.sources.base import Keys, SourceSettings
from finality.sources.event_rules import EventRules, RuleSettings
from finality.sources.registry import SOURCES, source_by_name

_REDIS_S = 3.0


def check_values(context: Context) -> None:
    """Raise `UsageError` for a value that only a component would notice. This reads no other file."""
    for place, table in clusters_of(context).items():
        try:
            KafkaSettings.of(table)
        except UsageError as error:
            raise UsageError(f"{context.path}: {place}: {error}") from None
    require_free_names(context.plugins)
    plugins = [name for name, row in context.plugins.items() if row.kind == "source"]
    owners = {name: name for name in (*(kind.name for kind in SOURCES), *plugins)}
    rules = RuleSettings(context.redact, context.sources)
    EventRules("", rules)
    for name, row in context.sources.items():
        settings = SourceSettings(row.tenant, row.instance, row.zone)
        if name in plugins:
            Keys(settings, name, ("run",))
        else:
            source_by_name(name, settings, with_plugins=False)
        EventRules(name, rules)
        for topic in row.topics:
            if topic in owners:
                raise UsageError(f"sources.{name}.topics: {topic!r} already belongs to source {owners[topic]}")
            owners[topic] = name


def check_files(context: Context, components: Iterable[str]) -> None:
    """Raise `UsageError` if these components cannot use a file, a program or a package that the settings name."""
    for place, table in clusters_of(context).items():
        try:  # Without an address, the client loads its certificates and connects to nothing.
            options = {**KafkaSettings.of(table).options, "bootstrap.servers": ""}
            if options.get("sasl.mechanism", options.get("sasl.mechanisms")) not in (None, "PLAIN"):
                options = {name: value for name, value in options.items() if not name.startswith("sasl.")}
                options["security.protocol"] = options.get("security.protocol", "ssl").lower().removeprefix("sasl_")
            open_producer(KafkaSettings(options), "check", {})
        except UsageError as error:
            raise UsageError(f"{context.path}: {place}: {str(error).partition(': ')[2] or error}") from None
    for name in context.sites:
        redis = redis_options(context, name)
        _check_tls_files(f"{context.path}: sites.{name}.redis", redis.ca_file, redis.cert_file, redis.key_file)
    for name in components:
        COMPONENTS[name].require_usable(context)
        _check_component_files(context, name)


def require_rules(context: Context) -> None:
    """Raise `UsageError` if the settings violate one of the configured rules."""
    path = rules_file_of(context)
    for row in evaluate_rules(context, path) if path else ():
        if not row.passed and row.severity == "error":
            raise UsageError(f"{context.path} violates the rule {row.name!r}: {row.message}")


def usable(context: Context, components: Collection[str]) -> Context:
    """Return the settings in the form that the components receive. Raises `UsageError`.

    Receivers' key files are read in, so that the last good settings do not depend on a file that is overwritten later.
    A receiver whose plugin is turned off is left out.
    """
    if "validator" not in components:
        return context
    from finality.features.alerts.receivers.factory import key_of

    receivers = {
        name: replace(row, key=key_of(name, row), key_file="")
        for name, row in context.alerts.receivers.items()
        if row.kind != "plugin" or context.plugins[row.plugin].enabled
    }
    return replace(context, alerts=replace(context.alerts, receivers=receivers))


def probe_servers(context: Context, site: str, keys: Collection[Key], components: Iterable[str]) -> None:
    """Authenticate to the site's own Kafka, and to each server whose settings are among `keys`.

    Raises `UsageError` if credentials are rejected, and `DependencyError` if a server is unreachable.
    """
    places = {".".join(key[:3]) for key in keys}
    for place, table in clusters_of(context).items():
        if place in places or place == f"sites.{site}.kafka":
            greet(KafkaSettings.of(table))
    if f"sites.{site}.kafka" in places:
        settings = KafkaSettings.of(context.site(site).kafka)
        names = Names.of(context.namespace)
        rights = [rights_of(part, names) for name in components for part in COMPONENTS[name].permissions]
        # The names of the other topics depend on their generation. Components check those when they are built.
        wanted = {right for some in rights for right in some if right.name in (names.control, names.notes)}
        refuse_missing(settings, missing_rights(settings, wanted))
    for name, row in context.sites.items():
        for url in row.redis.all if f"sites.{name}.redis" in places else ():
            service = RedisService(
                url, replace_fields(redis_options(context, name), timeout_s=_REDIS_S), time.monotonic
            )
            try:
                ping = service.pack([("PING",)])
                is_answered = any(service.begin((), ping) and service.finish() for _ in range(service.tries))
                if not is_answered and service.trouble is not None:
                    raise service.trouble
            finally:
                service.close()


def clusters_of(context: Context) -> dict[str, dict[str, object]]:
    """The tables of all Kafka clusters in a configuration, by their names."""
    own = {f"sites.{name}.kafka": row.kafka for name, row in context.sites.items()}
    return own | {f"topics.clusters.{name}": table for name, table in context.topics.clusters.items()}


def _check_tls_files(place: str, ca_file: str, cert_file: str, key_file: str) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        if ca_file:
            tls.load_verify_locations(ca_file)
        if cert_file:
            tls.load_cert_chain(cert_file, key_file or None, "")
    except OSError as error:
        files = ", ".join(Path(file).name for file in (ca_file, cert_file, key_file) if file)
        raise UsageError(f"{place}: {files} cannot be used: {error.strerror or error}") from None


def _check_component_files(context: Context, name: str) -> None:
    if name == "validator":
        Route(ca_file=context.alerts.ca_file).checked("alerts")
    if name == "api":
        Route(ca_file=context.api.oidc.ca_file).checked("api.oidc")
    if name == "api" and context.api.bundle_key_file:
        from finality.api.rollouts.signed_bundles import SignedBundles

        SignedBundles(context.api.bundle_key_file)
    if name in ("placer", "api") and (row := context.placement).enabled:
        _check_tls_files(f"{context.path}: placement", row.ca_file, row.cert_file, row.key_file)
    for place, own in context.topics.registries.items() if name == "ingest" else ():
        _check_tls_files(f"{context.path}: topics.registries.{place}", own.ca_file, own.cert_file, own.key_file)
