"""Decides whether an action repeats the run that missed its contract, or starts other work.

The targets `trigger`, `job` and `submit` can start anything. Unless the action states `rerun`, what they start is a
rerun only if it has the run's name or series.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from finality.core.errors import UsageError
from finality.features.actions.action_file import Spec
from finality.features.actions.action_request import Order
from finality.features.actions.placeholders import fill, values_of
from finality.formats.text_files import read_text_file

_JOB_NAME = re.compile(r"""^#SBATCH\b[^#\n]*?[ \t](?:--job-name[= \t]|-J)[ \t]*(?:"(.+?)"|'(.+?)'|(\S+))""", re.M)
_MAX_SCRIPT_BYTES = 4 * 2**20  # Slurm's default for `max_script_size`


def is_rerun(spec: Spec, order: Order) -> bool:
    """Whether the job that the action starts for this request is the next attempt of the request's job."""
    if spec.rerun is not None:
        return spec.rerun
    values = values_of(order)
    names = work_names(spec, lambda text: fill(text, values))
    return names is None or is_same_work(names, values["kind"], (values["name"], values["series"]))


def work_names(spec: Spec, filled: Callable[[str], str] = str) -> list[str] | None:
    """Return the names of the DAG, Job or script that the action starts, or None for any other target.

    `filled` replaces the placeholders in a text.
    """
    if spec.airflow is not None and spec.airflow.trigger is not None:
        return [filled(spec.airflow.trigger.dag)]
    if spec.kubernetes is not None and spec.kubernetes.job:
        metadata = spec.kubernetes.job.get("metadata")
        names = [metadata.get(field) for field in ("name", "generateName")] if isinstance(metadata, dict) else []
        return [filled(name).removesuffix("-") for name in names if isinstance(name, str)]
    if spec.slurm is not None and spec.slurm.submit:
        return _script_names([filled(word) for word in spec.slurm.submit])
    return None


def is_same_work(names: Iterable[str], kind: str, own: Sequence[str]) -> bool:
    """Whether a run of this kind, with the name and series in `own`, is the work that has one of these names.

    A run from OpenLineage is named NAMESPACE.DAG, and a task's name continues with its own ID. The series of a
    Kubernetes Job is NAMESPACE/NAME, with the name of its CronJob or its `generateName`.
    """
    if kind == "task":
        return any(f".{name}." in f".{text}" for name in names if name for text in own)
    separator = "." if kind == "run" else "/"
    return any(f"{separator}{text}".endswith(f"{separator}{name}") for name in names if name for text in own)


def _script_names(words: Sequence[str]) -> list[str]:
    """Return the names under which the script among the arguments of sbatch runs.

    The value of an option can precede the script, so a file is preferred.
    """
    plain = [word for word in words if not word.startswith("-")]
    script = next(filter(os.path.isfile, plain), plain[0] if plain else "")
    file_name = os.path.basename(script)
    names = [file_name, os.path.splitext(file_name)[0]]
    with suppress(OSError, UsageError):  # sbatch says why a script cannot be read.
        if os.path.isfile(script) and os.path.getsize(script) <= _MAX_SCRIPT_BYTES:
            names += ["".join(groups) for groups in _JOB_NAME.findall(read_text_file(Path(script)))]
    return names
