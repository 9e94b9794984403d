"""Reads the commands about each contract and series from a site's control topic.

The control topic is kept forever, and services poll it every few seconds. A process therefore reads each record once.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from urllib.parse import unquote

import msgspec

from finality.calendar.days_off import NEVER
from finality.core.log.commands import CommandRecord
from finality.site.audit.control_tail import ControlTail, GivenCommand
from finality.site.contract_changes import ContractChange, ContractHistory
from finality.site.open_site import OpenSite

__all__ = ["ContractChange", "ContractHistory", "contract_history", "contract_of", "last_commands", "logged_renames"]

_SITES = 8  # The number of sites whose progress is cached.


class _Metadata(msgspec.Struct):
    name: str
    tenant: str = "default"


class _Named(msgspec.Struct):
    metadata: _Metadata


_names = msgspec.json.Decoder(_Named)


class _Progress:
    def __init__(self) -> None:
        self.last: dict[tuple[str, str], CommandRecord] = {}
        self.all: list[tuple[tuple[str, str], GivenCommand]] = []
        self.renames: dict[tuple[str, str], GivenCommand] = {}
        self.version_7_since = NEVER
        self._tail = ControlTail()

    def advance(self, site: OpenSite) -> None:
        """Read the new commands."""
        commands = self._tail.read(site, recheck=True)
        if self._tail.was_replaced:
            self.last = {}
            self.all = []
            self.renames = {}
            self.version_7_since = NEVER
        elif commands:
            self.last = dict(self.last)  # Callers still hold the earlier one.
        for given in commands:
            if given.is_forced:  # After a forced failover, the contracts that still apply are sent again.
                self.last = {}
                self.renames = {}
            if given.command.op == "rename":
                self.renames[unquote(given.command.tenant), given.command.name] = given
            if given.command.op == "fold" and given.command.fold >= 7:
                self.version_7_since = min(self.version_7_since, given.at * 10**6)
            if place := contract_of(given.command):
                self.last[place] = given.command
                self.all.append((place, given))


def contract_of(command: CommandRecord) -> tuple[str, str] | None:
    """Return the tenant and name of the contract that a command applies or removes, or None for another command.

    Only the name is parsed, because most documents have been superseded.
    """
    if command.op != "contract":
        return (command.tenant, command.name) if command.op == "contract-delete" else None
    try:
        metadata = _names.decode(command.document).metadata
    except msgspec.DecodeError:
        return None  # The fold rejects it too.
    return metadata.tenant, metadata.name


_kept: dict[tuple[str, str, bytes], _Progress] = {}


def last_commands(site: OpenSite) -> Mapping[tuple[str, str], CommandRecord]:
    """The command that last applied or removed each contract, by tenant and name. Raises `DependencyError`.

    The result is the same object until there is a new command.
    """
    with _advanced(site) as progress:
        return progress.last


def logged_renames(site: OpenSite) -> dict[tuple[str, str], GivenCommand] | None:
    """Return the last rename command for each tenant and name, or None if the site cannot fold one yet.

    Raises `DependencyError`.
    """
    with _advanced(site) as progress:
        knows_renames = site.genesis.fold_version >= 7 or progress.version_7_since != NEVER
        return dict(progress.renames) if knows_renames else None


def contract_history(site: OpenSite, upto: tuple[int, int] | None = None) -> ContractHistory:
    """Every change of a contract, or those up to an epoch and a number. Raises `DependencyError`."""
    changes: dict[tuple[str, str], list[ContractChange]] = {}
    last = (1, 0)
    with _advanced(site) as progress:
        for place, (command, at, *_) in progress.all:
            if upto is None or (command.epoch, command.number) <= upto:
                changes.setdefault(place, []).append(ContractChange(at * 10**6, bytes(command.document)))
                last = (command.epoch, command.number)
        switched_ns = 0 if site.genesis.fold_version >= 7 else progress.version_7_since
    return ContractHistory(changes, last, site.genesis.partitions, switched_ns)


@contextmanager
def _advanced(site: OpenSite) -> Iterator[_Progress]:
    key = (site.name, site.names.control, site.genesis_value)
    progress = _kept.pop(key, None) or _Progress()  # A concurrent caller finds no entry, and reads on its own.
    progress.advance(site)
    yield progress
    if len(_kept) >= _SITES:
        _kept.clear()
    _kept[key] = progress
