"""Defines the problems that self-monitoring detects, and groups them so that one outage opens one alert.

Unreachable Kafka, stalled certification, held log time and a lost probe share one alert. Each component, receiver and
source has its own, up to five with the same problem. Any further ones share one more alert. A disabled receiver and a
quarantined voter are reported within a minute.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import msgspec

from finality.core.log.ticks import covers

_MAX_EACH = 5  # alerts of one name; further findings share one more alert
_WAIT_S = 90
_SHORT_WAITS_S = {
    "RECEIVER_DISABLED": 0,
    "QUARANTINED": 0,
    "DEAD_LETTERS": 0,
    "COMPONENT_STALLED": 30,  # It has already lasted for minutes, but is still reported briefly after an outage.
    "DUPLICATE_VOTER": 30,
    "KAFKA_UNREACHABLE": 60,
    "SITE_SILENT": 60,
    "SITE_NOT_BACKED": 60,
    "SITE_TAKEOVER": 0,
    "COMMANDS_STRANDED": 0,
    "FAILOVER_BLOCKED": 30,
    "STANDBY_MISSING": 30,  # The voters report this and the next one only once they have lasted for a minute.
    "REJOIN_BLOCKED": 30,
}
# All of these mean that outcomes are not being decided. An earlier one explains the later ones.
_OUTAGE = ("KAFKA_UNREACHABLE", "SITE_NOT_BACKED", "STALLED", "LOG_TIME_HELD", "PROBE_LOST")
_BY_SUBJECT = (
    "COMPONENT_FAILED",
    "COMPONENT_STALLED",
    "COMPONENT_STOPPED",
    "DEAD_LETTERS",
    "RECEIVER_DISABLED",
    "RECEIVER_FAILING",
    "SITE_SILENT",
)
_NEED_BACKING = (("COMPONENT_STOPPED", "validator"), ("COMPONENT_STOPPED", "api"))
_LATE_REPORTS = ("SOURCE_BEHIND", "COLLECTOR_BEHIND")


class MonitorProblem(msgspec.Struct, frozen=True):
    """A problem that a monitor found.

    `name` is the name of the system alert, `subject` is the affected part, and `text` says what to do.
    `cause` is the code of what a stalled partition waits for, such as REDIS, or the site that is unavailable.
    `since` is set only for a team's destination, and is when it began to fail in ms UTC, or 0.
    """

    name: str
    subject: str
    text: str
    cause: str = ""
    since: int | None = None

    @property
    def wait_s(self) -> int:
        """How many seconds the problem must last before it opens an alert. A restart or a switchover takes less."""
        return _SHORT_WAITS_S.get(self.name, _WAIT_S)

    @property
    def hides_misses(self) -> bool:
        """Whether a miss may go unnoticed, or be missing from an output, while this problem lasts."""
        if self.name == "COMPONENT_STALLED":
            return True
        if self.name.startswith("COMPONENT_"):
            return self.subject in ("api", "validator", "projector", "index", "collector", "kubernetes")
        return self.name in (*_OUTAGE, *_LATE_REPORTS, "TASK_FAILED")

    def holds_jobs_of(self, tenant: str, source: str) -> bool:
        """Whether this problem delays the reports of the tenant's jobs from `source`."""
        is_intake = (self.name, self.subject) == ("COMPONENT_STOPPED", "api")
        return is_intake or (self.name == "SOURCE_BEHIND" and covers(self.subject, tenant, source))

    @property
    def group(self) -> str:
        """The key under which related problems share one system alert."""
        if self.name in _OUTAGE:
            return "outcomes"
        if self.name == "SITE_UNAVAILABLE":  # It shares the alert of SITE_SILENT.
            return f"site/{self.cause}"
        if self.name == "STANDBY_MISSING":  # So does this one, which keeps it open until the standby works.
            return f"site/{self.subject}"
        if self.name == "SITE_TAKEOVER":
            return f"takeover/{self.subject}"
        if self.name == "COMPONENT_BUSY":  # An open alert keeps its text, so a component that then stops needs another.
            return f"busy/{self.subject}"
        if self.name in (*_BY_SUBJECT, *_LATE_REPORTS):
            return f"{self.name.partition('_')[0].lower()}/{self.subject}"
        return self.name.lower()


def _without_explained(findings: list[MonitorProblem]) -> list[MonitorProblem]:
    """Leave out the stalled stages and the probe that only wait for the end of an outage with an alert of its own."""
    if any(row.group == "component/index" for row in findings):
        findings = [row for row in findings if row.name != "PROBE_LOST"]
    names = {row.name for row in findings}
    if "SITE_NOT_BACKED" in names:  # The validator then stands by, and the API may have no site to store reports at.
        findings = [row for row in findings if (row.name, row.subject) not in _NEED_BACKING]
    explained = {"copier"} if "SITE_SILENT" in names else set()
    if "KAFKA_UNREACHABLE" in names:
        explained |= {row.subject for row in findings}
    return [row for row in findings if row.name != "COMPONENT_STALLED" or row.subject not in explained]


def group_findings(findings: Iterable[MonitorProblem]) -> dict[str, MonitorProblem]:
    """Group problems by the system alert that they share, and return the problem that best explains each group.

    Destinations are limited apart from receivers, oldest first, so that a new failure ends no other alert.
    """
    groups: dict[str, MonitorProblem] = {}
    counts: Counter[tuple[str, bool]] = Counter()
    for row in sorted(
        _without_explained(list(findings)),
        key=lambda row: (_OUTAGE.index(row.name) if row.name in _OUTAGE else 0, row.since or 0, row.subject),
    ):
        if row.group in groups:
            continue
        kind = (row.name, row.since is None)
        counts[kind] += 1
        if counts[kind] <= _MAX_EACH:
            groups[row.group] = row
        else:
            text = f"more than {_MAX_EACH} parts have this problem. For example, {row.text}"
            groups.setdefault(row.name.lower(), MonitorProblem(row.name, "", text))
    return groups
