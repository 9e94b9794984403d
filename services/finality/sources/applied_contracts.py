"""Follows the contracts in a control topic, so that ingest keeps the series and labels that they need."""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress
from urllib.parse import unquote

from finality.core.contracts.contract import Contract, ContractError, compile_contract
from finality.core.log.commands import CommandRecord, decode_command, is_rename
from finality.core.log.control_topic import ControlLog
from finality.core.series_aliases import Aliases, Place, add_rename
from finality.sources.legacy_series_names import Dependants


class AppliedContracts:
    """A callable that returns which series and labels the currently applied contracts depend on (`Dependants`).

    `log` returns the control topic as far as it has been read. Each command is parsed once, and only when a source
    needs it.
    """

    def __init__(self, log: Callable[[], ControlLog]) -> None:
        self._current_log = log
        self._log: ControlLog | None = None
        self._read = 0
        self._contracts: dict[tuple[str, str], Contract] = {}
        self._renames: dict[Place, str] = {}
        self._dependants = Dependants()

    def __call__(self) -> Dependants:
        """Return the series and labels that the currently applied contracts depend on."""
        log = self._current_log()
        if log is self._log and self._read == len(log.commands):
            return self._dependants
        if log is not self._log or self._read < log.since:  # A forced failover sends the valid contracts again.
            self._log = log
            self._read = log.since
            self._contracts = {}
            self._renames = {}
        for row in log.commands[self._read :]:
            if (command := decode_command(row.value)) is not None:
                self._take(command, log.fold)
        self._read = len(log.commands)
        self._dependants = Dependants(self._contracts.values(), Aliases(self._renames))
        return self._dependants

    @property
    def contracts(self) -> Collection[Contract]:
        """The applied contracts, as of the last call."""
        return self._contracts.values()

    def _take(self, command: CommandRecord, fold: int) -> None:
        if command.op == "contract-delete":
            self._contracts.pop((command.tenant, command.name), None)
        elif command.op == "rename" and is_rename(command):
            add_rename(self._renames, unquote(command.tenant), command.name, command.job)
        elif command.op == "contract":
            with suppress(ContractError):  # The fold rejects it too.
                contract = compile_contract(bytes(command.document), fold)
                known = self._contracts.get((contract.tenant, contract.name))
                if known is None or command.if_version in (None, known.version):
                    self._contracts[contract.tenant, contract.name] = contract
