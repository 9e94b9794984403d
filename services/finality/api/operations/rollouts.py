"""Starts, shows, promotes and aborts rollouts."""

from __future__ import annotations

import time
from typing import Annotated, Any

import msgspec

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.core.contracts.contract import Contract
from finality.core.contracts.duration_spellings import parse_written_duration
from finality.core.errors import NotProcessed, UsageError
from finality.features.contracts.admission import admit
from finality.features.contracts.apply import load
from finality.features.kubernetes.owners import owners_in
from finality.features.rollouts import commands
from finality.features.rollouts.documents import RolloutPlan, RolloutStatus
from finality.features.rollouts.ledger import Ledger
from finality.features.rollouts.measure import MOST_RUNS
from finality.features.rollouts.status import rollout_notes, status_of
from finality.formats.document_files import DocumentFile
from finality.kafka.notes_topic import read_notes
from finality.site.await_command import await_command
from finality.site.open_jobs.commands import require_version_3
from finality.site.open_site import OpenSite

__all__ = ["PlannedRollout", "RolloutOptions", "abort_rollout", "list_rollouts", "promote_rollout", "start_rollout"]

_WAIT_S = 30.0
_MOST_STEPS = 10


class RolloutOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The options of `finality rollouts start`."""

    steps: str = "5,20,50,100"
    step_runs: Annotated[int, msgspec.Meta(ge=1, le=MOST_RUNS)] = 1_000
    step_time: str = "1h"
    tolerance: float = 0.1


class PlannedRollout(msgspec.Struct):
    """`percent` is that of the first step. `documents` are the stable and the new version as JSON texts."""

    tenant: str
    name: str
    version: str
    percent: int
    documents: list[str]
    warnings: list[str]


@operation("/operations/rollouts/start", "operator")
def start_rollout(scope: Scope, file: DocumentFile, options: RolloutOptions, dry_run: bool = False) -> PlannedRollout:
    """Checks a changed contract, and starts its rollout unless `dry_run` is set. It runs no backtest."""
    if not 0 <= options.tolerance <= 100:
        raise UsageError("--tolerance must be a number from 0 to 100")
    plan = RolloutPlan(
        steps=_steps(options.steps),
        step_runs=options.step_runs,
        step_seconds=_seconds(options.step_time),
        tolerance=options.tolerance,
    )
    new, ledger = load(file, scope.tenant_of), Ledger()
    scope.require_tenant(new.tenant)
    _require_supported(scope.site, new)
    standing, build = ledger.read(scope.site), commands.start(new, plan)
    build(standing)
    warnings = [fault.render() for fault in admit(scope.site, new, list(standing.contracts.values()))]
    documents = [commands.stable_of(standing, new).document.decode(), new.document.decode()]
    if not dry_run:
        _send(scope.site, ledger, build)
    return PlannedRollout(new.tenant, new.name, new.version, plan.steps[0], documents, warnings)


@operation("/operations/rollouts/status", "reader")
def list_rollouts(scope: Scope, tenant: str = "") -> RolloutStatus:
    """Lists the running and the latest rollouts, and the revision that each consumer of a bundle runs."""
    standing, noted = Ledger().read(scope.site), rollout_notes(scope.notes, time.time_ns())
    return status_of(standing, noted, lambda owner: tenant in ("", owner) and scope.caller.sees(owner))


@operation("/operations/rollouts/promote", "operator")
def promote_rollout(scope: Scope, name: str, tenant: str = "", full: bool = False) -> dict[str, Any]:
    """Ends the current step, or all steps. The result's `percent` is null once the new version is applied."""
    key, ledger = (scope.tenant(tenant), name), Ledger()
    _send(scope.site, ledger, commands.advance(key, "an operator promoted its rollout", full=full))
    running = ledger.read(scope.site).running.get(key)
    return {"tenant": key[0], "name": name, "percent": running.rollout.percent if running else None}


@operation("/operations/rollouts/abort", "operator")
def abort_rollout(scope: Scope, name: str, tenant: str = "", reason: str = "") -> dict[str, Any]:
    """Ends a rollout, and keeps the stable version."""
    if len(reason) > 200 or not reason.isprintable():
        raise UsageError("--reason can have at most 200 printable characters; shorten it")
    key, text = (scope.tenant(tenant), name), "an operator aborted it" + (f": {reason}" if reason else "")
    _send(scope.site, Ledger(), commands.abort(key, text))
    return {"tenant": key[0], "name": name}


def _require_supported(site: OpenSite, new: Contract) -> None:
    require_version_3(site, "a rollout")
    if site.genesis.parameters.log_time != "ticks":
        raise UsageError("a rollout needs a site whose log time is 'ticks', not 'events'; apply the contract instead")
    owner = owners_in(read_notes({site.name: site.kafka}, site.names)[0]).get(f"contract/{new.tenant}/{new.name}")
    if owner is not None:
        raise UsageError(f"contract {new.name} belongs to the Kubernetes resource {owner.resource}; change it there")


def _send(site: OpenSite, ledger: Ledger, build: commands.Build) -> None:
    if len(await_command(site, commands.send(site, ledger, build), _WAIT_S)) < site.genesis.partitions:
        raise NotProcessed(
            f"the command is stored, but not all partitions processed it within {_WAIT_S:g} s; check 'finality site "
            "status'"
        )


def _steps(text: str) -> tuple[int, ...]:
    words = [word.strip().removesuffix("%") for word in text[:100].split(",")]
    steps = [int(word) for word in words if word.isascii() and word.isdecimal()]
    if len(steps) != len(words) or len(steps) > _MOST_STEPS or steps != sorted(set(steps) & set(range(1, 101))):
        raise UsageError(f"--steps must list up to {_MOST_STEPS} rising percentages from 1 to 100, such as 5,20,50,100")
    return tuple(steps)


def _seconds(text: str) -> int:
    try:
        seconds = parse_written_duration(text[:64]) // 10**9
    except ValueError as error:
        raise UsageError(f"--step-time {text[:64]!r} {error}") from None
    if not 1 <= seconds <= 90 * 86_400:
        raise UsageError("--step-time is out of range; use 1s to 90d")
    return seconds
