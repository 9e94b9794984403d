"""Notes that lie in memory, for whoever needs no broker to say or read them."""

from __future__ import annotations

from finality.core.errors import DependencyError
from finality.core.notes import Notes

__all__ = ["KeptNotes"]


class KeptNotes:
    """Notes that nobody else says anything to. trouble: why nothing can be kept, "" while it can."""

    def __init__(self) -> None:
        self.notes = Notes()
        self.trouble = ""

    def follow(self) -> None:
        """Nothing comes."""

    def settle(self, timeout_s: float) -> None:
        """As `FollowedNotes` does."""
        if self.trouble:
            raise DependencyError(self.trouble)

    def close(self) -> None:
        """Nothing is open."""

    def read_again(self, now: int) -> KeptNotes:
        """What another process reads: the records of all that was said here."""
        other = KeptNotes()
        for key, value in self.notes.lacking("elsewhere", now).items():
            other.notes.read("here", key, value)
        return other
