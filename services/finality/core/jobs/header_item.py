"""Internal. The state item `h`: a list in a fixed order, as it is hashed and stored."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from finality.core.hashing import encode
from finality.core.log.accept_input import Home
from finality.core.log.genesis import Voters

if TYPE_CHECKING:
    from finality.core.jobs.state import State

__all__ = ["export_header", "import_header"]


def export_header(state: State) -> bytes:
    """The header item of a state."""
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
