"""Silences, which suppress notifications for matching alerts for a time, with an owner and a reason.

They are stored in the notes. Misses during a silence are recorded as usual, and those that are still failing are
notified when it ends.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from datetime import UTC
from functools import lru_cache

import msgspec

from finality.core.contracts.glob import Glob
from finality.core.errors import UsageError
from finality.core.note_collections import Collection, Expiry, Limit
from finality.core.notes import Notes
from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.notification import iso
from finality.features.series.profile import NO_PROFILE, Profile
from finality.features.series.recurring_times import every_of
from finality.site.audit.stored_changes import audited_as
from finality.sources.reading.times import zone_of

SILENCE = "silence"  # kind of note
_glob = lru_cache(1_000)(Glob)
_every = lru_cache(1_000)(every_of)


class Silence(msgspec.Struct, frozen=True, omit_defaults=True):
    """A silence.

    - `tenant`, `contract`: glob patterns.
    - `begins`, `ends`: ms UTC. `ends` is 0 if it never ends.
    - `every`, `zone`: when it recurs, or "" if it does not. `lasts` is the length of each recurrence in ms.
    - `series`: the exact name of the one series whose alerts it covers, or "" for all.
    """

    tenant: str
    contract: str
    reason: str
    owner: str
    begins: int
    ends: int = 0
    every: str = ""
    zone: str = "UTC"
    lasts: int = 0
    series: str = ""
    alert: str = ""  # If set, it covers all of the alert with this ID, and nothing else.
    series_owner: str = ""
    labels: dict[str, str] = {}

    def covers_profile(self, profile: Profile) -> bool:
        """Whether a series has the owner and the labels that the silence is limited to."""
        return profile.matches([self.series_owner] if self.series_owner else (), self.labels)

    def check_patterns(self) -> None:
        """Raise if a stored pattern cannot be used."""
        _glob(self.tenant)
        _glob(self.contract)

    def covers(self, tenant: str, contract: str) -> bool:
        """Whether the silence's patterns match this tenant and contract."""
        return self.covers_tenant(tenant) and _glob(self.contract).matches(contract)

    def covers_series(self, names: Container[str]) -> bool:
        """Whether the silence concerns the series that has these names."""
        return not self.series or self.series in names

    def covers_tenant(self, tenant: str) -> bool:
        """Whether the silence's tenant pattern matches this tenant."""
        return _glob(self.tenant).matches(tenant)

    def until(self, now_ms: int) -> int:
        """Return when the current period of silence ends, in ms UTC, or 0 if the silence is not active."""
        if now_ms < self.begins or 0 < self.ends <= now_ms:
            return 0
        if not self.every:
            return self.ends
        try:
            end = _every(self.every).latest(now_ms, zone_of(self.zone) or UTC) + self.lasts
        except UsageError:  # The time zone is unknown on this machine.
            return 0
        end = min(end, self.ends) if self.ends else end
        return end if now_ms < end else 0


def _describe(ident: str, silence: Silence) -> tuple[str, str, dict[str, object]]:
    times = {name: iso(at) for name, at in (("begins", silence.begins), ("ends", silence.ends)) if at}
    return silence.tenant, ident, {**msgspec.to_builtins(silence), **times}


SILENCES = Collection(
    SILENCE,
    Silence,
    key="ID",
    about="A silence of job alerts",
    expiry=Expiry("Until the silence ends", lambda silence, _: silence.ends * 10**6),
    limit=Limit(
        500, "silences", "end some of them first", per_tenant=True, remark="A pattern of tenants counts as one tenant."
    ),
    audit=audited_as(SILENCE, _describe),
)


def silences_of(notes: Notes, now_ms: int) -> Mapping[str, Silence]:
    """Return the silences that have not expired, by ID."""
    return SILENCES.all(notes, now_ms * 10**6)


def silence_over(
    silences: Mapping[str, Silence],
    tenant: str,
    contract: str,
    now_ms: int,
    names: Container[str] = (),
    alerts: tuple[str, ...] = (),
    profile: Profile = NO_PROFILE,
) -> str:
    """Return the ID of an active silence that covers a series with these names, or one of `alerts`, or ""."""
    found = (
        ident
        for ident, row in silences.items()
        if (row.alert in alerts if row.alert else row.covers_series(names) and row.covers(tenant, contract))
        and row.covers_profile(profile)
        and row.until(now_ms)
    )
    return next(found, "")


def silence_of_alert(
    silences: Mapping[str, Silence],
    alert: StoredAlert,
    now_ms: int,
    ids: tuple[str, ...],
    aliases: Aliases = NO_ALIASES,
) -> str:
    """Return the ID of an active silence if every series of the alert is silenced, or "". `ids` are the alert's IDs."""
    if not silences:
        return ""

    def silence_of(series: str) -> str:
        names = aliases.names(alert.tenant, series)
        return silence_over(silences, alert.tenant, alert.contract, now_ms, names, ids, alert.profile)

    found = [silence_of(one) for one in alert.all_series or ("",)]
    return found[0] if all(found) else ""
