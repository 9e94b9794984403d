"""Selects the open job alerts that one page shows. A storm has thousands, and most of them are merged into a few."""

from __future__ import annotations

from typing import NamedTuple

from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.listing import Listed


class AlertSelection(NamedTuple):
    """The filters of a list of alerts. One that is "" is not applied.

    - `incident`: the ID of an alert, which is listed with those that are merged into it.
    - `series`, `contract`: those of a job. Its alerts are listed with those into which they are merged.
    """

    ident: str = ""
    incident: str = ""
    tenant: str = ""
    series: str = ""
    contract: str = ""
    has_merged: bool = True

    def takes(self, alert: StoredAlert) -> bool:
        """Whether an alert itself matches all filters."""
        merged_into = _merged_into(alert)
        if self.ident not in ("", alert.id) or (self.incident and self.incident not in (alert.id, merged_into)):
            return False
        if self.tenant not in ("", alert.tenant) or (merged_into and not self.has_merged):
            return False
        is_own = alert.series == self.series if alert.series else alert.contract == self.contract
        return not (self.series or self.contract) or is_own or self.series in alert.affected

    def among(self, rows: list[Listed]) -> list[Listed]:
        """Return the selected alerts, in the same order."""
        matching = [row.alert for row in rows if self.takes(row.alert)]
        wanted = {alert.id for alert in matching}
        if self.series or self.contract:
            wanted.update(map(_merged_into, matching))
        return [row for row in rows if row.alert.id in wanted]


def _merged_into(alert: StoredAlert) -> str:
    return alert.summary or alert.incident
