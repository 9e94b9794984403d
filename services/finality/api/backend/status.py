"""The store of Finality's own state: the sites, their failovers and drills, and the dead letters."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor
from typing import Any, NamedTuple

from finality.api.backend.freshness import Freshness, report_stale
from finality.api.backend.notes import NoteStore
from finality.core.errors import FinalityError
from finality.core.results.dead_letter import Letter
from finality.features.topics.existing_topics import ExistingTopics
from finality.features.topics.source_versions import Catalog
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.replay_dead_letters import Sent, reoffer, source_topics
from finality.runtime.cached_results import TIMEOUT_S, KeptAnswer
from finality.settings import Context
from finality.site.dead_letters import NewestLetters, letters_of
from finality.site.fork import takeovers_of
from finality.site.open_site import OpenSite
from finality.site.roles import statuses_of

_RECENT_LETTERS = 10_000  # The dashboard keeps this many of all tenants.
_RECENT_TAKEOVERS = 5
_SITES_FRESH_S = 5.0
_SITES_WAIT_S = 25.0  # A silent site alone takes 8 seconds, and the dashboard waits for 30.
_FORK_WAIT_S = 5.0  # After this time, the status calls what a failover left behind unknown.
_LETTERS_FRESH_S = 10.0
_TAKEOVERS_FRESH_S = 60.0  # Each refresh reads both sites' logs after the point where they diverged.
_BROKERS_S = 2.0  # A request waits this long for the brokers of another site.


class DeadLetterTopics(NamedTuple):
    """The topics from which dead letters can come, each by its ID."""

    names: Mapping[str, str] = {}
    owners: Mapping[str, set[str]] = {}  # The tenants whose Sources read an existing topic.
    prefix: str = ""  # The names of Finality's own source topics start with this.


class StatusStore:
    """Reads site status, failovers and dead letters from Kafka and Redis on every call."""

    def __init__(self, settings: Callable[[], Context], open_site: Callable[[], OpenSite], notes: NoteStore) -> None:
        self._settings = settings
        self._open_site = open_site
        self._notes = notes

    def sites(
        self, name: str = "", freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S
    ) -> list[dict[str, Any]]:
        """Return the status of one site or of all. The document of a site says which of its servers are unreachable."""
        settings = self._settings()
        if name:
            settings.site(name)
        return statuses_of(settings, [name] if name else list(settings.sites), self._latest_takeovers)

    def _latest_takeovers(self) -> list[dict[str, Any]]:
        return takeovers_of(self._settings(), 1)

    def unreachable_sites(self) -> list[str]:
        """Return the sites whose Kafka does not respond."""
        unreachable = []
        for name, site in self._settings().sites.items():
            try:
                greet(KafkaSettings.of(site.kafka), _BROKERS_S)
            except FinalityError:
                unreachable.append(name)
        return unreachable

    def takeovers(self) -> list[dict[str, Any]]:
        """Return the latest switchovers and failovers."""
        return takeovers_of(self._settings(), _RECENT_TAKEOVERS)

    def existing_topics(self) -> ExistingTopics:
        """Return the topics that Sources read or once read."""
        settings = self._settings()
        catalog = self._notes.catalog(settings, Freshness.CURRENT) if settings.topics.allow else Catalog((), ())
        return ExistingTopics(self._open_site(), catalog)

    def source_topics(self) -> dict[str, str]:
        """Return the names of Finality's own source topics by ID."""
        site = self._open_site()
        return source_topics(site.kafka, site.names.raw(""))

    def dead_letters(
        self, freshness: Freshness = Freshness.RECENT, partition: int | None = None
    ) -> tuple[Iterable[Letter], DeadLetterTopics]:
        """Return the dead letters of one partition or of all, ordered by position, and their topics."""
        return letters_of(self._open_site(), None if partition is None else iter([partition])), self._letter_topics()

    def _letter_topics(self) -> DeadLetterTopics:
        existing = self.existing_topics()
        owners = {topic: existing.tenants_of(topic) for topic in existing.names}
        return DeadLetterTopics(self.source_topics() | existing.names, owners, self._open_site().names.raw(""))

    def resend(
        self, letters: Iterable[Letter], topic: str, again: bool, headers: list[tuple[str, bytes]]
    ) -> list[Sent]:
        """Send the records of dead letters to this source topic, or to their own if it is empty."""
        return reoffer(self._open_site().kafka, letters, self.source_topics(), topic, again, headers)


class FollowedStatusStore(StatusStore):
    """Caches the results that the dashboard polls every few seconds."""

    def __init__(
        self, settings: Callable[[], Context], open_site: Callable[[], OpenSite], notes: NoteStore, pool: Executor
    ) -> None:
        super().__init__(settings, open_site, notes)
        self._sites = KeptAnswer("sites", super().sites, pool, _SITES_FRESH_S)
        self._takeovers = KeptAnswer("takeovers", super().takeovers, pool, _TAKEOVERS_FRESH_S)
        self._newest_letters = NewestLetters(_RECENT_LETTERS)
        self._letters = KeptAnswer("dead letters", self._read_letters, pool, _LETTERS_FRESH_S)

    def sites(
        self, name: str = "", freshness: Freshness = Freshness.RECENT, timeout_s: float = _SITES_WAIT_S
    ) -> list[dict[str, Any]]:
        """Return the status of one site or of all. With `Freshness.RECENT`, it is cached.

        A cached status expires during an outage, because an old one would mislead.
        """
        if name or freshness is not Freshness.RECENT:
            return super().sites(name)
        return self._sites(timeout_s)

    def takeovers(self) -> list[dict[str, Any]]:
        """See `StatusStore`."""
        return _last_value(self._takeovers)

    def dead_letters(
        self, freshness: Freshness = Freshness.RECENT, partition: int | None = None
    ) -> tuple[Iterable[Letter], DeadLetterTopics]:
        """Return the dead letters and their topics.

        With `Freshness.RECENT`, return the cached newest 10,000, newest first.
        """
        if partition is not None or freshness is not Freshness.RECENT:
            return super().dead_letters(freshness, partition)
        return _last_value(self._letters)

    def _read_letters(self) -> tuple[Iterable[Letter], DeadLetterTopics]:
        letters = self._newest_letters.read(self._open_site())
        return letters, self._letter_topics() if letters else DeadLetterTopics()

    def _latest_takeovers(self) -> list[dict[str, Any]]:
        return self._takeovers(_FORK_WAIT_S)


def _last_value[T](kept: KeptAnswer[T]) -> T:
    answer = kept.read()
    if answer.is_stale:
        report_stale(answer.age_s)
    return answer.value
