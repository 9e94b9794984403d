"""The table of components. To add a component, write its factory and add its row here."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pkgutil import resolve_name
from typing import Any, NamedTuple

from finality.components.launch import Launch
from finality.index.sqlite_support import require_supported_sqlite
from finality.runtime.run_loop import Loop
from finality.settings import Context
from finality.settings.flattened import has_actions


class Component(NamedTuple):
    """Describes how to build and run one service.

    - `factory`: `module:function` in this package. The function takes a `Launch` and returns a `Loop`.
    - `permissions`: the sections of `kafka-rights.toml` that it needs.
    - `check`: `module:function` that takes the configuration, and raises `UsageError` if the component cannot use it.
    - `port`: where it listens by default, or 0.
    - `is_served`: whether `finality serve` runs it with this configuration.
    - `has_replica`: it runs under a replica ID.
    - `has_generation`: it is bound to one topic generation, and must be rebuilt after a failback creates the next.
    - `needs_index`: it requires the job index. If that is shared, `finality serve` stays ready without the component.
    """

    factory: str
    permissions: tuple[str, ...]
    check: str = ""
    port: int = 0
    is_served: Callable[[Context], bool] = lambda context: True
    has_replica: bool = False
    has_generation: bool = True
    needs_index: bool = False

    @property
    def address(self) -> str:
        """The default address, or "" if it does not listen."""
        return f"127.0.0.1:{self.port}" if self.port else ""

    @property
    def is_engine(self) -> bool:
        """Whether it belongs to the engine. `finality serve` exits if one of those fails, and restarts any other."""
        return self.factory.startswith("engine:")

    def require_usable(self, context: Context) -> None:
        """Raise `UsageError` for missing packages or unusable settings. This connects to nothing."""
        _load(self.factory)
        if (self.needs_index or self.factory.startswith("api:")) and not context.index.url:
            require_supported_sqlite()
        if self.check:
            _load(self.check)(context)

    def build(self, launch: Launch) -> Loop:
        """Build the component. Raises `DependencyError` while a server that it needs is unreachable."""
        loop: Loop = _load(self.factory)(launch)
        return loop


def _load(place: str) -> Any:
    return resolve_name(f"{__package__}.{place}")


def _has_second_site(context: Context) -> bool:
    return len(context.sites) > 1


def _has_archive(context: Context) -> bool:
    return bool(context.archive.location)


def _has_shared_index(context: Context) -> bool:
    return bool(context.index.url)


def _has_placement(context: Context) -> bool:
    return context.placement.enabled


def _has_collectors(context: Context) -> bool:
    return bool(context.collectors)


COMPONENTS: Mapping[str, Component] = {
    "ingest": Component("engine:ingest", ("ingest",)),
    "learner": Component("engine:learner", ("learner",), is_served=lambda context: False, has_replica=True),
    "reconciler": Component("engine:voter", ("reconciler",), has_replica=True),
    "projector": Component("engine:projector", ("projector",)),
    "copier": Component("engine:copier", ("copier", "copier-from"), is_served=_has_second_site),
    "standby": Component("engine:voter", ("standby",), is_served=_has_second_site, has_replica=True),
    "indexer": Component("indexer:build", ("indexer",), "indexer:check", is_served=_has_shared_index, needs_index=True),
    "api": Component("api:build", ("api",), port=8080, has_generation=False),
    "validator": Component(
        "validator:build", ("validator",), "validator:check", 8090, has_generation=False, needs_index=True
    ),
    # The executor holds credentials and runs programs, so it starts only if an action is allowed.
    "executor": Component("executor:build", ("executor",), "executor:check", is_served=has_actions),
    "archive": Component("archive:build", ("archive",), "archive:check", is_served=_has_archive, has_generation=False),
    "kubernetes": Component(
        "kubernetes:build",
        ("kubernetes",),
        "kubernetes:check",
        is_served=lambda context: context.kubernetes.enabled,
        has_generation=False,
        needs_index=True,
    ),
    "collector": Component(
        "collector:build", ("collector",), "collector:check", is_served=_has_collectors, has_generation=False
    ),
    "placer": Component(
        "placer:build", ("placer",), "placer:check", is_served=_has_placement, has_generation=False, needs_index=True
    ),
    "scaler": Component(
        "scaling:build_scaler",
        ("scaler",),
        "scaling:check_scaler",
        8091,
        is_served=lambda context: any(not row.command for row in context.fleets.values()),
        has_generation=False,
        needs_index=True,
    ),
    "fleet": Component(
        "scaling:build_fleet",
        ("scaler",),
        "scaling:check_fleet",
        is_served=lambda context: any(row.command for row in context.fleets.values()),
        has_generation=False,
        needs_index=True,
    ),
}
