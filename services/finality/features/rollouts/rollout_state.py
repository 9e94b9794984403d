"""Derives the current contracts and rollouts from the commands in a site's control topic.

The commands are the only record of a rollout's plan and step, so both are as durable as the contracts.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from finality.core.contracts.contract import Contract, ContractError, compile_contract
from finality.core.log.reissued_commands import contract_named
from finality.features.rollouts.documents import Rollout, RolloutPlan, RolloutState
from finality.site.audit.control_tail import ControlTail, GivenCommand
from finality.site.open_site import OpenSite

ROLLED_BACK = "rolled back"  # The reason of an automatic rollback starts with this.
_ENDED = 100
Place = tuple[str, str]  # tenant and name


class Running(NamedTuple):
    """A rollout that has not ended, with its new version."""

    rollout: Rollout
    contract: Contract


class Standing(NamedTuple):
    """A snapshot of the contracts and rollouts, which other threads may read. `ended` is newest first."""

    contracts: dict[Place, Contract]
    running: dict[Place, Running]
    ended: tuple[Rollout, ...]


class Ledger:
    """Derives the contracts and rollouts from the control topic. Only one thread at a time may use it."""

    def __init__(self) -> None:
        self._tail = ControlTail()
        self._clear()

    def _clear(self) -> None:
        self._documents: dict[Place, bytes] = {}
        self._compiled: dict[Place, Contract] = {}
        self._running: dict[Place, Running] = {}
        self._ended: deque[Rollout] = deque(maxlen=_ENDED)
        self._standing: Standing | None = None

    def read(self, site: OpenSite) -> Standing:
        """Apply the site's new commands, and return a snapshot of its contracts and rollouts. Raises `DependencyError`.

        The same object is returned until there is a new command.
        """
        commands = self._tail.read(site)
        if self._tail.was_replaced:
            self._clear()
        for given in commands:
            self.take(given)
        return self.standing()

    def standing(self) -> Standing:
        """Return a snapshot of the state after the commands so far."""
        if self._standing is None:
            contracts = {place: found for place in self._documents if (found := self._stable(place)) is not None}
            self._standing = Standing(contracts, dict(self._running), tuple(self._ended))
        return self._standing

    def take(self, given: GivenCommand) -> None:
        """Apply the next command from the control topic to the contracts and rollouts."""
        command = given.command
        self._standing = None
        place = contract_named(command) if command.op in ("contract", "rollout") else (command.tenant, command.name)
        if given.is_forced:
            self._documents = {}
            self._compiled = {}
            self._running = {}
        elif place is None:
            return
        elif command.op == "rollout":
            self._step(place, given)
        elif command.op == "rollout-end":
            self._end(place, given, "rolled-back" if command.job.startswith(ROLLED_BACK) else "aborted")
        elif command.op in ("contract", "contract-delete"):
            running = self._running.get(place)
            document = bytes(command.document)
            self._end(place, given, "promoted" if running and running.contract.document == document else "superseded")
            self._compiled.pop(place, None)
            self._documents.pop(place, None)
            if command.op == "contract":
                self._documents[place] = document

    def _stable(self, place: Place) -> Contract | None:
        """Return a contract's applied version, or None.

        It is compiled on demand, because most versions get superseded.
        """
        if place not in self._compiled and place in self._documents:
            try:
                self._compiled[place] = compile_contract(self._documents[place])
            except ContractError:
                return None
        return self._compiled.get(place)

    def _step(self, place: Place, given: GivenCommand) -> None:
        command = given.command
        stable = self._stable(place)
        try:
            new = compile_contract(bytes(command.document))
            plan = msgspec.json.decode(command.job, type=RolloutPlan)
        except ContractError, msgspec.DecodeError:
            return
        if stable is not None and stable.version != new.version:
            rollout = Rollout(
                tenant=new.tenant,
                name=new.name,
                state="running",
                stable_version=stable.version,
                new_version=new.version,
                percent=command.upto,
                plan=plan,
            )
            self._running[place] = Running(rollout, new)

    def _end(self, place: Place, given: GivenCommand, state: RolloutState) -> None:
        if (running := self._running.pop(place, None)) is not None:
            reason = given.command.job or "the contract was applied or removed"
            ending = {"state": state, "ended_ms": given.at, "ended_by": given.by, "reason": reason}
            percent = 100 if state == "promoted" else running.rollout.percent
            self._ended.appendleft(replace(running.rollout, percent=percent, **ending))
