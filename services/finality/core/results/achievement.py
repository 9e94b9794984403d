"""The share of jobs that met their contract, of those that ended in a time or should have.

Each first outcome counts once, at the log time at which it was certified, in the second in which that lies. So every
site that holds the same log says the same for the same time. Corrections that come later change nothing: the number
says what was known when the job ended.

`index/changes.py` does the counting, with the definition of a miss in `index/misses.py`.
"""

from __future__ import annotations

from typing import NamedTuple

__all__ = ["Achieved"]


class Achieved(NamedTuple):
    """Jobs that met their contract, and that missed it."""

    met: int = 0
    missed: int = 0

    @property
    def all(self) -> int:
        """Both."""
        return self.met + self.missed

    @property
    def percent(self) -> float | None:
        """That met it; None where no job says anything."""
        return 100 * self.met / self.all if self.all else None
