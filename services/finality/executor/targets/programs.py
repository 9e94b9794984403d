"""Programs of this machine: any command, dbt, Slurm. No shell reads their words.

Source: `dbt retry`; Slurm's `scontrol requeue`, `sbatch --comment`, `squeue --format`.
"""

from __future__ import annotations

from finality.executor.action import Dbt, LocalCommand, Slurm
from finality.executor.targets.means import Means

__all__ = ["dbt", "local_command", "slurm"]

# dbt copies the first into its log lines and artifacts. The OpenLineage client turns the second into a tag.
_DBT_MARKS = ("DBT_ENV_CUSTOM_ENV_FINALITY_ORDER", "OPENLINEAGE__TAGS__RUN__FINALITY_ORDER")


def local_command(target: LocalCommand, means: Means) -> str:
    """Run it; the end of what it printed."""
    words = [target.run[0], *means.tree(target.run[1:])]
    return means.run(words, target.folder, target.env).text


def dbt(target: Dbt, means: Means) -> str:
    """Retry what failed in the last command of a project."""
    more = ["--profiles-dir", target.profiles] if target.profiles else []
    words = [target.program, "retry", "--project-dir", target.project, *more]
    return means.run(words, target.project, target.env, _DBT_MARKS).text


def slurm(target: Slurm, means: Means) -> str:
    """Put a job back into the queue, or submit a script."""
    folder = f"{target.programs.rstrip('/')}/" if target.programs else ""
    mark = f"finality:{means.order.id}"
    if target.requeue:
        job = means.text(target.requeue)
        if (
            means.is_again
            and means.look([f"{folder}squeue", "--noheader", "--format=%T", f"--jobs={job}"]).text == "PENDING"
        ):
            return "it waits in the queue"
        return means.run([f"{folder}scontrol", "requeue", job]).text
    if means.is_again and mark in means.look([f"{folder}squeue", "--noheader", "--format=%k"]).text.split():
        return "it was submitted before"
    name = [f"--job-name={means.mark}"] if means.is_rerun else []  # Accounting stores comments only if configured to.
    return means.run([f"{folder}sbatch", "--parsable", f"--comment={mark}", *name, *means.tree(target.submit)]).text
