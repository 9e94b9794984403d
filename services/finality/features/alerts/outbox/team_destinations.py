"""Finds the destinations that teams have chosen for a miss or an alert."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from finality.core.series_aliases import NO_ALIASES, Aliases
from finality.features.alerts.alert_state import StoredAlert
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.receipts import Receiver
from finality.features.series.destinations import Choice, Subject, first_channel, is_destination, receiver_for


class TeamChoices(NamedTuple):
    """A snapshot of the destinations that teams have chosen for their series and contracts, by ID.

    The choices are not copied into misses, so a change applies at once.
    """

    choices: Mapping[str, Choice]
    aliases: Aliases = NO_ALIASES

    def of_miss(self, miss: Miss) -> set[str]:
        """Return the destinations of a miss.

        A route contains destinations only if the outbox added them while deriving one record from another.
        """
        derived = set(filter(is_destination, miss.route))
        if miss.cause == "BUDGET":
            return derived
        found = derived | self._of(miss.tenant, miss.contract, [miss.series])
        return {miss.last_resort} if miss.last_resort and not found and not self._has_declined(miss) else found

    def last_resort(self, miss: Miss, configured: Iterable[Receiver]) -> str:
        """Return the channel for a new miss that has no receiver and no destination, or "" if there is none."""
        options = {one.name: one.options for one in configured if one.options is not None}
        return "" if miss.cause == "BUDGET" or self._has_declined(miss) else first_channel(options, miss.tenant)[1]

    def _has_declined(self, miss: Miss) -> bool:
        """This is asked only about a miss without destinations, so any choice of its series is an empty one."""
        return any(
            one.ident in self.choices for one in Subject(miss.tenant, "series", miss.series).stored_as(self.aliases)
        )

    def of_condition(self, alert: StoredAlert) -> set[str]:
        """Return the destinations of an alert that has no records of misses, such as DRIFT."""
        if alert.is_summary:
            return set(filter(is_destination, alert.receivers))
        if alert.cause == "APPROVAL":
            return set()
        series = {alert.series, *alert.affected, *(job.series for job in alert.worst)}
        return self._of(alert.tenant, alert.contract, series)

    def receiver(self, tenant: str, destination: str, configured: Iterable[Receiver]) -> Receiver:
        """Return a destination as a receiver. It has no options if the tenant may not use it."""
        known = {one.name: one for one in configured}
        options = {name: one.options for name, one in known.items() if one.options is not None}
        through = known.get(receiver_for(options, tenant, destination), Receiver("", None))
        return through._replace(name=destination, renewed=0, is_chosen=lambda miss: destination in self.of_miss(miss))

    def _of(self, tenant: str, contract: str, series: Iterable[str]) -> set[str]:
        if not self.choices:
            return set()
        subjects = [Subject(tenant, "contract", contract), *(Subject(tenant, "series", name) for name in series)]
        found = filter(
            None, (self.choices.get(one.ident) for subject in subjects for one in subject.stored_as(self.aliases))
        )
        return {destination for choice in found for destination in choice.destinations}


NO_CHOICES = TeamChoices({})
