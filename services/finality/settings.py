"""The configuration of every command: which sites there are, how to reach them, and the options of the services.

One TOML file, chosen in this order: `--config`, `FINALITY_CONFIG`, `.finality/stack/current.toml`. Read once, checked
together before anything connects, frozen. Unknown keys are errors. Secrets never appear in a message or fingerprint.

```toml
namespace = "finality"
max_source_lag_s = 30      # log time is held while a source has unread records older than this
log_format = "auto"        # of services: text on a terminal, json elsewhere
log_level = "info"
[sites.primary]
kafka = {"bootstrap.servers" = "127.0.0.1:9092"}      # and every TLS and SASL option of librdkafka
redis = {url = "redis://127.0.0.1:6379/0"}            # redis://A,B/0: one of them is in charge, or a cluster;
                                                      # sentinel://A,B/NAME; urls = [...]: all written, read as a union
voters = ["r1"]
keys = {r1 = "…"}                                     # optional: public keys, then votes are signed
signing_key = "r1.pem"                                # this machine's own; see 'finality setup key'
fed_by = "copier"                                     # a standby's input and log; or "mirror": MirrorMaker 2
[sources.openlineage]
tenant = "default"
instance = "prod"
partition_by = "root"                                 # default: job
topics = ["lineage-eu"]                               # raw.lineage-eu is of this source too; else shape tells
[api]
webhooks = {github = ["…"]}                           # secrets by source: each of them counts, so they can be changed
oidc = {issuer = "https://…", audience = "finality"}  # whose tokens are believed, beside those of `finality api token`
[alerts]
link = "https://finality.example.com"                 # the dashboard, for links in messages
probes = ["http://model/"]                            # what probes of contracts may ask
quiet = "1h"                                          # so long must nothing end badly before an alert is over
[alerts.receivers.oncall]
kind = "pagerduty"                                    # or alertmanager, slack, webhook
key = "…"                                             # or key_file
tenants = ["acme"]                                    # and contracts, causes: which alerts it gets, default all
[actions]
folder = "actions"                                    # what orders do; seen from this file, as all paths
targets = ["https://airflow.example.com"]             # how addresses in actions may begin
commands = ["/usr/bin/scontrol"]                      # programs that actions may run
[fleets.etl]                                          # workers whose number follows from met contracts
contracts = ["nightly-*"]                             # what they do; also tenants, sources
most = 50                                             # of them
```
"""

from __future__ import annotations

import codecs
import os
import re
import tomllib
from collections.abc import Mapping
from difflib import get_close_matches
from hashlib import sha256
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Literal
from urllib.parse import SplitResult, urlsplit

import msgspec
from msgspec.structs import replace

from finality.core.contracts.quantity import parse_duration
from finality.core.errors import DependencyError, UsageError
from finality.core.interfaces import Level
from finality.core.names import is_namespace
from finality.options import (
    PAGERDUTY_URL,
    ActionOptions,
    AlertOptions,
    ApiOptions,
    FleetOptions,
    IssuerOptions,
    ReceiverOptions,
    SourceOptions,
)
from finality.outbound.allow_list import is_allowed
from finality.outbound.route import DIRECT, ENVIRONMENT, is_proxy_url

__all__ = [
    "CONFIG_VARIABLE",
    "CURRENT",
    "ActionOptions",
    "AlertOptions",
    "ApiOptions",
    "Context",
    "FleetOptions",
    "IssuerOptions",
    "ReceiverOptions",
    "Site",
    "SourceOptions",
    "is_private",
    "is_protected",
    "load_context",
]

CONFIG_VARIABLE = "FINALITY_CONFIG"
CURRENT = Path(".finality/stack/current.toml")
_PROTECTED = re.compile(r"https://[^/]|http://(?:127\.0\.0\.1|localhost|\[::1\])(?::[0-9]+)?(?:/|$)", re.ASCII)
_NOT_COMPUTED = ("path", "log_format", "log_level", "api", "alerts", "actions", "fleets")  # by a voter
_NAME = re.compile(r"[A-Za-z0-9_-]{1,60}")
_KEYS = {"pagerduty": "the integration's routing key", "webhook": "the secret that signs, whsec_…"}
_PRIVATE = (".svc", ".local", ".internal", ".lan", ".home.arpa")  # Kubernetes: NAME.SPACE.svc, and .svc.cluster.local
_CALLBACK = "/api/v1/sign-in/callback"
_LEAST_SECRET = 16  # characters; a shorter one can be guessed from a delivery that somebody saw
_LEAST_LAG_S = 2.0  # ingest commits a few times a second, and the watch asks as often


class RedisTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True, repr_omit_defaults=True):
    """Where the vote store is. url or urls; user and password may stand in them or beside.

    ca_file, cert_file, key_file: PEM, for `rediss://` and `sentinels://`. sentinel_username, sentinel_password: where
    the Sentinels want them.
    """

    url: str = ""
    urls: tuple[str, ...] = ()
    username: str = ""
    password: str = ""
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    sentinel_username: str = ""
    sentinel_password: str = ""

    @property
    def all(self) -> tuple[str, ...]:
        """Every address, in the order in which the lease is looked for."""
        return self.urls or ((self.url,) if self.url else ())


class Site(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One site. kafka: options of the client, by librdkafka's names. keys: public ones of all voters, or none.
    signing_key: file of the private key of the voter that runs here. fed_by: who fills it while another is active."""

    kafka: dict[str, Any]
    redis: RedisTable = RedisTable()
    voters: tuple[str, ...] = ("r1",)
    keys: dict[str, str] = {}
    signing_key: str = ""
    fed_by: Literal["copier", "mirror"] = "copier"


class Context(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The whole file. path: where it was read from. max_source_lag_s: see `kafka/source_lag.py`."""

    sites: dict[str, Site]
    namespace: str = "finality"
    max_source_lag_s: float = 30.0
    sources: dict[str, SourceOptions] = {}
    path: str = ""
    log_format: Literal["auto", "text", "json"] = "auto"
    log_level: Level = "info"
    api: ApiOptions = ApiOptions()
    alerts: AlertOptions = AlertOptions()
    actions: ActionOptions = ActionOptions()
    fleets: dict[str, FleetOptions] = {}

    def site(self, name: str) -> Site:
        """A site by name. Raises `UsageError` with the nearest known name."""
        found = self.sites.get(name)
        if found is None:
            raise UsageError(f"site {name!r} is not in {self.path}{_near(name, self.sites)}")
        return found

    @property
    def fingerprint(self) -> str:
        """Twelve hex digits over the settings without secrets."""
        document = msgspec.to_builtins(self)
        for name in _NOT_COMPUTED:
            document.pop(name, None)
        clean = _without_secrets(document)
        return sha256(msgspec.json.encode(clean, order="sorted")).hexdigest()[:12]


def load_context(config: str | None, environment: Mapping[str, str] | None = None) -> Context:
    """The configuration of this command. Raises `UsageError` (exit 2), or `DependencyError` when there is none yet."""
    environment = os.environ if environment is None else environment
    chosen = config or environment.get(CONFIG_VARIABLE)
    path = Path(chosen) if chosen else CURRENT
    try:
        raw = path.read_bytes()
    except FileNotFoundError:
        if chosen:
            raise UsageError(f"no configuration at {path}; check --config or {CONFIG_VARIABLE}") from None
        raise DependencyError(
            "no site is known here: start one with 'finality stack up', or name a file with --config"
        ) from None
    except OSError as error:
        raise UsageError(f"{path} cannot be read: {error.strerror}") from None
    return _parse(raw, str(path))


def _parse(raw: bytes, path: str) -> Context:
    try:
        marked = raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # as Windows saves it
        document = tomllib.loads(raw.decode("utf-16" if marked else "utf-8-sig"))
    except (tomllib.TOMLDecodeError, UnicodeDecodeError) as error:
        raise UsageError(f"{path} is no TOML: {error}") from None
    known = set(Context.__struct_fields__) - {"path"}
    for key in document:
        if key not in known:
            raise UsageError(f"{path}: {key!r} is no setting{_near(key, known)}")
    try:
        context = msgspec.convert({**document, "path": path}, Context)
    except msgspec.ValidationError as error:
        raise UsageError(f"{path}: {error}") from None
    _check(context)
    return _placed(context, Path(path).parent)


def _placed(context: Context, folder: Path) -> Context:
    """The configuration with its key files and CA files resolved from its own folder."""

    def resolved(table: Any, setting: str) -> Any:
        name = getattr(table, setting)
        return replace(table, **{setting: str(folder / name)}) if name else table

    receivers = {name: resolved(row, "key_file") for name, row in context.alerts.receivers.items()}
    return replace(
        context,
        alerts=replace(resolved(context.alerts, "ca_file"), receivers=receivers),
        actions=resolved(context.actions, "ca_file"),
        api=replace(context.api, oidc=resolved(context.api.oidc, "ca_file")),
    )


def _check(context: Context) -> None:
    if not is_namespace(context.namespace):
        raise UsageError(f"{context.path}: namespace {context.namespace!r} must be of a-z, 0-9, '.' and '-'")
    if not context.max_source_lag_s >= _LEAST_LAG_S:
        raise UsageError(f"{context.path}: max_source_lag_s must be {_LEAST_LAG_S:g} seconds or more")
    if not context.sites:
        raise UsageError(f"{context.path}: no site; add a table [sites.primary]")
    for topic in (topic for row in context.sources.values() for topic in row.topics):
        if not is_namespace(topic):
            raise UsageError(
                f"{context.path}: topic {topic!r} must be of a-z, 0-9, '.' and '-', without the 'raw.' before"
            )
    _check_api(context)
    _check_alerts(context)
    _check_outbound(context)
    _check_fleets(context)
    for name, site in context.sites.items():
        if not is_namespace(name):
            raise UsageError(f"{context.path}: site {name!r} must be of a-z, 0-9, '.' and '-'")
        if not site.voters or len(set(site.voters)) != len(site.voters):
            raise UsageError(f"{context.path}: sites.{name}.voters must name each voter once")
        if site.keys and not set(site.voters) <= site.keys.keys():
            raise UsageError(f"{context.path}: sites.{name}.keys must hold a key of each voter, or none at all")
        if "bootstrap.servers" not in site.kafka:
            raise UsageError(f"{context.path}: sites.{name}.kafka lacks 'bootstrap.servers'")


def is_protected(address: str) -> bool:
    """An address of HTTP where nobody can listen or speak in between: by TLS, or on this machine."""
    return _PROTECTED.match(address) is not None


def _check_api(context: Context) -> None:
    for name, secrets in context.api.webhooks.items():
        if not secrets or min(map(len, secrets)) < _LEAST_SECRET:
            raise UsageError(f"{context.path}: api.webhooks.{name}: give secrets of {_LEAST_SECRET} characters or more")
    oidc = context.api.oidc
    if oidc.issuer and not oidc.audience:
        raise UsageError(f"{context.path}: api.oidc.audience is missing: the name by which the issuer knows this API")
    if oidc.issuer and not is_protected(oidc.issuer):
        raise UsageError(f"{context.path}: api.oidc.issuer must begin with https://")
    if oidc.client_id and not (is_protected(oidc.callback) and oidc.callback.endswith(_CALLBACK)):
        raise UsageError(f"{context.path}: api.oidc.callback must be this API's address, https://…{_CALLBACK}")


def _check_alerts(context: Context) -> None:
    alerts, place = context.alerts, f"{context.path}: alerts"
    try:
        parse_duration(alerts.quiet)
    except ValueError as error:
        raise UsageError(f"{place}.quiet {alerts.quiet!r} {error}") from None
    written = (("alerts.link", filter(None, [alerts.link])), ("alerts.probes", alerts.probes))
    targets = (("alerts.targets", alerts.targets), ("api.oidc.targets", context.api.oidc.targets))
    for name, addresses in (*written, *targets, ("actions.targets", context.actions.targets)):
        for address in addresses:
            parts = _parts(address)
            if parts is None or parts.username is not None or parts.query or parts.fragment:
                raise UsageError(f"{context.path}: {name}: {address!r} is no address such as https://example.com/path")
    for name, row in alerts.receivers.items():
        if wrong := _wrong_receiver(name, row):
            raise UsageError(f"{place}.receivers.{name}: {wrong}")


def _check_outbound(context: Context) -> None:
    """The messages never quote a proxy or a receiver's URL, because both can contain a secret."""
    alerts, oidc = context.alerts, context.api.oidc
    for name, proxy in (
        ("alerts.proxy", alerts.proxy),
        ("alerts.probe_proxy", alerts.probe_proxy),
        ("actions.proxy", context.actions.proxy),
        ("api.oidc.proxy", oidc.proxy),
    ):
        if proxy not in (DIRECT, ENVIRONMENT) and not is_proxy_url(proxy):
            raise UsageError(
                f'{context.path}: {name} must be "{DIRECT}", "{ENVIRONMENT}" or a URL such as '
                "http://proxy.example.com:3128, with any user name and password percent-encoded"
            )
    urls = {f"alerts.receivers.{name}": row.url or PAGERDUTY_URL for name, row in alerts.receivers.items()}
    for name, url in urls.items():
        parts = urlsplit(url)
        without_login = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
        if alerts.targets and not is_allowed(without_login, alerts.targets):
            raise UsageError(f"{context.path}: the URL of {name} is not on the allow-list; add it to alerts.targets")
    if oidc.issuer and oidc.targets and not is_allowed(oidc.issuer, oidc.targets):
        raise UsageError(f"{context.path}: api.oidc.issuer is not on the allow-list; add it to api.oidc.targets")


def _check_fleets(context: Context) -> None:
    for name, row in context.fleets.items():
        place = f"{context.path}: fleets.{name}"
        if not _NAME.fullmatch(name):
            raise UsageError(f"{place}: its name must be of letters, digits, '-' and '_'")
        if row.least > row.most:
            raise UsageError(f"{place}: least is {row.least}, and most {row.most}")
        if row.out_below > row.in_above:
            raise UsageError(f"{place}: out_below must not be above in_above, or it would grow and shrink at once")
        for option in ("comes", "window", "in_for", "cooldown", "grace"):
            try:
                parse_duration(getattr(row, option))
            except ValueError as error:
                raise UsageError(f"{place}.{option} {getattr(row, option)!r} {error}") from None


def _wrong_receiver(name: str, row: ReceiverOptions) -> str:
    """What is wrong with it, ""; never a part of its address, which may be a secret."""
    if not _NAME.fullmatch(name):
        return "its name must be of letters, digits, '-' and '_'"
    if not row.url and row.kind != "pagerduty":
        return "url is missing"
    if (row.kind in ("pagerduty", "webhook")) != bool(row.key or row.key_file):
        return f"key is missing, or key_file: {_KEYS[row.kind]}" if row.kind in _KEYS else f"{row.kind} takes no key"
    parts = _parts(row.url) if row.url else None
    if row.url and parts is None:
        return "url is no address such as https://example.com/path"
    if parts is None or is_protected(row.url):
        return ""
    if row.kind not in ("alertmanager", "webhook") or parts.username is not None:
        return "url must begin with https://, since a secret is sent there"
    return "" if is_private(parts.hostname or "") else "url must begin with https://, but for private addresses"


def _parts(address: str) -> SplitResult | None:
    """An address of HTTP in its parts, None where it is none."""
    try:
        parts = urlsplit(address)
        is_one = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return None
    return parts if is_one and address.isascii() and address.isprintable() and " " not in address else None


def is_private(host: str) -> bool:
    """A host that only its own network can reach: by address, or by a name that no public server answers."""
    try:
        return ip_address(host).is_private
    except ValueError:
        return "." not in host or host.endswith(_PRIVATE)


def _near(name: str, known: Mapping[str, Any] | set[str]) -> str:
    found = get_close_matches(name, list(known), 1)
    return f"; did you mean {found[0]!r}?" if found else f"; known are {', '.join(sorted(known))}"


def _without_secrets(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            key: "***"
            if any(word in key for word in ("password", "secret", "signing_key", "url"))
            else _without_secrets(item)
            for key, item in value.items()
        }
    if isinstance(value, list):
        return [_without_secrets(item) for item in value]
    return value
