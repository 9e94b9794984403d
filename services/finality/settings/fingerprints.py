"""Fingerprints of the settings that must be equal in all processes of a site.

Secrets are left out, because a hash would allow guessing them offline. So are credentials, file names, proxies and
logging, which may differ between machines. A process reports only the sections that its components use, so a service
may have a file that contains nothing else.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from functools import cache
from hashlib import sha256
from typing import Any

import msgspec

from finality.settings.flattened import CONTENTS, Flat, Key, flatten, is_secret, masked, name_of, without_login
from finality.settings.reloadable import PLUGIN_USERS, TLS
from finality.settings.tables import Context

_VOTERS = ("reconciler", "standby", "learner")
_USERS: Mapping[str, Collection[str]] = {
    "sites": _VOTERS,
    "max_source_lag_s": _VOTERS,
    "snapshots": _VOTERS,
    "sources": ("ingest", "api"),
    "redact": ("ingest", "api"),
    "tenants": ("ingest", "api"),
    "topics": ("ingest",),
    "api": ("api",),
    "index": ("api",),
    "outputs": ("projector",),
    "alerts": ("validator",),
    "actions": ("executor",),
    "archive": ("archive",),
    "placement": ("placer",),
    **{f"plugins.{kind}": users for kind, users in PLUGIN_USERS.items()},
}
# Different processes may run different collectors and fleets, so only those with the same name are compared.
_BY_NAME: Mapping[str, Collection[str]] = {"collectors": ("collector",), "fleets": ("scaler", "fleet")}
# Each Kubernetes component may watch another cluster.
_LOCAL_TABLES = ("log_level", "log_format", "reload", "watchdog", "kubernetes", TLS)
_CONNECTIONS = (("topics", "clusters"), ("failover", "witness"))
_LOCAL_NAMES = re.compile(
    r"_file$|_env$|^(?:signing_key|folder|user|username|access_key_id|listen|kubeconfig|context)$|proxy$"
)

_fields_of = cache(msgspec.structs.fields)  # It evaluates the annotations of the class at every call.


def shared_settings(settings: Flat, with_defaults: bool = True) -> dict[Key, Any]:
    """Return the settings that must be equal in all processes, with their secrets masked."""
    found = {}
    for key, value in settings.items():
        is_login = (key[0] == "sites" and key[2] in ("kafka", "redis")) or key[:2] in _CONNECTIONS
        if key[0] in _LOCAL_TABLES or is_login or _LOCAL_NAMES.search(key[-2] if key[-1] == CONTENTS else key[-1]):
            continue
        if not is_secret(key) or (key[0], key[-1]) == ("alerts", "url"):
            found[key] = masked(key, without_login(value) if isinstance(value, str) else value)
    return {key: value for key, value in found.items() if with_defaults or value != _default(key)}


def fingerprint_of(settings: Flat) -> str:
    """Return a hash of the shared settings, as twelve hex digits."""
    return _digest(shared_settings(settings))


def sections_of(settings: Flat, components: Collection[str]) -> dict[str, str]:
    """The fingerprint of each section that these components use. Any other table counts where it is configured."""
    defaults = flatten(Context({}))
    parts: dict[str, dict[Key, Any]] = {name: {} for name, users in _USERS.items() if set(users) & set(components)}
    for key, value in shared_settings(settings).items():
        section = key[0]
        users = _USERS.get(key[0])
        if section == "plugins":
            section = f"plugins.{settings['plugins', key[1], 'kind']}"
            users = _USERS[section]
        elif section in _BY_NAME:
            section, users = ".".join(key[:2]), _BY_NAME[section]
        if set(users) & set(components) if users else section != "namespace" and value != defaults.get(key):
            parts.setdefault(section, {})[key] = value
    return {section: _digest(part) for section, part in sorted(parts.items())}


def _digest(settings: Flat) -> str:
    """Hash the settings that differ from their defaults, so that a release which adds a setting causes no drift."""
    named = {name_of(key): value for key, value in settings.items() if value != _default(key)}
    return sha256(msgspec.json.encode(named, order="sorted")).hexdigest()[:12]


def _default(key: Key) -> Any:
    """Return a setting's default. The first setting of a named table has none, so that the name is always hashed."""
    kind: Any = Context
    is_named = False
    for part in key:
        if not (isinstance(kind, type) and issubclass(kind, msgspec.Struct)):
            kind = getattr(kind, "__args__", (None,))[-1]
            is_named = True
            continue
        fields = _fields_of(kind)
        field = next((row for row in fields if row.encode_name == part), None)
        if field is None or (is_named and part == ("voters" if key[0] == "sites" else fields[0].name)):
            return msgspec.NODEFAULT
        kind = field.type
        default = field.default
        is_named = False
    return msgspec.NODEFAULT if is_named else list(default) if isinstance(default, tuple) else default
