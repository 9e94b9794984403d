"""Promise 9: neither the order of the reports nor a restart changes the final verdicts or the standing misses.

These checks compare two plays of one tape. They never decide which of two answers is right.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from promises.judge.output_topic import verdict_of
from promises.judge.results import is_placeholder
from promises.model import TENANTS
from promises.views import TROUBLED

_OUTCOME = ("last outcome", "neither")


class Difference(NamedTuple):
    """`subject` is a job's key without its tenant, or the name of a series."""

    symptom: str
    tenant: str
    subject: str
    usual: str
    other: str


def order_changes_nothing(views):
    """The first tenant got the reports in order, and the second one got the same reports in disorder."""
    in_order, disordered = TENANTS
    return _differences(_answers(views, in_order), _answers(views, disordered), "the order", disordered)


def restart_changes_nothing(views, restarted, kind):
    found = []
    for tenant in TENANTS:
        found += _differences(_answers(views, tenant), _answers(restarted, tenant), f"a {kind}", tenant)
    return found


def _answers(views, tenant):
    """The verdict of each run, and what stands in each series. A slot and its late run are known by the run's key."""
    rows = [row for row in views.report if row.tenant == tenant and row.verdict != "neither"]
    verdicts = {}
    for row in rows:
        verdicts.setdefault(_subject(row.keys[-1]), []).append(row.verdict)
    names = {series["name"] for series in views.series if series["tenant"] == tenant and series["status"] in TROUBLED}
    alerts = {name: views.firing(tenant, name) for alert in views.alerts for name in alert["affected"]}
    published = [entry for key, entry in (views.outcomes or {}).items() if key.startswith(f"{tenant}/")]
    own = [entry for entry in published if not is_placeholder(entry["job"]) and verdict_of(entry) != "neither"]
    return {
        "last outcome": {entry["job"].partition("/")[2]: verdict_of(entry) for entry in own},
        "verdict": {key: " and ".join(sorted(own)) for key, own in verdicts.items()},
        "status": {name.removeprefix(f"{tenant}/"): "failing or late" for name in names},
        "alert": {name: _standing(own) for name, own in alerts.items() if own},
    }


def _subject(key):
    """A slot that a late report has revealed has seconds in its key. It is the same slot as without them."""
    subject = key.partition("/")[2]
    return re.sub(r"(T\d\d:\d\d):\d\dZ", r"\1Z", subject) if is_placeholder(key) else subject


def _standing(alerts):
    """An incident counts the misses of several series together, and what joins it depends on the order of arrival."""
    is_alone = all(alert["series"] and alert["affected_count"] == 1 for alert in alerts)
    return f"firing for {sum(alert['jobs'] for alert in alerts)} runs" if is_alone else "firing"


def _differences(usual, other, cause, tenant):
    """A different verdict explains a different status or alert, so only the first kind of difference is returned."""
    for view, absent in (("verdict", "neither"), ("status", "not failing"), ("alert", "not firing"), _OUTCOME):
        found = []
        for subject in sorted(usual[view].keys() | other[view].keys()):
            answers = [one[view].get(subject, absent) for one in (usual, other)]
            if not _is_same(*answers):
                found.append(Difference(f"{view} depends on {cause}", tenant, subject, *answers))
        if found:
            return found
    return []


def _is_same(first, second):
    is_incident = "firing" in (first, second)
    return first == second or (is_incident and first.startswith("firing") and second.startswith("firing"))
