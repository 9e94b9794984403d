"""Acknowledgements of job alerts. An acknowledged alert is being handled by a person, so it gets no reminders."""

from __future__ import annotations

import msgspec

from finality.clock import rfc3339
from finality.core.note_collections import Collection, Expiry
from finality.features.alerts.alert_state import StoredAlert
from finality.site.audit.stored_changes import audited_as


class Acknowledgement(msgspec.Struct, frozen=True):
    """An acknowledgement. `opened` is when the alert opened, and `at` when it was acknowledged, both in ms UTC.

    `additions` is the alert's value at that time.
    """

    opened: int
    owner: str
    at: int
    comment: str = ""
    tenant: str = ""
    additions: int = 0

    def covers(self, alert: StoredAlert) -> bool:
        """Whether it still applies. An alert needs a new one after it has reopened, or gained another problem."""
        return (alert.opened, alert.additions) == (self.opened, self.additions)


ACKNOWLEDGEMENTS = Collection(
    "acknowledgement",
    Acknowledgement,
    key="ALERT",
    about="Who is handling a job alert",
    expiry=Expiry("30 days", lambda note, _: (note.at + 30 * 86_400_000) * 10**6),
    audit=audited_as(
        "acknowledgement",
        lambda ident, one: (
            one.tenant,
            ident,
            {"owner": one.owner, "comment": one.comment, "opened": rfc3339(one.opened * 10**6)},
        ),
    ),
)
