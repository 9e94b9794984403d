"""Switches an upgraded installation to the newest fold version, once all of its processes know that version.

Every voter's process watches, because any other service is optional. At the active site, the first upgraded voter sends
the command and raises the alert. Nothing is stored, so a restart of that voter starts the waiting times again.
"""

from __future__ import annotations

from collections.abc import Callable

from finality.core.alerts import FOLD_SWITCH_BLOCKED
from finality.core.errors import FinalityError
from finality.core.interfaces import Clock
from finality.core.log.accept_blocks import LogTip
from finality.core.log.commands import CommandRecord
from finality.core.log.genesis import FOLD_VERSION
from finality.kafka.send_command import read_control
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.site.active_site import give_command
from finality.site.audit.actor import acting_as
from finality.site.changes.fold_readiness import Readiness, is_postponed, readiness_of
from finality.site.changes.process_reports import EVERY_S
from finality.site.open_site import OpenSite
from finality.site.status import tips_of

READY_S = 600.0  # An operator can still roll back during this time.
ALERT_AFTER_S = 3_600.0
_FIRST_PAUSE_S = 0.5  # The pause doubles, so that a site in one process switches soon after its first report.
_ALERT_LASTS_S = 120.0  # The alert ends if this process can no longer check its cause.
_CONTROL = "control topic"


class AutomaticFoldSwitch:
    """Watches on behalf of `voter`. `is_whole_site` means that this process runs every component of its site."""

    def __init__(self, open_own: Callable[[], OpenSite], voter: str, is_whole_site: bool, clock: Clock) -> None:
        self._open_own = open_own
        self._voter = voter
        self._is_whole_site = is_whole_site
        self._clock = clock
        self._is_done = False
        self._pause_s = _FIRST_PAUSE_S
        self._check_at_s = 0.0
        self._ready_since_s: float | None = None
        self._blocked_since_s: dict[str, float] = {}
        self._alerts: dict[str, str] = {}

    def step(self) -> None:
        """Check the processes if that is due, and send the command once they have been ready for long enough."""
        now_s = self._clock.monotonic_ns() / 1e9
        if self._is_done or now_s < self._check_at_s:
            return
        self._check_at_s = now_s + self._pause_s
        self._pause_s = min(2 * self._pause_s, EVERY_S)
        try:
            alerts = self._check(now_s)
        except FinalityError:  # Other alerts report that this site's own Kafka is unreachable.
            self._ready_since_s = None
            return
        for subject in self._alerts.keys() - alerts.keys():
            FAILURES.resolve(FOLD_SWITCH_BLOCKED, subject)
        for subject, reason in alerts.items():
            text = f"the site cannot switch to fold version {FOLD_VERSION}, because {reason}"
            FAILURES.report(FOLD_SWITCH_BLOCKED, subject, text, _ALERT_LASTS_S)
        self._alerts = alerts

    def _check(self, now_s: float) -> dict[str, str]:
        """Return the reason for each alert that should be open, by subject."""
        site = self._open_own()
        if site.genesis.fold_version >= FOLD_VERSION or (tip := tips_of(site)[0]).fold >= FOLD_VERSION:
            self._is_done = True
            return {}
        found = readiness_of(site, tip.sites, self._clock.wall_ns() // 10**6)
        if is_postponed(tip.fold, found.reports):
            self._ready_since_s = None
            self._blocked_since_s = {}
            return {}
        reasons = {f"{row.site}/{row.subject}": row.text for row in found.obstacles}
        self._blocked_since_s = {subject: self._blocked_since_s.get(subject, now_s) for subject in reasons}
        if reasons:
            self._ready_since_s = None
        elif self._ready_since_s is None:
            self._ready_since_s = now_s
        if not self._is_chosen(site, tip, found):
            return {}
        if self._ready_since_s is not None:
            is_alone = self._is_whole_site and len(found.reports) == 1
            return self._send(site) if is_alone or now_s - self._ready_since_s >= READY_S else {}
        return {
            subject: f"{text}; upgrade or start it, or see docs/operate/UPGRADE.md if it is lost"
            for subject, text in reasons.items()
            if now_s - self._blocked_since_s[subject] >= ALERT_AFTER_S
        }

    def _is_chosen(self, site: OpenSite, tip: LogTip, found: Readiness) -> bool:
        rule = tip.voters_of(site.name)
        if rule is None or tip.active != site.home:
            return False
        upgraded = {row.voter for row in found.reports if row.site == site.name and row.fold >= FOLD_VERSION}
        return self._voter == next((voter for voter in rule.voters if voter in upgraded), self._voter)

    def _send(self, site: OpenSite) -> dict[str, str]:
        if read_control(site.kafka, site.names).fold >= FOLD_VERSION:  # The voters have not certified it yet.
            return {}
        try:
            with acting_as(f"voter {self._voter}"):
                give_command(site, lambda epoch, number: CommandRecord(epoch, number, "fold", fold=FOLD_VERSION))
        except FinalityError as error:
            return {_CONTROL: f"{error}; if a permission is missing, run 'finality setup apply --acls'"}
        SERVICE_LOG.event("fold_switch", f"every process is ready, so the site switches to fold version {FOLD_VERSION}")
        return {}
