"""What the API answers from. All of it is handed in, so that a test or another site can hand in its own."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, NoReturn

from finality.api.analysis.pool import InProcess
from finality.api.http.live import Changes
from finality.api.noted import Noted
from finality.api.placement.link import PlacerLink
from finality.core.contracts.contract import Contract, Fault
from finality.core.errors import UsageError
from finality.core.log.commands import CommandRecord
from finality.core.log.read_entries import CertifiedEntry
from finality.core.note_collections import Write
from finality.core.results.dead_letter import Letter
from finality.features.contracts.apply import Applied
from finality.features.rollouts.commands import Build
from finality.features.rollouts.ledger import Ledger, Standing
from finality.index.read_index import IndexReader
from finality.options import FleetOptions
from finality.settings import Context
from finality.site.contract_commands import ContractHistory
from finality.site.open_site import OpenSite
from finality.sources.event_rules import RuleSettings

__all__ = ["Given", "Say", "read_only"]

Say = Write


def read_only(*_: object) -> NoReturn:
    """The default for a function that changes something."""
    raise UsageError("this API is read-only; use the command line")


class Given(NamedTuple):
    """site: whose log the index follows. All functions may wait, and raise `FinalityError`.

    history: of a job's key, and the partition where it is thought to be: the one where it is, and its entries. verify:
    the verdict on a partition. sites: as `finality site status --json` has them, with `copy_behind`; within so many
    seconds. apply: the number of its command, and warnings. drills: as `past_drills` has them. takeovers: as
    `takeovers_of` has them. letters: the newest first, each with its source's topic. noted: what others say of jobs.
    ticks: the site's log time goes on by itself. fleets: of the configuration.
    contracts_soon: like `contracts`, but gives up quickly; None if `contracts` never waits. rules: for dry runs.
    rerun: sends the command `rerun` and waits for its result. say: writes a note, as `Gate.say` does.
    tenant_of: gives the tenant of a Kubernetes namespace. link: the dashboard's public address, if it is configured.
    standing: the contracts and rollouts of about a second ago. change_rollout: sends a command about a rollout.
    """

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
    noted: Noted
    ticks: Callable[[], bool]
    fleets: Mapping[str, FleetOptions]
    contracts_soon: Callable[[], list[Applied]] | None = None
    rules: RuleSettings = RuleSettings()
    rerun: Callable[[CommandRecord], None] = read_only
    say: Say = read_only
    tenant_of: Callable[[str], str] = str
    link: str = ""
    standing: Callable[[], Standing] = Ledger().standing
    change_rollout: Callable[[Build], None] = read_only
    bundle_key_file: str = ""
    placer: PlacerLink | None = None  # if placement is enabled
    context: Callable[[], Context] = lambda: Context(sites={})
    open_site: Callable[[str], OpenSite] = read_only  # by name, or the active site for ""
    invalidate: Callable[[], None] = lambda: None  # drops the cached contracts and rollouts
    max_age: str = "1h"  # the setting `alerts.max_age`
    has_receivers: Callable[[], bool] = lambda: True
    contract_history: Callable[[], ContractHistory] | None = None  # None if the contracts have never changed
    analyses: InProcess = InProcess()
    checks: InProcess = InProcess()  # They have their own workers, so that an editor never waits for a dry run.
