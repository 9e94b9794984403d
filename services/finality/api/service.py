"""The API as a service: its loop keeps the index, its server answers beside it.

The server answers from the first moment, with what the index knows; Kafka and Redis may come later, or go. Nothing
waits for this service: it only reads, save for contracts that an operator applies.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from copy import copy
from functools import partial
from heapq import nlargest
from pathlib import Path
from threading import Lock
from typing import Any, NamedTuple

from finality.api.analysis.pool import WorkerPool
from finality.api.analysis.worker import Budget
from finality.api.change_feed import ChangeFeed
from finality.api.http.app import build_app
from finality.api.http.given import Given, Say, read_only
from finality.api.http.limits import VERIFY_S
from finality.api.http.path_prefix import BelowPrefix
from finality.api.http.serve import Server
from finality.api.noted import Noted
from finality.api.placement.link import PlacerLink
from finality.api.verify_beside import VerifyBeside
from finality.api.visitor import Access
from finality.core.contracts.contract import Contract, Fault
from finality.core.errors import FinalityError
from finality.core.figures import Figure
from finality.core.log.read_entries import CertifiedEntry
from finality.core.results.dead_letter import Letter
from finality.features.actions.reruns import rerun_job
from finality.features.contracts.apply import Applied, applied_contracts, apply_contract
from finality.features.rollouts.commands import Build, send
from finality.features.rollouts.ledger import Ledger, Standing
from finality.features.self_monitoring.monitor import Monitor
from finality.features.self_monitoring.presence import has_receivers
from finality.features.topics.located import ExistingTopics
from finality.host.shared import Shared
from finality.index.database import IndexPending
from finality.index.redacting_reader import RedactingReader
from finality.index.redaction import hide_history
from finality.kafka.resend import source_topics
from finality.runtime.kept_answers import KeptAnswer
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.serve_pages import Address
from finality.settings import Context
from finality.settings.scrubbing import secrets_of
from finality.site.contract_commands import contract_history
from finality.site.dead_letters import letters_of
from finality.site.fork import takeovers_of
from finality.site.jobs import history_of
from finality.site.lag import lag_of
from finality.site.open_site import OpenSite, open_site
from finality.site.roles import statuses_of
from finality.sources.event_rules import RuleSettings

__all__ = ["ApiOptions", "ApiService"]

_LETTERS = 10_000  # the newest, of all tenants
_TAKEOVERS = 5  # the newest
_TAKEOVERS_S = 60.0  # between two looks: each reads what both sites have behind the fork
_WINDOW_S = 120  # of the share of met contracts, as a metric
_KINDS = 1_000  # of contracts that it names
_IDLE_S = 0.25
_SOON_S = 0.5  # A list of series does not wait longer for the schedules in the contracts.
_RERUN_S = 20.0  # The dashboard waits 30 s for an answer.
_PATIENCE_S = 2.0  # for brokers, when a request waits


class ApiOptions(NamedTuple):
    """listen: where. noted: see `Given`. cert, key: PEM files for TLS, "" = none. file: of the index, None = a
    temporary one. drills: the reports of earlier drills. more: further routes. closed: called at the end.
    figures: the metrics of the further routes. say: see `Given`."""

    listen: Address
    noted: Noted
    cert: str = ""
    key: str = ""
    file: Path | None = None
    drills: Callable[[], list[dict[str, Any]]] = list
    more: Sequence[Any] = ()
    closed: Callable[[], None] = lambda: None
    figures: Callable[[], list[Figure]] = list
    say: Say = read_only
    more_for: Callable[[Given], Sequence[Any]] = lambda _: ()  # further routes that need `Given`


class ApiService:
    """A `Loop`. Raises `UsageError` for an address that cannot be had. `url` is where it listens.

    With `shared` it uses the job index of the host instead of `options.file`.
    """

    def __init__(
        self, context: Context, site: str, access: Access, options: ApiOptions, shared: Shared | None = None
    ) -> None:
        self._context = context
        self._name = site
        self.monitor: Monitor | None = None
        self._closed = options.closed
        self._figures = options.figures
        self._shared = (shared or Shared(context, site, options.file)).retain()
        self._index = self._shared.index()
        self._redacted = options.noted.redacted
        self._feed = ChangeFeed(self._redacted)
        self._pool = ThreadPoolExecutor(4, "ask")
        self._verify = VerifyBeside(context, site, VERIFY_S)
        self._analyses, self._checks = WorkerPool(Budget(cpu_s=60)), WorkerPool(Budget(cpu_s=30))
        self._contracts = KeptAnswer("contracts", self._read_contracts, self._pool, 5)
        self._ledger, self._ledger_lock = Ledger(), Lock()
        self._standing = KeptAnswer("rollouts", self._read_standing, self._pool, 1)
        given = Given(
            site=site,
            jobs=RedactingReader(self._index.jobs, self._redacted),
            changes=self._feed.changes,
            history=self._history,
            verify=self._verify,
            analyses=self._analyses,
            checks=self._checks,
            sites=KeptAnswer("sites", self._read_sites, self._pool, 5),
            contracts=self._contracts,
            contracts_soon=partial(self._contracts, _SOON_S),
            contract_history=lambda: contract_history(self._index.opened()),
            apply=self._apply,
            drills=options.drills,
            noted=options.noted,
            ticks=self._ticks,
            fleets=context.fleets,
            placer=PlacerLink(context, site) if context.placement.enabled else None,
            rules=RuleSettings(context.redact, context.sources, secrets_of(context)),
            rerun=lambda command: rerun_job(self._index.opened(), command, _RERUN_S),
            say=options.say,
            context=lambda: self._shared.context,
            open_site=self._open_site,
            invalidate=self._invalidate,
            link=context.alerts.link,
            max_age=context.alerts.max_age,
            has_receivers=lambda: has_receivers(self._shared.context.alerts, options.noted.notes, time.time_ns()),
            standing=self._standing,
            change_rollout=self._change_rollout,
            bundle_key_file=context.api.bundle_key_file,
            tenant_of=context.kubernetes.tenant_of,
            takeovers=KeptAnswer("takeovers", self._read_takeovers, self._pool, _TAKEOVERS_S),
            letters=KeptAnswer("dead letters", self._read_letters, self._pool, 10),
        )
        prefix = context.api.prefix
        app = build_app(given, access, [*options.more, *options.more_for(given)], prefix)
        served = BelowPrefix(app, prefix) if prefix else app
        self._server = Server(served, options.listen, options.cert, options.key, self._shared.sockets)
        scheme = "https" if options.cert else "http"
        self.url = f"{scheme}://{self._server.address}"
        self._index.subscribe(self._feed)
        SERVICE_LOG.event("listening", f"the API listens at {self.url}", address=self.url)

    def step(self) -> int:
        """Read and write a little. Raises `DependencyError` while brokers are away; the server goes on."""
        if not self._server.lives:
            raise FinalityError("the API server stopped unexpectedly; restart the service")
        try:
            return self._index.step()
        except IndexPending:
            if self._index.shared is None:
                raise
            time.sleep(_IDLE_S)  # Events are still accepted, and queries are told why they fail.
            return 0

    def lacks_readiness(self) -> str:
        """Why the API cannot answer for every job yet, or "". A shared index is the same for every replica."""
        return "" if self._index.shared else self._index.jobs.catching_up

    def figures(self) -> list[Figure]:
        """Numbers for whoever watches."""
        found = [Figure("finality_streams", self._feed.changes.streams), *self._index.figures()]
        with suppress(FinalityError):  # the index is busy, or not there yet
            until = int(time.time()) if self._ticks() else self._index.jobs.newest_second() + 1
            for kind, row in list(self._index.jobs.achieved(until - _WINDOW_S, until).items())[:_KINDS]:
                found.append(Figure("finality_met_ratio", row.met / row.all, (kind.tenant, kind.source, kind.contract)))
        return found + self._figures() + (self.monitor.figures() if self.monitor else [])

    def close(self) -> None:
        """End streams, answer what is under way, free files and connections."""
        self._index.unsubscribe(self._feed)
        self._feed.changes.end()
        self._verify.close()
        self._analyses.close()
        self._checks.close()
        self._server.close()
        if self.monitor is not None:
            self.monitor.close()
        self._closed()
        self._shared.release()
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _history(self, key: str, partition: int) -> tuple[int, list[CertifiedEntry]]:
        site = self._index.opened()
        order = sorted(range(site.genesis.partitions), key=lambda number: number != partition)
        partition, entries, _ = history_of(site, key, order)
        return partition, hide_history(entries) if key in self._redacted() else entries

    def _read_sites(self) -> list[dict[str, Any]]:
        """As `finality site status --json` has them, with `copy_behind`."""
        found = statuses_of(self._context, list(self._context.sites))
        leader = next((row["site"] for row in found if row["role"] == "active"), "")
        return [{**row, "copy_behind": self._copy_behind(leader, row)} for row in found]

    def _copy_behind(self, leader: str, row: dict[str, Any]) -> int | None:
        if not leader or row["role"] != "standby":
            return None
        try:
            sites = [open_site(self._context, name, patience_s=_PATIENCE_S) for name in (leader, row["site"])]
            missing = [part["records"] for part in lag_of(*sites)]
        except FinalityError:
            return None
        return None if None in missing else sum(missing)

    def _read_contracts(self) -> list[Applied]:
        return list(applied_contracts(self._index.opened()).values())

    def _apply(self, contract: Contract) -> tuple[int, list[Fault]]:
        warnings: list[Fault] = []
        _, (_, number) = apply_contract(self._index.opened(), contract, warnings.append)
        self._contracts.forget()
        return number, warnings

    def _read_standing(self) -> Standing:
        with self._ledger_lock:
            return self._ledger.read(self._index.opened())

    def _change_rollout(self, build: Build) -> None:
        send(self._index.opened(), Ledger(), build)
        self._invalidate()

    def _open_site(self, name: str) -> OpenSite:
        name = name or (self._name if len(self._context.sites) == 1 else self._shared.active_site().name())
        if name != self._name:
            return open_site(self._shared.context, name)
        site = copy(self._index.opened())
        site.context = self._shared.context  # A reload may have changed the settings since the index opened the site.
        return site

    def _invalidate(self) -> None:
        self._standing.forget()
        self._contracts.forget()

    def _read_takeovers(self) -> list[dict[str, Any]]:
        return takeovers_of(self._context, _TAKEOVERS)

    def _ticks(self) -> bool:
        return self._index.opened().genesis.parameters.log_time != "events"

    def _read_letters(self) -> list[tuple[Letter, str]]:
        site = self._index.opened()
        raw = site.names.raw("")
        topics = source_topics(site.kafka, raw) | ExistingTopics(site).names
        newest = nlargest(_LETTERS, letters_of(site), key=lambda letter: letter.at)
        names = [topics.get(letter.origin.topic_id, "") if letter.origin else "" for letter in newest]
        return [(letter, name.removeprefix(raw)) for letter, name in zip(newest, names, strict=True)]
