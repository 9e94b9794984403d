"""Steps in which an operator renames or deletes a series, and undoes that.

Both names are one series, so the judge knows only the first. The player removes `SUFFIX` from all that Finality shows
and sends. The other steps go on using the first name, as old scripts and contract files do.
"""

from __future__ import annotations

import json
from copy import deepcopy
from dataclasses import replace
from math import inf

from promises.model import Dismissal
from promises.stories.contract_steps import apply, apply_version, remove, wait_between_runs
from promises.stories.jobs import PROPAGATION_S
from promises.stories.run_steps import run as run_step

SUFFIX = "-renamed"


def rename(player, contract, is_followed=False, during=""):
    """Rename a series. With `is_followed`, its canonical events get the new name too, also those of an open run.

    `during` is the ending of a run that has just started at the time of the rename.
    """
    job = contract.jobs[0]
    if job.series.key in player.renamed or job.is_retired or not _is_known(job):
        return False
    if player.now < player.company.fold_switched_at:  # A rename needs the newest fold version.
        return False
    yield from _rename(player, contract, during)
    player.renamed[job.series.key] = is_followed
    return True


def select_new_name(player, contract):
    """Put the new name into the selector, as people do once their job reports it. A run may be open meanwhile."""
    series = contract.jobs[0].series
    if not player.renamed.get(series.key) or contract.terms is None:
        return False
    if contract.terms.spec["selector"].get("series") != series.name:
        return False
    design = replace(contract.design, revision=contract.design.revision + 1)

    def send():
        document = deepcopy(contract.version(design, contract.schedule_chosen_at)[0].document())
        document["spec"]["selector"]["series"] += SUFFIX
        yield from player.call("PUT", "contracts", contract.tenant, {"text": json.dumps(document)})

    yield from apply_version(player, contract, design, contract.schedule_chosen_at, send)
    return True


def undo_rename(player, contract, during=""):
    """Undo a rename that the job has not followed."""
    job = contract.jobs[0]
    if player.renamed.get(job.series.key, True) or job.is_retired:
        return False
    yield from _rename(player, contract, during, "--undo")
    del player.renamed[job.series.key]
    return True


def delete(player, contract, seconds=20):
    """Delete a series by mistake, and restore it before its next run."""
    job = contract.jobs[0]
    is_silenced = any(one.series and one.end > player.now for one in player.company.silences)
    is_own = len(contract.jobs) == 1 and contract.design.selector in ("series", "narrow") and not contract.role
    if contract.terms is None or not is_own or is_silenced or job.is_inactive or not _is_known(job):
        return False
    if not (yield from player.wait_for(player.is_idle, 200)):
        return False
    words = ("series", "delete", job.series.name, "--tenant", job.series.tenant)

    def send_deletion():
        for run in job.runs:
            if run.attempts and all(attempt.ending != "hung" for attempt in run.attempts):
                run.dismissals.append(Dismissal(player.now, "retirement", is_certain=player.is_shown_as_miss(run)))
            else:
                run.dismissals.append(Dismissal(player.now, "retirement", is_certain=False))
        yield from player.command(*words)

    yield from remove(player, contract, send_deletion)
    yield player.now + seconds
    return (yield from apply(player, contract, lambda: player.command(*words, "--undo")))


def _is_known(job):
    """Whether the series has run, and is still listed. Unless a contract names it, it leaves with its last run."""
    contract = job.contract
    is_selected_by_name = contract.terms and contract.terms.spec["selector"].get("series") == job.series.name
    since = -inf if is_selected_by_name else job.player.now - job.player.company.retention
    return job.series.is_named and any(run.attempts and run.due > since for run in job.runs)


def _rename(player, contract, during, *options):
    series = contract.jobs[0].series
    yield from run_step(player, contract, ending=during) if during else wait_between_runs(player, contract)
    yield from player.wait_for_site()
    yield from player.command(
        "series", "rename", series.name, series.name + SUFFIX, "--tenant", series.tenant, *options
    )
    yield player.now + PROPAGATION_S


STEPS = (rename, select_new_name, undo_rename, delete)
