"""The store of the applied contracts and their rollouts, which both follow from a site's control topic."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Executor
from contextlib import suppress
from threading import Lock

from finality.api.backend.freshness import Freshness, report_stale
from finality.api.backend.kafka_reachability import KafkaContact
from finality.core.contracts.contract_set import ContractSet
from finality.core.errors import DependencyError
from finality.features.contracts.apply import Applied, applied_contracts, applied_set
from finality.features.rollouts.rollout_state import Ledger, Standing
from finality.runtime.cached_results import TIMEOUT_S, KeptAnswer
from finality.site.contract_commands import ContractHistory, contract_history
from finality.site.open_site import OpenSite

_CONTRACTS_FRESH_S = 5.0
_ROLLOUTS_FRESH_S = 1.0
_BACKGROUND_S = 15.0  # Without requests, the cache is refreshed this often, so that it is recent when an outage starts.


class ContractStore:
    """Reads the applied contracts and rollouts from the control topic on every call. Can raise `DependencyError`."""

    def __init__(self, open_site: Callable[[], OpenSite]) -> None:
        self._open_site = open_site
        self._last_set: tuple[list[Applied], ContractSet] = ([], ContractSet({}))

    def applied(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> list[Applied]:
        """Return the latest version of every contract, ordered by tenant and name."""
        return list(applied_contracts(self._open_site()).values())

    def as_set(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> ContractSet:
        """Return the applied contracts as a `ContractSet`, for lookups."""
        return applied_set(self._open_site())

    def rollouts(self, freshness: Freshness = Freshness.RECENT) -> Standing:
        """Return the running and the ended rollouts with their contracts."""
        return Ledger().read(self._open_site())

    def history(self) -> ContractHistory:
        """Return every change of a contract. Reports depend on it, so it is always current."""
        return contract_history(self._open_site())

    def expire(self) -> None:
        """Expire the cache, so that the next read includes the change that the caller has just made."""

    def _shared_set(self, rows: list[Applied]) -> ContractSet:
        """Return a `ContractSet` for `rows`. It is reused, with its cached lookups, until the contracts change."""
        known, contracts = self._last_set
        if rows != known:
            contracts = ContractSet.of(row.contract for row in rows)
            self._last_set = (list(rows), contracts)
        return contracts


class FollowedContractStore(ContractStore):
    """A contract store that caches its last results, and returns them with their age while Kafka is unreachable."""

    def __init__(self, open_site: Callable[[], OpenSite], contact: KafkaContact, pool: Executor) -> None:
        super().__init__(open_site)
        self._contact = contact
        self._ledger = Ledger()
        self._ledger_lock = Lock()
        self._applied = KeptAnswer("contracts", super().applied, pool, _CONTRACTS_FRESH_S)
        self._rollouts = KeptAnswer("rollouts", self._read_rollouts, pool, _ROLLOUTS_FRESH_S)

    def applied(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> list[Applied]:
        """See `ContractStore`."""
        return self._read(self._applied, freshness, timeout_s)

    def as_set(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> ContractSet:
        """See `ContractStore`."""
        return self._shared_set(self.applied(freshness, timeout_s))

    def rollouts(self, freshness: Freshness = Freshness.RECENT) -> Standing:
        """See `ContractStore`."""
        return self._read(self._rollouts, freshness, TIMEOUT_S)

    def history(self) -> ContractHistory:
        """See `ContractStore`."""
        self._contact.require()
        return super().history()

    def expire(self) -> None:
        """See `ContractStore`."""
        self._applied.expire()
        self._rollouts.expire()

    def follow(self) -> None:
        """Refresh old cache entries in the background."""
        if not self._contact.outage_s():
            self._applied.renew_if_older(_BACKGROUND_S)
            self._rollouts.renew_if_older(_BACKGROUND_S)

    def _read[T](self, kept: KeptAnswer[T], freshness: Freshness, timeout_s: float) -> T:
        if freshness is Freshness.CURRENT:
            self._contact.require()
            return kept.renew()
        if freshness is Freshness.LATEST and self._contact.is_reachable():
            with suppress(DependencyError):
                return kept.renew()
        answer = kept.read(0.0 if self._contact.outage_s() else timeout_s)
        if answer.is_stale or self._contact.outage_s():
            report_stale(answer.age_s)
        return answer.value

    def _read_rollouts(self) -> Standing:
        with self._ledger_lock:
            return self._ledger.read(self._open_site())
