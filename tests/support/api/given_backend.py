"""A backend of the API whose stores call the functions that a test passes in."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from finality.api.analysis.pool import InProcess
from finality.api.backend.contracts import ContractStore
from finality.api.backend.control_commands import CommandPlace, CommandStore
from finality.api.backend.freshness import Freshness
from finality.api.backend.notes import NoteStore, read_only
from finality.api.backend.runs import FollowedRunStore, JobHistory
from finality.api.backend.server_backend import ServedBackend
from finality.api.backend.status import DeadLetterTopics, StatusStore
from finality.api.http.change_stream import Changes
from finality.api.placement.placer_client import PlacerLink
from finality.core.contracts.contract import Contract, Fault
from finality.core.contracts.contract_set import ContractSet
from finality.core.log.commands import CommandRecord
from finality.core.log.read_entries import CertifiedEntry
from finality.core.note_collections import Write
from finality.core.results.dead_letter import Letter, SourceOffset
from finality.features.alerts.last_resort import who_is_not_told
from finality.features.contracts.apply import Applied, Stored
from finality.features.rollouts.commands import Build
from finality.features.rollouts.rollout_state import Ledger, Standing
from finality.index.read_index import IndexReader
from finality.options import FleetOptions
from finality.runtime.cached_results import TIMEOUT_S
from finality.settings import Context
from finality.site.contract_commands import ContractChange, ContractHistory
from finality.site.open_site import OpenSite
from finality.sources.event_rules import RuleSettings


class _Parts(NamedTuple):
    site: str
    jobs: IndexReader
    changes: Changes
    history: Callable[[str, int], tuple[int, list[CertifiedEntry]]]
    verify: Callable[[int], dict[str, Any]]
    sites: Callable[[float], list[dict[str, Any]]]
    contracts: Callable[[], list[Applied]]
    apply: Callable[[Contract], tuple[int, list[Fault]]]
    drills: Callable[[], list[dict[str, Any]]]
    takeovers: Callable[[], list[dict[str, Any]]]
    letters: Callable[[], list[tuple[Letter, str]]]
    noted: NoteStore
    ticks: Callable[[], bool]
    fleets: Mapping[str, FleetOptions]
    rules: RuleSettings = RuleSettings()
    rerun: Callable[[CommandRecord], None] = read_only
    say: Write = read_only
    link: str = ""
    standing: Callable[[], Standing] = Ledger().standing
    change_rollout: Callable[[Build], None] = read_only
    bundle_key_file: str = ""
    placer: PlacerLink | None = None
    context: Callable[[], Context] = lambda: Context(sites={})
    has_receivers: Callable[[], bool] = lambda: True
    contract_history: Callable[[], ContractHistory] | None = None
    analyses: InProcess = InProcess()
    checks: InProcess = InProcess()


class Given(ServedBackend):
    """A backend built from the callbacks in `_Parts`, which are also its attributes. It never opens a site."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        parts = _Parts(*args, **kwargs)
        self._parts = parts
        super().__init__(self._configuration, parts.site)
        self.notes = parts.noted.connected(parts.say)
        self.runs = _Runs(parts, self.notes)
        self.contracts = _Contracts(parts)
        self.commands = _Commands(parts)
        self.status = _Status(parts, self._settings, self.notes)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._parts, name)

    def opened(self) -> OpenSite:
        """Raise `UsageError`, because this backend has no site to open."""
        read_only()

    def not_told(self) -> str:
        """See `ServerBackend`."""
        return "" if self._parts.has_receivers() else who_is_not_told({})

    def has_receivers(self) -> bool:
        """See `ServedBackend`."""
        return self._parts.has_receivers()

    def _configuration(self) -> Context:
        parts = self._parts
        context = parts.context()
        alerts = replace(context.alerts, link=parts.link)
        api = replace(context.api, bundle_key_file=parts.bundle_key_file)
        return replace(context, alerts=alerts, api=api, fleets=parts.fleets)


class _Runs(FollowedRunStore):
    def __init__(self, parts: _Parts, notes: NoteStore) -> None:
        super().__init__(read_only, notes, parts.jobs, None)
        self._parts = parts

    def has_ticks(self) -> bool:
        return self._parts.ticks()

    def history(self, key: str, partition: int | None = None) -> JobHistory:
        return JobHistory(*self._parts.history(key, partition or 0))


class _Contracts(ContractStore):
    def __init__(self, parts: _Parts) -> None:
        super().__init__(read_only)
        self._parts = parts

    def applied(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> list[Applied]:
        return self._parts.contracts()

    def as_set(self, freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S) -> ContractSet:
        return self._shared_set(self.applied())

    def rollouts(self, freshness: Freshness = Freshness.RECENT) -> Standing:
        return self._parts.standing()

    def history(self) -> ContractHistory:
        if self._parts.contract_history is not None:
            return self._parts.contract_history()
        contracts = [row.contract for row in self.applied()]
        return ContractHistory({(one.tenant, one.name): [ContractChange(0, one.document)] for one in contracts})


class _Commands(CommandStore):
    def __init__(self, parts: _Parts) -> None:
        super().__init__(read_only)
        self._parts = parts

    def apply_contracts(
        self,
        contracts: Sequence[Contract],
        warn: Callable[[Fault], None],
        on_stored: Callable[[Stored], None],
        if_version: str | None = None,
    ) -> list[Stored]:
        stored = []
        for contract in contracts:
            number, warnings = self._parts.apply(contract)
            for fault in warnings:
                warn(fault)
            stored.append(Stored(contract, (1, number), True))
            on_stored(stored[-1])
        return stored

    def change_rollout(self, build: Build) -> CommandPlace:
        self._parts.change_rollout(build)
        return 0, 0  # The function does not return the command's position, which only a waiting caller needs.

    def rerun(self, command: CommandRecord, wait_s: float) -> None:
        self._parts.rerun(command)


class _Status(StatusStore):
    def __init__(self, parts: _Parts, settings: Callable[[], Context], notes: NoteStore) -> None:
        super().__init__(settings, read_only, notes)
        self._parts = parts

    def sites(
        self, name: str = "", freshness: Freshness = Freshness.RECENT, timeout_s: float = TIMEOUT_S
    ) -> list[dict[str, Any]]:
        return [{"problems": [], **row} for row in self._parts.sites(timeout_s) if name in ("", row["site"])]

    def takeovers(self) -> list[dict[str, Any]]:
        return self._parts.takeovers()

    def dead_letters(
        self, freshness: Freshness = Freshness.RECENT, partition: int | None = None
    ) -> tuple[Iterable[Letter], DeadLetterTopics]:
        """Return the dead letters from the `letters` callback.

        Each one's source name serves as its topic's ID and name.
        """
        rows = [row for row in self._parts.letters() if partition in (None, row[0].partition)]
        letters = [letter._replace(origin=SourceOffset(source, 0, 0)) for letter, source in rows]
        return letters, DeadLetterTopics({source: source for _, source in rows})
