"""The IDs that link a Spark application to the run of `finality exec` that launched it.

OpenLineage requires UUIDs, so the run's ID of 16 hexadecimal digits becomes the end of one. `finality exec` uses this
module too, so it needs only the standard library and must run on Python 3.9.
"""

from __future__ import annotations

import re

LAUNCHER_NAMESPACE = "finality-exec"
LAUNCHER_PRODUCER = "finality:exec"  # of the events in which the API passes the exit code on


def launcher_uuid(run_id: str) -> str:
    """The ID under which OpenLineage events name a run of `finality exec` as their parent."""
    return _uuid("0", run_id)


def application_uuid(run_id: str) -> str:
    """The ID of the application that a run of `finality exec` has launched."""
    return _uuid("1", run_id)


def launcher_id(uuid: str) -> str:
    """The inverse of `launcher_uuid`, or "" for any other text."""
    found = re.fullmatch(r"f1a11740-([0-9a-f]{4})-8000-8000-([0-9a-f]{12})", uuid)
    return found[1] + found[2] if found else ""


def _uuid(role: str, run_id: str) -> str:
    return f"f1a1174{role}-{run_id[:4]}-8000-8000-{run_id[4:]}"
