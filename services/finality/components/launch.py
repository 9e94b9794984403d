"""What a factory receives to build its component."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from finality.host.shared import Shared
from finality.runtime.telemetry.traces import Traces

__all__ = ["Launch"]


class Launch(NamedTuple):
    """The shared resources, which include the configuration and the site, and the command-line options.

    origin: the site that a copier or ingest reads from. listen: the address to serve, or "" for none. supervised:
    `finality serve` runs the component, so it must wait for a condition that would otherwise end the other components
    too. announce: receives the URL of the dashboard. start_locked: an external address is served before the first
    token exists, and every caller is rejected until then.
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
    announce: Callable[[str], None] = lambda url: None
    start_locked: bool = False
