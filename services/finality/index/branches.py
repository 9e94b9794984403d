"""Makes each branch of a GitHub series a member, so that a pull request cannot recover a failure on `main`."""

from __future__ import annotations

from collections.abc import Callable

from finality.core.contracts.contract import Contract
from finality.core.event import BRANCH, DEFAULT_BRANCH, TRIGGER
from finality.index.runs import StoredRun
from finality.index.series_members import is_placeholder_key

_USUAL_DEFAULTS = ("main", "master")
_SIGNS_OF_LASTING = (f"{DEFAULT_BRANCH}=true", f"{TRIGGER}=scheduled")


def names_branch(run: StoredRun) -> bool:
    """Whether a run is from GitHub, has a branch, and was first seen under fold version 7."""
    return run.fold >= 7 and BRANCH in run.labels and run.origin[1] == "github" and not is_placeholder_key(run.job)


def member_labels(run: StoredRun, contract: Contract | None) -> tuple[str, ...]:
    """Return the names of the labels that decide a run's member: those in `splitBy`, and perhaps its branch."""
    declared = contract.split_by if contract is not None else ()
    return (*declared, BRANCH) if _adds_branch(run, contract) else declared


def is_one_off_branch(run: StoredRun, contract: Contract | None, has_run: Callable[[tuple[str, ...]], bool]) -> bool:
    """Whether a run's branch may never run again. `has_run` says whether its series has a run with some labels."""
    if not _adds_branch(run, contract) or run.labels[BRANCH] in _USUAL_DEFAULTS:
        return False
    return not any(has_run((f"{BRANCH}={run.labels[BRANCH]}", sign)) for sign in _SIGNS_OF_LASTING)


def _adds_branch(run: StoredRun, contract: Contract | None) -> bool:
    is_left_open = contract is None or not (contract.is_never_split or BRANCH in contract.split_by)
    return is_left_open and names_branch(run)
