"""The parsed configuration: sites, and the tables of `finality.options`."""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from hashlib import sha256
from typing import Any, Literal

import msgspec

from finality.core.errors import UsageError
from finality.core.interfaces import Level
from finality.options import (
    ActionOptions,
    AlertOptions,
    ApiOptions,
    ArchiveOptions,
    CollectorOptions,
    FleetOptions,
    IndexOptions,
    KubernetesOptions,
    OutputOptions,
    PluginOptions,
    RedactOptions,
    ReloadOptions,
    RunOutputOptions,
    SnapshotOptions,
    SourceOptions,
    TenantOptions,
    TopicOptions,
    WatchdogOptions,
)
from finality.settings.placement_table import PlacementOptions

_FINGERPRINTED = ("sites", "namespace", "max_source_lag_s", "sources")  # the settings that affect a voter


class RedisTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True, repr_omit_defaults=True):
    """The connection to the Redis that stores the votes. Set `url` or `urls`.

    The user name and password may be in the URLs or in their own settings. `ca_file`, `cert_file` and `key_file` are
    PEM files for `rediss://` and `sentinels://`. `sentinel_username` and `sentinel_password` are for Sentinels that
    require authentication.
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
        """All URLs, in the order in which they are searched for the lease."""
        return self.urls or ((self.url,) if self.url else ())


class Site(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The configuration of one site.

    `kafka` has client options under librdkafka's names. `keys` has the public keys of all voters, or none.
    `signing_key` is the private key file of the voter on this machine. `fed_by` names what replicates to the site while
    it is a standby.
    """

    kafka: dict[str, Any]
    redis: RedisTable = RedisTable()
    voters: tuple[str, ...] = ("r1",)
    keys: dict[str, str] = {}
    signing_key: str = ""
    fed_by: Literal["copier", "mirror"] = "copier"


class FailoverOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The automatic failover, which is on if `witness` has an address; see docs/recover/AUTOMATIC-FAILOVER.md.

    `max_lag` is the largest replication lag at which the standby takes over without a person. `stop_grace` is how long
    it waits after the active site's voters were stopped in an orderly way.
    """

    witness: RedisTable = RedisTable()
    max_lag: str = "30s"
    stop_grace: str = "5m"

    @property
    def is_on(self) -> bool:
        """Whether the configuration names a witness."""
        return bool(self.witness.all)


class Context(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The whole configuration. `path` is its file. For `max_source_lag_s`, see `kafka/source_lag.py`."""

    sites: dict[str, Site]
    namespace: str = "finality"
    max_source_lag_s: float = 30.0
    sources: dict[str, SourceOptions] = {}
    path: str = ""
    log_format: Literal["auto", "text", "json"] = "auto"
    log_level: Level = "info"
    reload: ReloadOptions = ReloadOptions()
    watchdog: WatchdogOptions = WatchdogOptions()
    plugins: dict[str, PluginOptions] = {}
    api: ApiOptions = ApiOptions()
    alerts: AlertOptions = AlertOptions()
    actions: ActionOptions = ActionOptions()
    fleets: dict[str, FleetOptions] = {}
    tenants: dict[str, TenantOptions] = {}
    index: IndexOptions = IndexOptions()
    placement: PlacementOptions = PlacementOptions()
    snapshots: SnapshotOptions = SnapshotOptions()
    archive: ArchiveOptions = ArchiveOptions()
    redact: RedactOptions = RedactOptions()
    topics: TopicOptions = TopicOptions()
    collectors: dict[str, CollectorOptions] = {}
    kubernetes: KubernetesOptions = KubernetesOptions()
    outputs: OutputOptions = OutputOptions()
    run_output: RunOutputOptions = RunOutputOptions()
    failover: FailoverOptions = FailoverOptions()

    def site(self, name: str) -> Site:
        """A site by name. Raises `UsageError` with the nearest known name."""
        found = self.sites.get(name)
        if found is None:
            raise UsageError(f"site {name!r} is not in {self.path}{nearest(name, self.sites)}")
        return found

    @property
    def fingerprint(self) -> str:
        """A hash, as twelve hex digits, of the settings that affect a voter, without their secrets."""
        document = {name: msgspec.to_builtins(getattr(self, name)) for name in _FINGERPRINTED}
        for source in document["sources"].values():
            del source["redact"], source["url_template"]
        clean = _without_secrets(document)
        return sha256(msgspec.json.encode(clean, order="sorted")).hexdigest()[:12]


def nearest(name: str, known: Mapping[str, Any] | set[str]) -> str:
    """The end of an error message: the closest known name, or else all of them."""
    found = get_close_matches(name, list(known), 1)
    return f"; did you mean {found[0]!r}?" if found else f"; use one of {', '.join(sorted(known))}"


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
