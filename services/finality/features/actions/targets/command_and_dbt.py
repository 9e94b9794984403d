"""The targets that run local programs without a shell: any command, and dbt.

Source: `dbt retry`, which builds whatever the project's `run_results.json` lists as unsuccessful.
"""

from __future__ import annotations

import fcntl
import os
import re
from pathlib import Path

import msgspec

from finality.features.actions.action_file import Dbt, LocalCommand
from finality.features.actions.http_client import Away, Refused
from finality.features.actions.targets.execution_context import ExecutionContext, secret_text
from finality.features.actions.targets.slurm import slurm

__all__ = ["dbt", "local_command", "slurm"]

# dbt copies the first into its log lines and artifacts. The OpenLineage client turns the second into a tag.
_DBT_MARKS = ("DBT_ENV_CUSTOM_ENV_FINALITY_ORDER", "OPENLINEAGE__TAGS__RUN__FINALITY_ORDER")
_NOT_RETRIED = ("success", "pass", "warn", "no-op", "reused")
_INVOCATION = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class _Metadata(msgspec.Struct):
    invocation_id: str
    env: dict[str, str] = {}


class _Node(msgspec.Struct):
    status: str


class _Results(msgspec.Struct):
    metadata: _Metadata
    results: list[_Node]


def local_command(target: LocalCommand, means: ExecutionContext) -> str:
    """Run the command, and return the end of its output."""
    words = [target.run[0], *means.tree(target.run[1:])]
    return means.run(words, target.folder, target.env).text


def dbt(target: Dbt, means: ExecutionContext) -> str:
    """Retry what failed in the last command of a project, one retry at a time."""
    project = Path(target.project).absolute()
    more = ["--profiles-dir", target.profiles] if target.profiles else []
    words = [target.program, "retry", "--project-dir", str(project), *more]
    if means.is_rehearsal:
        return means.run(words).text
    try:
        lock = os.open(project, os.O_RDONLY | os.O_DIRECTORY)
    except OSError as error:
        raise Refused(f"the dbt project {project} cannot be opened: {error.strerror}") from None
    try:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # dbt inherits it, so it outlives a killed executor.
        except BlockingIOError:
            raise Away(f"another dbt retry is running in {project}") from None
        except OSError as error:
            raise Refused(f"the dbt project {project} cannot be locked: {error.strerror}") from None
        _require_failure(project / (secret_text(target.env.get("DBT_TARGET_PATH")) or "target"), means)
        return means.run(words, str(project), target.env, _DBT_MARKS, (lock,)).text
    finally:
        os.close(lock)


def _require_failure(folder: Path, means: ExecutionContext) -> None:
    """Raise `Refused` unless the last dbt command is the job's and has failures.

    A retry of nothing, or of another command, would succeed and so satisfy a job that it has not repaired.
    """
    try:
        last = msgspec.json.decode((folder / "run_results.json").read_bytes(), type=_Results)
    except OSError, msgspec.DecodeError:
        return  # dbt finds the file elsewhere, or reports the error itself.
    if all(node.status in _NOT_RETRIED for node in last.results):
        raise Refused("the project's last dbt command left nothing to retry")
    wanted = _INVOCATION.match(means.values["id"]) if means.values["source"] == "dbt" else None
    is_retry = "FINALITY_ORDER" in last.metadata.env or not means.is_rerun
    if wanted and last.metadata.invocation_id != wanted[0] and not is_retry:
        raise Refused(f"run_results.json belongs to another dbt command, {last.metadata.invocation_id}")
