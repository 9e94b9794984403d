"""Finds this machine's time zone, in which cron reads its lines."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from finality.cli.output import note


def machine_zone() -> str:
    """Return the name of the zone, or "UTC" with a message if it is unknown."""
    setting = os.environ.get("TZ", "").lstrip(":") or "/etc/localtime"
    name = str(Path(setting).resolve()).rpartition("zoneinfo/")[2] if setting.startswith("/") else setting
    with suppress(ZoneInfoNotFoundError, ValueError, OSError):
        return "UTC" if name == "Etc/UTC" else ZoneInfo(name).key
    note("this machine's time zone has no known name, so the schedule uses UTC; pass --zone for another one")
    return "UTC"
