"""Provides the servers that a drill runs on.

They are either a local stack (`stack_servers.py`), or the clusters of a configuration, where the drill touches only its
own services. Each site's services get their own configuration.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Literal, NamedTuple

import msgspec

from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.features.drills.load import SOURCE, TENANT
from finality.features.drills.scenario import Scenario
from finality.lab.stack.cleanup_guard import Guard
from finality.lab.stack.stack_folder import alone
from finality.settings import Context, Site, SourceOptions

_FILES = ("ca_file", "cert_file", "key_file")


class Place(NamedTuple):
    """A drill's configuration and sites. `folder` is temporary, and holds configurations, logs and process records."""

    context: Context
    folder: Path
    first: str
    second: str

    def config_at(self, site: str) -> Path:
        """Return the path of the configuration file for a site's services."""
        return self.folder / f"{site}.toml"


class DrillServers:
    """The servers of a drill. Existing clusters are not the drill's own, so only a local stack injects these faults.

    `killed` is whether killing a site kills its brokers or only services.
    """

    servers: Literal["stack", "clusters"] = "clusters"
    killed: Literal["brokers", "services"] = "services"

    def __init__(self, place: Place) -> None:
        self.place = place

    def kill(self, site: str) -> None:
        """Kill the servers of a site or the witness, if the drill owns them."""

    def start(self, site: str) -> None:
        """Restart the servers of a site or the witness."""

    def cut(self, site: str) -> None:
        """Cut the network link between the sites. `site` also loses the witness, unless it is ""."""

    def heal(self) -> None:
        """Restore all network links."""

    def empty_redis(self, site: str) -> None:
        """Delete all keys from a site's Redis."""


def config_text(context: Context) -> str:
    """Serialize a configuration as TOML."""
    rows = msgspec.to_builtins(context)
    sites = rows.pop("sites")
    sources = rows.pop("sources")
    rows.pop("path")
    lines = [f"{name} = {_toml(value)}" for name, value in rows.items()]
    for table, entries in (("sites", sites), ("sources", sources)):
        for name, entry in entries.items():
            lines += ["", f"[{table}.{name}]", *(f"{key} = {_toml(value)}" for key, value in entry.items())]
    return "\n".join(lines) + "\n"


def _toml(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {_toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, (list, tuple)):
        return "[" + ", ".join(map(_toml, value)) + "]"
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")


@contextmanager
def clusters(folder: Path, name: str, scenario: Scenario, real: Context, first: str) -> Iterator[DrillServers]:
    """Use the clusters of a configuration, in a separate namespace. `first` is the initially active site.

    Raises `UsageError` if the scenario cannot run there.
    """
    if len(real.sites) != 2:
        raise UsageError(
            f"{real.path} defines {counted(len(real.sites), 'site')}, but a drill needs two; add a site, or use --stack"
        )
    if scenario.automatic_failover:
        raise UsageError(
            "this scenario tests the automatic failover with a witness of its own, which requires local servers; add "
            "--stack"
        )
    if any(step.do == "cut" for step in scenario.steps):
        raise UsageError(
            "this scenario cuts the network link between the sites, which requires local servers; add --stack"
        )
    if any(step.do == "flush-redis" for step in scenario.steps):
        raise UsageError("this scenario empties Redis, which requires local servers; add --stack")
    voters = tuple(f"r{number}" for number in range(1, scenario.voters + 1))
    home = Path(real.path).absolute().parent
    sites = {site: _drilled(row, voters, home) for site, row in real.sites.items()}
    # No other setting is taken over, so that the drill cannot reach your receiver, action, plugin or witness.
    context = Context(
        sites,
        name,
        real.max_source_lag_s,
        path=str(folder / name / f"{first}.toml"),
        log_format=real.log_format,
        log_level=real.log_level,
        watchdog=real.watchdog,
    )
    second = next(site for site in real.sites if site != first)
    place = Place(context, folder / name, first, second)
    (place.folder / "logs").mkdir(parents=True)
    guard = Guard(place.folder)
    try:
        with alone(place.folder):  # If this lock is free, other processes know that the drill is dead.
            for site in sites:
                write_config(place, site, context)
            yield DrillServers(place)
    finally:
        guard.end()
        (folder / f"{name}.lock").unlink(missing_ok=True)


def _drilled(site: Site, voters: tuple[str, ...], home: Path) -> Site:
    """Return a site's settings for the drill's own voters, which have no keys. File paths are made absolute."""
    redis = site.redis
    absolute = {name: str(home / getattr(redis, name)) for name in _FILES if getattr(redis, name)}
    return msgspec.structs.replace(
        site, voters=voters, keys={}, signing_key="", redis=msgspec.structs.replace(redis, **absolute)
    )


def write_config(place: Place, site: str, context: Context) -> None:
    """Write the configuration of a site's services. The load has its own tenant, which sets its jobs apart."""
    path = place.config_at(site)
    path.touch(mode=0o600)  # It may contain passwords.
    sources = {SOURCE: SourceOptions(tenant=TENANT)}
    path.write_text(config_text(msgspec.structs.replace(context, sources=sources)), "utf-8")
