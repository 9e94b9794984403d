"""Records in the active site's control topic that the events of its failover were recovered.

The record outlives the old site's topics, so a later loss of that site is not mistaken for a loss of events.
"""

from __future__ import annotations

import time
from contextlib import closing

import msgspec

from finality.core.alerts import COMMANDS_STRANDED
from finality.core.errors import DependencyError, IntegrityFault
from finality.core.log.control_topic import RECOVERED, ControlLog, Recovery
from finality.core.records import KIND
from finality.host.active_site import Epoch
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.errors import TopicAbsent
from finality.kafka.client.read_to_end import describe
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.site.fork.query_sites import fork_of
from finality.site.fork.report import Takeover, changed_outcomes, open_records, takeover_of
from finality.site.open_site import OpenSite, open_site

_TIMEOUT_S = 10.0
_TURN_S = 30.0  # Each further voter leaves the comparison to the one before it for this long.
_RECHECK_S = 60.0
_GONE_S = 600.0
_REMINDER_MS = 86_400_000  # A person may decide that a stranded command no longer applies.


class RecoveryWatch:
    """Compares both sites after a failover until nothing is left to recover. `turn` is the voter's place."""

    def __init__(self, turn: int) -> None:
        self._delay_s = turn * _TURN_S
        self._epoch = 0
        self._done_in = 0
        self._check_at_s: float | None = None
        self._goals: dict[tuple[str, int], int] | None = None  # the last unread source offsets at the first contact

    def is_pending(self, epoch: Epoch) -> bool:
        """Whether the failover that began this epoch may have left something to recover."""
        return epoch.is_forced and epoch.active.epoch != self._done_in

    def step(self, site: OpenSite, control: ControlLog) -> None:
        """Check the latest takeover if it was a failover to this site. Raises while the old site cannot be read."""
        takeover = takeover_of(site.genesis_value, control.commands) if control.is_forced else None
        if takeover is None or takeover.sides.old.site not in site.context.sites.keys() - {site.name}:
            self._done_in = control.last[0]
            return
        if takeover.epoch != self._epoch:
            self._epoch = takeover.epoch
            self._check_at_s = self._goals = None
        known = control.recoveries.get(takeover.epoch)
        old = takeover.sides.old.site
        if known is not None and not (known.has_commands and time.time_ns() // 10**6 < known.at_ms + _REMINDER_MS):
            FAILURES.resolve(COMMANDS_STRANDED, old)
            self._done_in = takeover.epoch
            return
        if known is not None:
            text = (
                f"a command, such as a change of a contract, reached only {old} before the failover; run 'finality "
                "site fork', and repeat each command that it lists"
            )
            FAILURES.report(COMMANDS_STRANDED, old, text, _RECHECK_S)
        if self._check_at_s is not None and time.monotonic() < self._check_at_s:
            return
        try:
            self._compare(site, takeover, known)
        except IntegrityFault, TopicAbsent:  # The old records are gone, or the histories need a person.
            self._check_at_s = time.monotonic() + _GONE_S

    def _compare(self, site: OpenSite, takeover: Takeover, known: Recovery | None) -> None:
        old = open_site(site.context, *takeover.sides.old)
        describe(old.kafka, old.names.topic("input"))  # This is cheaper than a comparison, and fails as well.
        if self._check_at_s is None and self._delay_s:
            self._check_at_s = time.monotonic() + self._delay_s
            return
        self._check_at_s = time.monotonic() + (_RECHECK_S if known else 0.0)
        report, _ = fork_of(site.context, takeover.epoch)
        if not report["complete"]:
            return
        unread = {(row["topic_id"], row["partition"]): row for row in report["unread"]}
        if self._goals is None:  # Producers may keep sending to the old site, and those events are not stranded.
            self._goals = {place: row["last"] for place, row in unread.items()}
        records, commands = open_records(report)
        if records or any(row["first"] <= self._goals.get(place, -1) for place, row in unread.items()):
            return
        if known is None or not commands:
            _append(site, Recovery(takeover.epoch, time.time_ns() // 10**6, changed_outcomes(report), bool(commands)))
            SERVICE_LOG.event("stranded_recovered", f"the events that were stranded at {old.name} are recovered")


def _append(site: OpenSite, recovery: Recovery) -> None:
    with closing(KafkaAppender(site.kafka, site.names.control, message_timeout_s=_TIMEOUT_S)) as appender:
        appender.append(0, None, msgspec.json.encode(recovery), ((KIND, RECOVERED),))
        if appender.flush(_TIMEOUT_S) or any(report.error for report in appender.poll()):
            raise DependencyError(f"{site.names.control} did not accept the record of a recovery")
