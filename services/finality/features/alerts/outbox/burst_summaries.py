"""Sends one summary in place of many alerts when more than ten open for the series of a tenant within a minute.

Each alert is still listed. Alerts with different receivers get different summaries, and a summary ends with its last
member.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping

from finality.features.alerts.alert_state import ANY_CONTRACT, WORST, StoredAlert, ident_of
from finality.features.series.profile import combined

_MAX_SINGLE = 10
_WINDOW_MS = 60_000
_MAX_MEMBERS = 10_000  # A summary must fit into one Kafka record.


class Bursts:
    """Remembers the alerts that opened in the last minute."""

    def __init__(self) -> None:
        self._times: dict[str, deque[int]] = {}
        self._loose: dict[str, dict[str, int]] = {}  # those that are in no summary, by tenant
        self._summaries: dict[tuple[object, ...], str] = {}

    def opened(self, ident: str, alert: StoredAlert) -> None:
        """Count a newly opened series alert towards its tenant's burst threshold."""
        self._times.setdefault(alert.tenant, deque(maxlen=_MAX_SINGLE + 1)).append(alert.opened)
        self._loose.setdefault(alert.tenant, {})[ident] = alert.opened

    def absorb(
        self, alerts: dict[str, StoredAlert], now_ms: int, audience: Callable[[str], tuple[str, ...]]
    ) -> dict[str, list[str]]:
        """Put the unsent alerts of each burst into summaries, and return the new members of each summary."""
        added: dict[str, list[str]] = {}
        for tenant, loose in list(self._loose.items()):
            recent = {ident: at for ident, at in loose.items() if now_ms - at <= _WINDOW_MS and ident in alerts}
            times = self._times[tenant]
            if recent and (len(times) <= _MAX_SINGLE or now_ms - times[0] > _WINDOW_MS):
                self._loose[tenant] = recent
                continue
            del self._loose[tenant]
            for ident in recent:
                alert = alerts[ident]
                if not any(told.open for told in alert.deliveries.values()) and (receivers := audience(ident)):
                    alert.summary = self._summary(alerts, alert, receivers, now_ms)
                    added.setdefault(alert.summary, []).append(ident)
        for key, members in added.items():
            alerts[key].members = tuple(dict.fromkeys((*alerts[key].members, *members)))
        return added

    def _summary(
        self, alerts: dict[str, StoredAlert], alert: StoredAlert, receivers: tuple[str, ...], now_ms: int
    ) -> str:
        kind = alert.tenant, receivers, alert.has_misses
        found = alerts.get(self._summaries.get(kind, ""))
        if (
            found is None
            or not found.is_open
            or now_ms - found.last_added_ms > _WINDOW_MS
            or found.count >= _MAX_MEMBERS
        ):
            key = ident_of(alert.tenant, ANY_CONTRACT, alert.cause, f"{alert.id} {alert.turn}", receivers)
            found = StoredAlert(
                alert.tenant, ANY_CONTRACT, alert.cause, key, turn=1, opened=now_ms, receivers=receivers
            )
            alerts[key], self._summaries[kind], found.has_misses = found, key, alert.has_misses
            found.profile = alert.profile
        found.profile = combined([found.profile, alert.profile])
        found.additions += 1
        found.last_added_ms, found.remind = now_ms, min(filter(None, (found.remind, alert.remind)), default=0)
        return found.id


def drop_ended_members(ident: str, summary: StoredAlert, alerts: Mapping[str, StoredAlert]) -> None:
    """Remove ended alerts from a summary, and show one run from each of the first few remaining ones."""
    known = {key: alerts[key] for key in summary.members if key in alerts}
    summary.most = max(summary.most, len(known))
    summary.members = tuple([key for key, one in known.items() if one.is_open and one.summary == ident])
    summary.worst = tuple([known[key].worst[0] for key in summary.members[:WORST] if known[key].worst])
