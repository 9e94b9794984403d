"""The slips that the simulator must notice are made in lines that are still there.

Whoever changes such a line changes `tests/simulation/mutants.py` along with it, or takes another line for the slip.
"""

from __future__ import annotations

import pytest

from simulation.mutants import MUTANTS, Mutant
from support.tree import PACKAGE


@pytest.mark.parametrize("mutant", MUTANTS, ids=lambda mutant: mutant.name)
def test_each_mutant_target_occurs_exactly_once(mutant: Mutant) -> None:
    times = (PACKAGE / mutant.file).read_text("utf-8").count(mutant.right)
    assert times == 1, f"change the slip {mutant.name!r} in tests/simulation/mutants.py: {mutant.file} has changed"
