"""The history of a site's contracts as plain records, which need no connection to Kafka."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple


class ContractChange(NamedTuple):
    """One change of a contract, with its time `at` in ns UTC. `document` is empty for a removal."""

    at: int
    document: bytes


class ContractHistory(NamedTuple):
    """The changes of each contract, oldest first, up to the command with the epoch and number `last`."""

    changes: Mapping[tuple[str, str], Sequence[ContractChange]]
    last: tuple[int, int] = (1, 0)
    partitions: int = 0  # of the site
    version_7_since: int = 0  # when the site switched to that fold version, in ns UTC, or `NEVER`
