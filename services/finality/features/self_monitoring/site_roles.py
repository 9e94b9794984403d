"""Announces each takeover, and reports what keeps a site from being backed."""

from __future__ import annotations

from collections.abc import Iterator

from finality.core.alerts import SITE_TAKEOVER
from finality.core.backing import WITNESS
from finality.core.notes import Notes
from finality.features.alerts.notification import moment
from finality.features.self_monitoring.notifier import SYSTEM_ALERTS
from finality.features.self_monitoring.problem_grouping import MonitorProblem
from finality.host.active_site import ActiveSiteCheck, Epoch
from finality.site.parties import BACK_COMMAND, party_name

_NOTICE_MS = 900_000
_LATE_NOTICE_MS = 86_400_000  # A takeover that no monitor has announced is still news for this long.


def takeover_notice(epoch: Epoch | None, notes: Notes, now_ms: int) -> Iterator[MonitorProblem]:
    """Yield the notice of a recent takeover, at the site that it has made active."""
    if epoch is None or epoch.active.epoch == 1 or epoch.is_restore:
        return
    site = epoch.active.site
    began = f"{site} has been the active site since {moment(epoch.began_ms)}"
    text = f"{began}, after a planned switchover. Nothing was lost"
    if epoch.is_forced:
        text = (
            f"{began}, after a failover. Reports that only the other site has received count once its Kafka is back; "
            "see 'finality site status'"
        )
    notice = MonitorProblem(SITE_TAKEOVER, str(epoch.active.epoch), text)
    is_announced = SYSTEM_ALERTS.get(notes, f"{site}/{notice.group}", now_ms * 10**6) is not None
    if now_ms - epoch.began_ms < (_NOTICE_MS if is_announced else _LATE_NOTICE_MS):
        yield notice


def check_backing(active: ActiveSiteCheck) -> Iterator[MonitorProblem]:
    """Report an active site that is not backed, and a witness that cannot be used."""
    if active.backing is None:
        return
    troubles = {party: text for party, text in active.backing.troubles.items() if text}
    if active.is_here() and not active.is_backed():
        cause = "check that a quorum of its voters runs, and see their logs"
        epoch = active.epoch()
        if epoch is not None and any(row.grant.epoch > epoch.active.epoch for row in active.backing.sights.values()):
            cause = f"the other site has taken over. If this site was restored instead, run: {BACK_COMMAND}"
        elif len(troubles) > 1:
            cause = (
                f"it reaches neither {' nor '.join(map(party_name, troubles))}. The other site may have taken over; "
                f"if you are sure that it is stopped, run: {BACK_COMMAND}"
            )
        text = f"this site is not backed, so it publishes no outcome, sends no job alert and starts no action; {cause}"
        yield MonitorProblem("SITE_NOT_BACKED", "", text)
    if WITNESS in troubles:
        text = f"the witness cannot be used, so the loss of a site or a link would need a person: {troubles[WITNESS]}"
        yield MonitorProblem("WITNESS_UNAVAILABLE", "", text)
