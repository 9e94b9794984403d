"""Finds the runs that `finality exec --retry` names but the site does not know, so that the wrapper can warn."""

from __future__ import annotations

from collections.abc import Sequence

from finality.api.intake.script_runs import ScriptReport, script_key
from finality.core.errors import DependencyError
from finality.index.read_index import IndexReader


def unknown_runs(tenant: str, reports: Sequence[ScriptReport], index: IndexReader | None) -> tuple[str, ...]:
    """Return `NAME@ID` for each retried run that is neither in the index nor among these reports.

    It is empty if the index is incomplete or fails.
    """
    retried = {script_key(tenant, one): f"{one.name}@{one.id}" for one in reports if one.is_by_hand}
    first = {script_key(tenant, one) for one in reports if not one.is_by_hand}
    if index is None or index.catching_up:
        return ()
    try:
        return tuple(name for key, name in retried.items() if key not in first and index.job(key) is None)
    except DependencyError:
        return ()
