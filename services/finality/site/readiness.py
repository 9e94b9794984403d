"""Decides from a site's status whether it has a quorum, and whether it could take over. It does no I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from finality.core.plurals import counted
from finality.site.status_lines import is_access_denied, quorum_advice
from finality.site.takeover.failback import MAX_AGE_MS, MAX_BEHIND
from finality.site.takeover.preconditions import FIRST_FOLD


class Verdict(NamedTuple):
    """The state of a site. `text` is its part of the summary, so it names no server and no job.

    `advice` says what to do if the state is a problem that nothing else in the status reports.
    """

    text: str
    advice: str = ""


def active_verdict(document: Mapping[str, Any]) -> Verdict:
    """Return the state of the site that the newest control topic names as active."""
    name = document["site"]
    if _is_denied(document):
        return Verdict(f"{name} is the active site, but its status cannot be read with these credentials")
    if document["unreachable"]:
        return Verdict(f"{name} is the active site, but it is unavailable")
    if document["role"] != "active" or document["quorum"] is None:
        return Verdict(f"{name} is still taking over", "if that lasts, check its voters")
    if missing := _missing_quorum(document):
        return Verdict(f"{name} is active, but decides no outcomes, because {missing.text}", missing.advice)
    return Verdict(f"{name} is active")


def why_nothing_is_certified(documents: Sequence[Mapping[str, Any]]) -> str:
    """Return the state of the active site if that keeps it from certifying outcomes, or else ""."""
    for document in documents:
        is_working = document["role"] != "active" or _is_denied(document)
        if not is_working and (document["unreachable"] or (document.get("quorum") and _missing_quorum(document))):
            return active_verdict(document).text
    return ""


def standby_verdict(
    document: Mapping[str, Any], lags: Sequence[Mapping[str, Any]] | None, is_mirrored: bool = False
) -> Verdict:
    """Return whether a site other than the active one could take over now.

    `lags` are the rows of `lag_of`, or None if the lag is unknown. Their limits are those of a switchover.
    """
    name = document["site"]
    if _is_denied(document):
        return Verdict(f"whether {name} could take over cannot be read with these credentials")
    if document["unreachable"]:
        return Verdict(f"{name} is unavailable and cannot take over")
    if document["role"] == "archive" and any(row["lives"] for row in document["voters"]):
        advice = "they keep deciding outcomes for as long as they cannot reach the active site, so stop them"
        return Verdict(f"{name} is an archive and cannot take over, but its voters still run", advice)
    if document["role"] == "archive":
        return Verdict(f"{name} is an archive and cannot take over")
    if document["quorum"] is None:
        advice = f"run 'finality site add {name}', or delete it from the configuration"
        return Verdict(f"{name} is not part of the installation", advice)
    if document["role"] == "active":
        return Verdict(f"{name} is still handing over", "if that lasts, check its voters")
    if missing := _missing_quorum(document):
        return Verdict(f"the standby {name} cannot take over, because {missing.text}", missing.advice)
    if lagging := _excess_lag(lags or ()):
        return Verdict(f"the standby {name} {lagging}", "check its copier, and see 'finality site lag'")
    if is_mirrored:
        text = f"the standby {name} cannot take over, because an external mirror feeds it"
    elif document["fold"] < FIRST_FOLD:
        text = f"the standby {name} cannot take over until the upgrade is complete"
    else:
        text = f"the standby {name} could take over now"
    if lags is None:
        return Verdict(f"{text} (its replication lag is unknown)", "check the active site")
    return Verdict(text)


def _is_denied(document: Mapping[str, Any]) -> bool:
    return bool(document["unreachable"]) and all(map(is_access_denied, document["unreachable"]))


def _missing_quorum(document: Mapping[str, Any]) -> Verdict | None:
    """Return why too few voters are running and have caught up, or None if they form a quorum."""
    quorum = document["quorum"]
    ready = [row["voter"] for row in document["voters"] if row["lives"] and not row["catching_up"]]
    if len(ready) >= quorum:
        return None
    quarantined = {alert["replica"] for alert in document["alerts"] if alert["name"] == "QUARANTINED"}
    if stopped := sorted(quarantined.intersection(row["voter"] for row in document["voters"]).difference(ready)):
        return Verdict(f"its quorum needs the quarantined {' or '.join(stopped)}", "see its system alert")
    pending = [row for row in document["voters"] if row["catching_up"]]
    advice = quorum_advice(document["site"], quorum - len(ready), [row["voter"] for row in pending])
    if len(ready) + len(pending) < quorum:
        return Verdict(f"it has {counted(len(ready) + len(pending), 'running voter')} and needs {quorum}", advice)
    nearest = min(pending, key=lambda row: (row["behind"] is None, row["behind"]))
    behind = f" ({counted(nearest['behind'], 'entry', 'entries', grouped=True)} behind)" if nearest["behind"] else ""
    return Verdict(f"its voter {nearest['voter']} is still catching up{behind}", advice)


def _excess_lag(lags: Sequence[Mapping[str, Any]]) -> str:
    """Describe a replication lag at which a switchover would be refused, or return ""."""
    records = max((row["records"] or 0 for row in lags), default=0)
    age_ms = max((row["age_ms"] for row in lags), default=0)
    if any(row["place"] == 0 and row["records"] for row in lags):
        return "has partitions to which nothing was replicated yet"
    if records <= MAX_BEHIND and age_ms <= MAX_AGE_MS:
        return ""
    if any(row["records"] is None for row in lags):
        return f"is {age_ms / 1000:.0f} s behind"
    return (
        f"is {counted(records, 'record', grouped=True)} ({age_ms / 1000:.0f} s) behind, which a failover would strand"
    )
