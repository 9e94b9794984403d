"""What a factory receives to build its component."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from finality.host.shared_resources import Shared
from finality.runtime.telemetry.traces import Traces


class Launch(NamedTuple):
    """The arguments of a component factory: the shared resources and the command-line options.

    - `shared`: includes the configuration and the site.
    - `origin`: the site that a copier or ingest reads from.
    - `listen`: the address to serve, or "" for none.
    - `supervised`: `finality serve` runs the component, so it must wait instead of failing, which would stop the
      others.
    - `announce`: receives the URL of the dashboard, and the owner's token if the owner needs one.
    - `require_storage`: raises `DependencyError` if Kafka's acknowledgement does not mean that a report is kept.
    - `start_locked`: serve an external address before the first token exists, and reject every caller until then.
    - `state_dir`: the folder for a reconciler's state files, or None to keep the state in memory.
    - `postpones_fold_switch`: no site switches its fold version automatically while this process runs.
    """

    shared: Shared
    replica: str = "r1"
    slot: str = "0/1"
    origin: str = ""
    topics: Sequence[str] = ()
    listen: str = ""
    cert: str = ""
    key: str = ""
    drills: Path | None = None
    traces: Traces | None = None
    supervised: bool = False
    announce: Callable[[str, str], None] = lambda url, owner_token: None
    require_storage: Callable[[], None] = lambda: None
    start_locked: bool = False
    state_dir: Path | None = None
    postpones_fold_switch: bool = False

    @property
    def turn(self) -> int:
        """The replica's place among the site's voters, which decides the order in which the watchdog rebuilds them."""
        site = self.shared.context.sites.get(self.shared.site)
        return list(site.voters).index(self.replica) if site is not None and self.replica in site.voters else 0
