"""Every clause of `accept_log`, forgotten in turn: then it takes what the second acceptance refuses, or falls over.

What a clause is there for say the exhaustive models (`tests/simulation`), but for those of the format: no voter signs a
range that breaks them, so they matter only where a quorum is wrong together, and all readers must refuse alike.
"""

from __future__ import annotations

import inspect
import re
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from typing import NamedTuple

import pytest

from finality.accelerator import ACCELERATOR
from finality.core.log import accept_blocks as attested
from property.test_fold_acceptance import DR, PRIMARY, play
from unit.core.quorum import test_signing as signed

JUDGES = (
    "accept_log",
    "_accept_leader",
    "_check_proof",
    "_accept_block",
    "follow_rows",
    "_check_head",
    "apply_control",
)
REFUSAL = re.compile(r'return "([A-Z_]+)"|else "([A-Z_]+)"')


class Clause(NamedTuple):
    """One place where a function refuses. number: among its refusals."""

    function: str
    number: int
    reason: str

    def __str__(self) -> str:
        return f"{self.function.strip('_')} {self.number} {self.reason}"


def clauses() -> Iterator[Clause]:
    """Yield every clause in the source, except the one that only the accelerator's rows reach if that is off."""
    for name in JUDGES:
        for number, found in enumerate(REFUSAL.finditer(inspect.getsource(getattr(attested, name)))):
            if ACCELERATOR.module is not None or (name, number) != ("follow_rows", 0):
                yield Clause(name, number, found[1] or found[2])


@contextmanager
def forgotten(clause: Clause) -> Iterator[None]:
    """The product decides without the clause."""
    function = getattr(attested, clause.function)
    source = inspect.getsource(function)
    found = list(REFUSAL.finditer(source))[clause.number]
    without = "pass" if found[1] else "else tip"
    changed = {}
    exec(source[: found.start()] + without + source[found.end() :], function.__globals__, changed)
    setattr(attested, clause.function, changed[clause.function])
    try:
        yield
    finally:
        setattr(attested, clause.function, function)


def read_everything() -> None:
    """Logs with all sorts of faults, held against the second acceptance record by record."""
    signed.test_a_block_needs_the_signatures_of_its_voters()
    signed.test_a_new_epoch_needs_the_signatures_of_its_voters()
    for seed in range(60):
        for home in (PRIMARY, DR):
            play(Random(seed), home, 60)


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("clause", list(clauses()), ids=str)
def test_removing_any_acceptance_clause_is_detected(clause: Clause) -> None:
    with (
        forgotten(clause),
        pytest.raises((AssertionError, AttributeError, IndexError, UnboundLocalError, ValueError, struct.error)),
    ):
        read_everything()
