"""One random history of each generator, optionally with a switch of the fold version."""

from __future__ import annotations

from random import Random

from accelerator.plain_jobs import plain_history
from accelerator.scheduled_jobs import scheduled_history
from finality.core.records import COMMAND
from support.histories import retried_runs
from support.histories.drawn import HistoryOptions, drawn_history
from support.histories.history_writer import HistoryWriter
from support.histories.retried_runs import crowded_event, retried_history
from support.histories.rollouts import rollout_history
from support.histories.skips_and_bounds import with_skips_and_bounds
from support.histories.timed_runs import timed_history


def histories_of(seed, version, first=None):
    """One history of each generator, by name. With `first`, they start on that version and switch to `version`."""
    mode = "ticks" if seed % 5 else "events"
    start = first or version
    shape = HistoryOptions(plain=seed % 4 == 3, malformed=seed % 3 == 0, fold=start)
    unswitched = {
        "drawn": drawn_history(Random(seed), 150, shape),
        "plain": plain_history(seed, 150, start),
        "rollouts": rollout_history(seed, start)[0],
    }
    found = {name: switched(one, Random(seed), start, version) for name, one in unswitched.items()}
    found["timed"] = timed_history(seed, 150, mode, version, first)[0]
    found["retried"] = retried_history(seed, 200, mode, version, first)[0]
    found["crowded"] = timed_history(seed, 50, mode, version, first, retried_runs.contract, crowded_event)[0]
    found["scheduled"] = scheduled_history(seed, 150, version, first)
    if version >= 6:  # Version 6 must reject the new bounds, and must not satisfy the skips.
        for name in ("drawn", "plain", "timed", "retried", "scheduled"):
            found[f"{name} with skips and bounds"] = with_skips_and_bounds(found[name], Random(seed))
    return {f"{name}, seed {seed}, from version {start} to {version}": one for name, one in found.items()}


def switched(history, rng, first, last):
    """The history with a switch to `last`, and to some versions in between, at random places."""
    if first == last:
        return history
    versions = [version for version in range(first + 1, last + 1) if version == last or rng.random() < 0.5]
    places = dict(zip(sorted(rng.sample(range(len(history.records)), len(versions))), versions, strict=True))
    writer = HistoryWriter(history.genesis)
    for place, record in enumerate(history.records):
        if place in places:  # The history's next command then repeats a number, so the fold ignores it.
            writer.add(COMMAND, {"op": "fold", "fold": places[place]})
        writer.append(record)
    return writer.history
