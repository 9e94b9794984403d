"""Applies and removes the contracts of a site, and reads those that are applied."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec

from finality.core.contracts.contract import Contract, Fault, compile_contract
from finality.core.contracts.contract_set import ContractSet, Place
from finality.core.errors import Conflict, UsageError
from finality.core.log.commands import CommandRecord
from finality.features.contracts.admission import Admission, admit
from finality.features.contracts.files import FileContract, load, load_all, read_all
from finality.kafka.send_command import Build
from finality.site.active_site import give_commands
from finality.site.audit.changes import tree_differences
from finality.site.contract_commands import last_commands
from finality.site.open_site import OpenSite

__all__ = [
    "Applied",
    "FileContract",
    "Stored",
    "applied_contracts",
    "applied_set",
    "apply_all",
    "apply_contract",
    "differences",
    "load",
    "load_all",
    "read_all",
    "removal_of",
    "remove_contract",
    "remove_contracts",
    "store_contract",
    "store_contracts",
    "tree_differences",
]

_OnStored = Callable[[int, tuple[int, int]], None]  # gets the index and the place of each confirmed command


class Applied(NamedTuple):
    """The newest version of a contract at a site, with the number and epoch of the command that applied it."""

    contract: Contract
    number: int
    epoch: int = 1


class Stored(NamedTuple):
    """A stored contract. `place` is its command's epoch and number. `changed` is false if it was already applied."""

    contract: Contract
    place: tuple[int, int]
    changed: bool


class _Compiled:
    """Caches compiled contracts by command, because services read the contracts every few seconds."""

    _last: tuple[Mapping[Place, CommandRecord], dict[Place, Applied]] = ({}, {})

    def of(self, commands: Mapping[Place, CommandRecord]) -> dict[Place, Applied]:
        before, rows = self._last
        if commands is not before:
            rows = {
                key: rows[key]
                if before.get(key) is command
                else Applied(compile_contract(bytes(command.document)), command.number, command.epoch)
                for key, command in sorted(commands.items())
                if command.op == "contract"
            }
            self._last = commands, rows
        return dict(rows)


_COMPILED = _Compiled()


def apply_contract(
    site: OpenSite,
    contract: Contract | Path,
    tell: Callable[[Fault], None] = lambda fault: None,
    known: dict[tuple[str, str], Applied] | None = None,
    batch: Sequence[Contract] = (),
) -> tuple[Contract, tuple[int, int]]:
    """Apply a contract, and return it with the epoch and number of its command. `tell` receives warnings.

    If that version is already the newest, nothing is written, and the result identifies the command that applied it.
    `known` is the result of `applied_contracts`, which this call keeps up to date for callers that apply many
    contracts. `batch` has those contracts, whose series this one may reference without a warning.

    Raises `UsageError` if the contract fails the admission checks.
    """
    if isinstance(contract, Path):
        contract = load(contract, site.context.kubernetes.tenant_of)
    if known is None:
        return contract, apply_all(site, [contract], tell, batch=batch)[0].place
    newest = known.get((contract.tenant, contract.name))
    if newest is not None and newest.contract.document == contract.document:
        return contract, (newest.epoch, newest.number)
    for fault in admit(site, contract, [applied.contract for applied in known.values()], batch):
        tell(fault)
    place = store_contract(site, contract)
    known[contract.tenant, contract.name] = Applied(contract, place[1], place[0])
    return contract, place


def apply_all(
    site: OpenSite,
    contracts: Sequence[Contract],
    tell: Callable[[Fault], None] = lambda fault: None,
    stored: Callable[[Stored], None] = lambda row: None,
    batch: Sequence[Contract] = (),
    if_version: str | None = None,
) -> list[Stored]:
    """Like `apply_contract` for contracts with distinct names, whose commands are appended together.

    If one is rejected, those before it are still stored. `stored` gets each contract that the site has, so that the
    caller knows them after an error. With `if_version`, which is meant for a single contract, it raises `Conflict`
    unless the applied contract has that version, or unless there is none if it is "".
    """
    commands = last_commands(site)
    done = dict[int, Stored]()
    applied = _documents(commands)
    admission = Admission(site, applied, [*contracts, *batch])
    new: list[int] = []
    refusal: UsageError | None = None

    def note(index: int, place: tuple[int, int], changed: bool) -> None:
        done[index] = Stored(contracts[index], place, changed)
        stored(done[index])

    for index, contract in enumerate(contracts):
        if applied.get(key := (contract.tenant, contract.name)) == contract.document:
            note(index, (commands[key].epoch, commands[key].number), False)
            continue
        try:
            _require_version(site, key, if_version, contract.version)
            for fault in admission.admit(contract):
                tell(fault)
        except UsageError as error:
            refusal = error
            break
        new.append(index)
    changed = [contracts[index] for index in new]
    store_contracts(site, changed, lambda at, place: note(new[at], place, True), if_version)
    if refusal is not None:
        raise refusal
    return [done[index] for index in range(len(contracts))]


def store_contract(site: OpenSite, contract: Contract) -> tuple[int, int]:
    """Append the command for a contract that has passed `admit`, and return its epoch and number."""
    return store_contracts(site, [contract])[0]


def store_contracts(
    site: OpenSite,
    contracts: Sequence[Contract],
    stored: _OnStored = lambda index, place: None,
    if_version: str | None = None,
) -> list[tuple[int, int]]:
    """Append the commands for admitted contracts with distinct names, and return their epochs and numbers."""

    def build(contract: Contract, epoch: int, number: int) -> CommandRecord:
        _require_version(site, (contract.tenant, contract.name), if_version, contract.version)
        return CommandRecord(epoch, number, "contract", msgspec.Raw(contract.document))

    return _give(site, [partial(build, contract) for contract in contracts], stored)


def remove_contracts(
    site: OpenSite, keys: Sequence[Place], stored: _OnStored = lambda index, place: None, if_version: str | None = None
) -> list[tuple[int, int]]:
    """Append the commands that remove contracts. Open jobs keep the version they have."""

    def build(key: Place, epoch: int, number: int) -> CommandRecord:
        _require_version(site, key, if_version, "")
        return CommandRecord(epoch, number, "contract-delete", tenant=key[0], name=key[1])

    return _give(site, [partial(build, key) for key in keys], stored)


def remove_contract(site: OpenSite, tenant: str, name: str, if_version: str | None = None) -> tuple[int, int]:
    """Append the command that removes a contract, and return its epoch and number."""
    return remove_contracts(site, [(tenant, name)], if_version=if_version)[0]


def _give(site: OpenSite, builds: Sequence[Build], stored: _OnStored) -> list[tuple[int, int]]:
    if not builds:
        return []
    return [row.place for row in give_commands(site, builds, lambda index, row: stored(index, row.place))]


def _require_version(site: OpenSite, key: Place, if_version: str | None, new_version: str) -> None:
    """Raise `Conflict` unless the applied contract is the one that the author has read, or already the new one.

    A command is built again whenever another writer takes its number, so a check in its builder cannot be overtaken.
    """
    if if_version is None:
        return
    command = last_commands(site).get(key)
    is_applied = command is not None and command.op == "contract"
    version = compile_contract(bytes(command.document)).version if command and is_applied else ""
    if version in (if_version, new_version):
        return
    if not if_version:
        raise Conflict(f"the contract {key[1]} already exists, and was not replaced; edit it, or choose another name")
    raise Conflict(
        f"someone has {'changed' if is_applied else 'removed'} the contract {key[1]} since you read it, so nothing "
        "was changed; review the current state, and then try again"
    )


def applied_contracts(site: OpenSite) -> dict[tuple[str, str], Applied]:
    """The newest version of every contract of a site, by tenant and name."""
    return _COMPILED.of(last_commands(site))


def applied_set(site: OpenSite) -> ContractSet:
    """Return the applied contracts, each compiled on first use, for a caller that needs only some of them."""
    return ContractSet(_documents(last_commands(site)))


def _documents(commands: Mapping[Place, CommandRecord]) -> dict[Place, bytes]:
    return {key: bytes(commands[key].document) for key in sorted(commands) if commands[key].op == "contract"}


def removal_of(site: OpenSite, tenant: str, name: str) -> tuple[int, int] | None:
    """The (epoch, number) of the last command about a contract, if that command removed it."""
    command = last_commands(site).get((tenant, name))
    return (command.epoch, command.number) if command is not None and command.op == "contract-delete" else None


def differences(old: Contract | None, new: Contract) -> list[tuple[str, str, str]]:
    """Return (path, old, new) for each field that differs. An absent value is ""."""
    return tree_differences(old and msgspec.json.decode(old.document), msgspec.json.decode(new.document))
