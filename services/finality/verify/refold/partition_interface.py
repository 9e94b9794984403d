"""Defines the interface through which the refold's job rules access their partition."""

from __future__ import annotations

from typing import Any, Protocol

from finality.verify.refold.finished_jobs import FinishedJobs
from finality.verify.refold.job_state import Job
from finality.verify.refold.lost_reports import LostReports
from finality.verify.refold.missing_reports import Silence
from finality.verify.refold.requirements.contracts import Contract
from finality.verify.refold.requirements.select_contract import Catalog


class World(Protocol):
    """The partition state and operations that the job rules use."""

    ticks: bool
    silence: Silence
    loss: LostReports
    index: int
    log_time: int
    ahead: int  # how far `log_time` is ahead of the real log time, while one job has its own
    memory: int
    max_finished: int
    source_times: dict[str, int]
    horizons: dict[str, int]
    hold_max: int
    hold_for: int
    open_jobs: dict[str, Job]
    finished: FinishedJobs
    watches: dict[str, tuple[int, int]]
    cascades: dict[str, int]
    requesters: dict[str, str]  # request ID -> job key; the job may have forgotten the request since
    breakers: dict[str, tuple[int, int]]

    @property
    def epoch(self) -> int:
        """The epoch in force."""

    @property
    def fold_version(self) -> int:
        """The fold version in force."""

    def became_final_earlier(self, job: Job) -> bool:
        """Whether a finished job became final before the switch to version 3."""

    def is_long_ago(self, time: int) -> bool:
        """Whether a run that settled at this time counts as imported."""

    def say(self, kind: str, entry: dict[str, Any], job: Job | None) -> None:
        """Emit one entry in the current step."""

    def start(self, key: str, what: str, length: int) -> int:
        """Start a timer with a duration in ns, and return the timer's value."""

    def alarm(self, key: str, what: str, due: int) -> int:
        """Set a timer to an absolute log time, and return the timer's value."""

    def contract_of(self, tenant: str, name: str) -> Contract | None:
        """Newest version of a contract, None when there is none."""

    def contracts_of(self, tenant: str) -> Catalog:
        """Newest versions of all contracts of a tenant."""

    def rollout_of(self, contract: Contract) -> tuple[Contract, int] | None:
        """The new version and the percentage, if a rollout of this contract is running."""

    def default_of(self, tenant: str) -> Contract:
        """The built-in contract of a tenant."""
