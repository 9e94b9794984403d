"""Converts the state items other than the jobs to their stored rows, and back."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import quote, unquote

import msgspec

from finality.core.contracts.contract import compile_contract
from finality.core.contracts.selector_index import TenantContracts
from finality.core.hashing import encode
from finality.core.jobs.job import NO_TIME
from finality.core.jobs.serialize_job import text
from finality.core.log.accept_input import Home
from finality.core.log.genesis import Voters
from finality.core.records import Coordinate

if TYPE_CHECKING:
    from finality.core.jobs.state import State


class Loss(NamedTuple):
    """The last loss of reports.

    `last_index` is that of the last entry before input was lost. `until` is the time of the first tick after the loss,
    and 0 until that tick.
    """

    last_index: int
    until: int


def export_header(state: State) -> bytes:
    """Serialise the fold's header (input position, log time, epoch, voters and so on) as the state item `h`, in the
    form that is hashed and stored.
    """
    row = [
        state.position,
        str(state.log_time),
        state.control_epoch,
        state.control_number,
        state.epoch,
        [state.active.site, state.active.generation],
        state.fold_version,
        [
            [rule.site, list(rule.voters), rule.quorum, *([list(rule.keys)] if rule.keys else [])]
            for rule in state.sites
        ],
        state.namespace,
        [[root, str(timer)] for root, timer in sorted(state.cascades.items())],
    ]
    return b"h\0" + encode(row)


def fold_version_in(header: bytes) -> int:
    """Return the fold version in a header item."""
    return int(msgspec.json.decode(header.partition(b"\0")[2])[6])


def import_header(state: State, row: list[Any]) -> None:
    """Load the contents of a header item into a state."""
    state.position = row[0]
    state.log_time = int(row[1])
    state.control_epoch, state.control_number, state.epoch = row[2:5]
    state.active = Home(*row[5])
    state.fold_version = row[6]
    state.sites = tuple([Voters(rule[2], rule[0], tuple(rule[1]), *map(tuple, rule[3:])) for rule in row[7]])
    state.namespace = row[8]
    state.cascades = {root: int(timer) for root, timer in row[9]}


def rename_key(tenant: str, name: str) -> str:
    """Return the key of the item that has the next name of a renamed series."""
    return f"n/{tenant}/{quote(name, safe='')}"


def renamed_in(key: str) -> tuple[str, str]:
    """Return the tenant and the name in a result of `rename_key`."""
    _, tenant, name = key.split("/")
    return tenant, unquote(name)


def export_item(state: State, key: str) -> list[Any] | None:
    """Return the stored row of the state item `key`, which is neither a job nor the header, or None if the item does
    not exist.
    """
    kind, _, rest = key.partition("/")
    value: list[Any] | None = None
    if kind == "t":
        value = state.timeline.row()
    elif kind == "g":
        value = [list(state.behind), *map(str, state.gap)] if state.behind or state.gap[1] else None
    elif kind == "p":
        value = [[scope, str(until)] for scope, until in sorted(state.polled.items())] or None
    elif kind == "x":
        value = None if state.loss is None else [state.loss.last_index, str(state.loss.until)]
    elif kind == "r":
        value = state.requests.row(rest)
    elif kind == "w":
        value = list(map(str, state.watches[rest])) if rest in state.watches else None
    elif kind == "o":
        value = list(state.rollouts[rest]) if rest in state.rollouts else None
    elif kind == "l":
        value = [state.tenants.limits[rest]] if rest in state.tenants.limits else None
    elif kind == "n":
        value = [new_name] if (new_name := state.renames.get(renamed_in(key))) else None
    elif kind == "m":
        topic, _, partition = rest.rpartition("/")
        mark = state.marks.get((topic, int(partition)))
        value = None if mark is None else [str(mark.offset), mark.ordinal]
    elif kind == "s":
        if rest in state.source_times or rest in state.horizons:
            value = [text(state.source_times.get(rest, NO_TIME)), text(state.horizons.get(rest, NO_TIME))]
    elif kind == "b":
        breaker = state.breakers.get(key)
        value = None if breaker is None else [breaker[0], str(breaker[1])]
    else:
        tenant, name, version = rest.split("/")
        contract = state.contracts.get((tenant, name, version))
        if contract is not None:
            value = [int(state.latest.get(tenant, {}).get(name) is contract), contract.document.decode()]
    return value


def import_item(state: State, key: str, row: list[Any]) -> None:
    """Load the contents of an item into a state. Raises `ValueError` for an unknown kind."""
    kind, _, rest = key.partition("/")
    if kind == "t":
        state.timeline.restore(row)
    elif kind == "g":
        state.behind, state.gap = tuple(row[0]), (int(row[1]), int(row[2]))
    elif kind == "p":
        state.polled = {scope: int(until) for scope, until in row}
    elif kind == "x":
        state.loss = Loss(row[0], int(row[1]))
    elif kind == "r":
        state.requests.restore(rest, row)
    elif kind == "w":
        state.watches[rest] = (int(row[0]), int(row[1]))
    elif kind == "o":
        state.rollouts[rest] = (row[0], row[1], row[2])
    elif kind == "l":
        state.tenants.set(rest, row[0], ())
    elif kind == "n":
        state.renames[renamed_in(key)] = row[0]
    elif kind == "m":
        topic, _, partition = rest.rpartition("/")
        state.marks[topic, int(partition)] = Coordinate(int(row[0]), row[1])
    elif kind == "s":
        for value, into in zip(row, (state.source_times, state.horizons), strict=True):
            if value:
                into[rest] = int(value)
    elif kind == "b":
        state.breakers[key] = (row[0], int(row[1]))
    elif kind == "c":
        contract = compile_contract(row[1].encode())
        state.contracts[contract.tenant, contract.name, contract.version] = contract
        if row[0]:
            state.latest.setdefault(contract.tenant, TenantContracts())[contract.name] = contract
    else:
        raise ValueError(f"state item {key[:40]!r} is of no known kind")
