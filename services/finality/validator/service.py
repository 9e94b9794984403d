"""The validator as a service: its loop keeps an index of jobs, looks at it, and tells; its server answers beside it.

Every site may run one. Streams are served by each; people are told by the one whose site leads, and the others know
from the notes what was told.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import chain, islice
from pathlib import Path
from typing import NamedTuple

from finality.alerting.service import Alerting
from finality.api.followed_index import FollowedIndex, Heard
from finality.api.http.kept_answers import KeptAnswer
from finality.api.visitor import Access
from finality.core.contracts.contract import Contract
from finality.core.errors import FinalityError
from finality.core.figures import Figure
from finality.core.interfaces import Clock
from finality.core.job_key import parse_job_key
from finality.core.log.read_entries import CertifiedEntry
from finality.core.notes import Followed
from finality.index.job_query import OPEN, JobQuery
from finality.index.read_index import Row
from finality.index.write_index import Change, Said
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.telemetry.serve_pages import Address
from finality.settings import Context
from finality.site.contracts import applied_contracts
from finality.site.leading import leading_site
from finality.site.open_site import OpenSite
from finality.validator.drift import Drift
from finality.validator.expected.minder import Minder
from finality.validator.outcome_filter import OutcomeFilter
from finality.validator.probes import Probes
from finality.validator.problems import Problems, problem_of, said_of
from finality.validator.stream_server import Streamed, StreamServer

__all__ = ["ValidatorOptions", "ValidatorService"]

LOOK_S = 30.0
_MOST_OWING = 100_000  # jobs of a look, the newest
_MOST_S = 10.0  # for them
_SHOWN = 5  # open jobs of a contract whose probe fails
_NEAR = 1_000  # log records; a follower that is not further behind has caught up
_FRESH_S = 20.0
_PATIENCE_S = 5.0  # for the first answer
_FILL_S = 300.0


class ValidatorOptions(NamedTuple):
    """listen: where gRPC is served. cert, key: PEM files for TLS, "" = none. file: of the index, None = a temporary
    one. look_s: between two looks at what jobs owe. closed: called at the end."""

    listen: Address
    cert: str = ""
    key: str = ""
    file: Path | None = None
    look_s: float = LOOK_S
    closed: Callable[[], None] = lambda: None


class _Ears(Heard):
    """What the log says beside the index: outcomes for the filter, commands for the drift."""

    def __init__(self, outcomes: OutcomeFilter, drift: Drift, clock: Clock) -> None:
        self._outcomes = outcomes
        self._drift = drift
        self._clock = clock

    def changed(self, changes: Sequence[Change]) -> None:
        """See `Heard`."""
        for change in changes:
            self.said(change.said)

    def said(self, said: Said) -> None:
        """The latest word on a job."""
        if said.outcome:
            self._outcomes.add(parse_job_key(said.job).tenant, said.job)

    def other(self, partition: int, entry: CertifiedEntry) -> None:
        """See `Heard`."""
        self._drift.heard(entry.entry, self._clock.wall_ns())


class ValidatorService:
    """A `Loop`. tells: people hear of what is new from here on.

    Raises `UsageError` for an address that cannot be had.
    """

    def __init__(
        self,
        context: Context,
        site: str,
        access: Access,
        alerting: Alerting,
        notes: Followed,
        options: ValidatorOptions,
        clock: Clock,
    ) -> None:
        self._name = site
        self._options = options
        self._clock = clock
        self._alerting = alerting
        self.notes = notes
        self._minder: Minder | None = None
        self._outcomes, self._drift = OutcomeFilter(), Drift()
        self._ears = _Ears(self._outcomes, self._drift, clock)
        self._index = FollowedIndex(context, site, options.file, self._ears)
        self._problems = Problems(self._index.jobs, alerting)
        self._pool = ThreadPoolExecutor(8, "probe")
        self._probes = Probes(context.alerts.probes, self._pool, context.alerts.probe_proxy, context.alerts.ca_file)
        self._failing: dict[tuple[str, str], str] = {}
        self._leader = KeptAnswer("the site that leads", lambda: leading_site(context).name, self._pool, _FRESH_S)
        self._contracts = KeptAnswer("contracts", self._read_contracts, self._pool, _FRESH_S)
        self.tells = False
        self._look_at = 0.0
        self._drifting: set[str] = set()  # those that people were told of
        given = Streamed(self._index.jobs, self._index.changes, self._outcomes)
        self._server = StreamServer(given, access, options.listen, options.cert, options.key)
        SERVICE_LOG.event(
            "listening", f"states of jobs by gRPC at {self._server.address}", address=str(self._server.address)
        )

    @property
    def minds(self) -> bool:
        """Something that was found of expected runs is still to be told."""
        return self._minder is not None and self._minder.is_behind

    @property
    def address(self) -> Address:
        """Where programs ask."""
        return self._server.address

    def step(self) -> int:
        """Read a little, tell what is new, and look at all that is owed when it is time. Raises `DependencyError` while
        brokers are away; the server goes on."""
        if not self._server.lives:
            raise FinalityError("the validator's server has ended by itself; start the service again")
        self._alerting.step(self.tells)
        count = self._index.step(self._begun)
        if self._may_tell():
            count += self._problems.step()
            count += self._minder.step() if self._minder is not None else 0
            self._probe()
            if time.monotonic() >= self._look_at:
                self._look_at = time.monotonic() + self._options.look_s
                self._look()
        return count

    def figures(self) -> list[Figure]:
        """Numbers for whoever watches."""
        return [
            *self._index.figures(),
            *self._alerting.figures(),
            Figure("finality_drifting_jobs", len(self._drifting)),
            Figure("finality_failing_probes", len(self._failing)),
        ]

    def close(self) -> None:
        """End streams, keep what was told, free files and connections."""
        self._index.changes.end()
        self._server.close()
        self._index.close()
        if self._minder is not None:
            self._minder.close()
        self._alerting.close()
        self._options.closed()
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _begun(self, site: OpenSite) -> None:
        """The log is followed anew: what the index has already is not heard again."""
        self.tells = False
        for rows in self._index.jobs.every(JobQuery(), _FILL_S):
            for row in rows:
                self._ears.said(said_of(row))

    def _may_tell(self) -> bool:
        """This site leads, as far as anybody knows, and its log has been read."""
        if not self._index.leads() or not self._leads_by_others():
            self.tells = False
            if self._minder is not None:
                self._minder.close()
                self._minder = None
        elif not self.tells and 0 <= self._index.behind() <= _NEAR:
            self.tells = True
            self._problems.begin(self._index.opened().genesis.partitions)
            self._minder = Minder(self._index.opened(), self.notes, self._clock)
            SERVICE_LOG.event("alerts_begin", f"{self._name} leads: people are told from here", site=self._name)
        return self.tells

    def _leads_by_others(self) -> bool:
        try:
            return self._leader(_PATIENCE_S) == self._name
        except FinalityError:  # nobody can say: its own log does
            return True

    def _read_contracts(self) -> list[Contract]:
        return [row.contract for row in applied_contracts(self._index.opened()).values()]

    def _open_jobs(self, tenant: str, contract: str, most: int) -> list[Row]:
        return self._index.jobs.page(JobQuery(tenant=tenant, contract=contract, outcome=OPEN), most)[0]

    def _look(self) -> None:
        """Find jobs that drift, and contracts whose probes are to be asked."""
        every = self._index.jobs.every(JobQuery(owing=True), _MOST_S)
        owing = {said_of(row).job: row for row in islice(chain.from_iterable(every), _MOST_OWING)}
        drifting = self._drift.look(owing, self._clock.wall_ns())
        fresh = [job for job in drifting if job not in self._drifting]
        for job in fresh:
            self._alerting.broken(problem_of("DRIFT", owing[job]))
        self._drifting = set(drifting)
        self._alerting.only("DRIFT", self._drifting)
        try:
            contracts = self._contracts(_PATIENCE_S)
        except FinalityError:
            return  # the last ones stay
        if self._minder is not None:
            self._minder.watch(contracts)
        probed = [row for row in contracts if row.probe is not None]
        for over in self._probes.watch(row for row in probed if self._open_jobs(row.tenant, row.name, 1)):
            self._failing.pop((over.tenant, over.contract), None)
        self._tell_probes()

    def _probe(self) -> None:
        found = self._probes.step(time.monotonic_ns())
        for tenant, contract, trouble in found:
            self._failing.pop((tenant, contract), None)
            if trouble:
                self._failing[tenant, contract] = trouble
        if found:
            self._tell_probes()

    def _tell_probes(self) -> None:
        silent: set[str] = set()
        for (tenant, contract), trouble in self._failing.items():
            for row in self._open_jobs(tenant, contract, _SHOWN):
                silent.add(said_of(row).job)
                self._alerting.broken(problem_of("PROBE", row, f"its probe says: {trouble}"))
        self._alerting.only("PROBE", silent)
