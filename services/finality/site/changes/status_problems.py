"""What `finality site status` reports beyond system alerts, which only a running voter can raise."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from finality.core.errors import FinalityError
from finality.core.plurals import counted
from finality.kafka.retention.reader_warnings import Cluster, copy_warnings, reader_warnings
from finality.site.open_site import OpenSite
from finality.site.replication_lag import lag_of
from finality.site.takeover.failback import MOST_AGE_MS, MOST_BEHIND

__all__ = ["problems_of", "standby_problem"]


def problems_of(document: dict[str, Any], site: OpenSite | None, active: OpenSite | None) -> list[str]:
    """One line for each problem of a site. `document` is its status; a site that is None could not be opened."""
    if site is None or document["unreachable"] or document["role"] not in ("active", "standby"):
        return []
    if document["quorum"] is None:
        return [
            f"{site.name} is not part of the installation; run 'finality site add {site.name}', or delete it "
            "from the configuration"
        ]
    found: list[str] = []
    with suppress(FinalityError):  # The other site's document says that it is unreachable.
        here = Cluster(site.name, site.kafka, site.names)
        if document["role"] == "active":
            found += reader_warnings(here)
        elif active is not None and active is not site:
            found += filter(None, [standby_problem(document, lag_of(active, site))])
            found += [] if site.is_mirrored else copy_warnings(Cluster(active.name, active.kafka, active.names), here)
        else:
            found += filter(None, [standby_problem(document, [])])
    return found


def standby_problem(document: dict[str, Any], lags: list[dict[str, Any]]) -> str:
    """Why a standby could not take over now, or "". The limits for its lag are those of a switchover."""
    name, running = document["site"], sum(row["lives"] is True for row in document["voters"])
    records = max((row["records"] or 0 for row in lags), default=0)
    age_ms = max((row["age_ms"] for row in lags), default=0)
    lag = f"{counted(records, 'record', grouped=True)} ({age_ms / 1000:.0f} s) behind"
    if running < document["quorum"]:
        return (
            f"the standby {name} cannot take over: it has {counted(running, 'running voter')}, needs "
            f"{document['quorum']}, and is {lag}; start it with 'finality serve --site {name}'"
        )
    if records > MOST_BEHIND or age_ms > MOST_AGE_MS:
        return f"the standby {name} is {lag}; check its copier, and see 'finality site lag'"
    return ""
