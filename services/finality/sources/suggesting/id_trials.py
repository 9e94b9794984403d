"""Runs drafts of a mapping on the samples, to find the id that gives one job for each run."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from finality.core.errors import Rejected
from finality.sources.declared.mapping import Declared
from finality.sources.suggesting.guess_fields import Guess
from finality.sources.suggesting.id_uniqueness import RunIdentity

__all__ = ["tested_lines"]

_MOST_PARTS = 4  # the maximum number of columns in a composite ID
# This share of IDs must be reused before a time is added to the ID, because a few reuses are just restarts.
_OFTEN = 0.2


class _Trial(NamedTuple):
    paths: tuple[str, ...]
    merged: int
    jobs: int
    unfinished: int
    rejected: int


def tested_lines(
    guess: Guess, samples: Sequence[dict[str, Any]], is_csv: bool, compiled: Callable[[list[str]], Declared]
) -> list[str]:
    """Return the spec's YAML lines with the best ID. `compiled` compiles such lines into a source for the trials."""

    def tried(paths: tuple[str, ...]) -> _Trial:
        source, identity, rejected = compiled(guess.with_id(paths).lines(is_csv)), RunIdentity(), 0
        for row, sample in enumerate(samples):
            try:
                for event in source.map_decoded(sample, (), None, -1).events:
                    phase = "SUCCEEDED" if guess.has_unread_ending(row) else event.phase
                    identity.take(replace(event, phase=phase, series=guess.subject_of(row)))
            except Rejected:
                rejected += 1
        return _Trial(paths, len(identity.merged()), identity.jobs, identity.unfinished(), rejected)

    assert guess.id is not None
    best = first = tried((guess.id.path,))

    def best_of(options: list[tuple[str, ...]]) -> _Trial | None:
        """Pick the best finer ID. It must separate runs, but not one run's records, which leaves many jobs
        unfinished.
        """
        found = []
        for trial in map(tried, options):
            is_whole = trial.unfinished - first.unfinished <= max(1, (trial.jobs - first.jobs) // 4)
            if is_whole and trial.rejected <= first.rejected and trial.jobs > best.jobs:
                if not trial.merged:
                    return trial
                found.append(trial)
        return min(found, key=lambda one: one.merged / one.jobs, default=None)

    others, subjects, qualifiers, times = guess.alternatives()
    while best.merged and len(best.paths) < _MOST_PARTS:
        is_often = best.merged >= _OFTEN * best.jobs
        options: list[tuple[str, ...]] = [(path,) for path in others if best is first]
        options += [(path, *best.paths) for path in subjects if path not in best.paths]
        options += [(*best.paths, path) for path in (*qualifiers, *times) if is_often and path not in best.paths]
        better = best_of(options)
        if better is None or (better.merged and better.paths[-1] in qualifiers):
            break
        best = better
    return guess.with_id(best.paths).lines(is_csv, best.merged)
