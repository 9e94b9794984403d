"""Makes a Spark application a child of the run of `finality exec`, if the exit code is its driver's.

The link consists of Java system properties in `SPARK_SUBMIT_OPTS`. Spark takes them as the settings with the lowest
precedence, and passes them on to a driver in the cluster. The command's arguments stay as they are.

Source for the exit codes: Spark's `deploy/Client.scala`, which exits with 0 even for the state FAILED,
`KubernetesClientApplication.scala`, which ignores how the Pod ended, and `yarn/Client.scala`, which throws an error.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from finality.core.spark_launcher_ids import LAUNCHER_NAMESPACE, application_uuid, launcher_uuid
from finality.features.scripts.spark_submit import Submission, read_start, submission_in

_OPTIONS = "SPARK_SUBMIT_OPTS"
_PREFIX = "spark.openlineage."
_OWN_IDS = tuple(_PREFIX + name for name in ("parent", "rootParent", "context", "applicationRunId"))
_PARENT_VARIABLES = ("OPENLINEAGE__PARENT", "OPENLINEAGE__ROOT_PARENT")
_APPLICATIONS = (".jar", ".py", ".R", ".r")  # Any other word may be a shell variable that stands for more options.
_YARN_WAITS = "spark.yarn.submit.waitAppCompletion"


class SparkLink(NamedTuple):
    """The result of linking a Spark application to a run.

    `variables` are added to the environment, and are empty if the application is not linked. `has_errors_in_output`
    means that the driver writes its errors to standard output, as Spark does for Python. There is a `warning` if the
    exit code 0 proves nothing.
    """

    variables: Mapping[str, str] = {}
    has_errors_in_output: bool = False
    warning: str = ""


def link_spark(command: Sequence[str], variables: Mapping[str, str], name: str, run_id: str) -> SparkLink:
    """Return what a command needs so that its Spark application is linked to the run with this name and ID."""
    submission = submission_in(command, variables)
    if submission is None:
        return SparkLink()
    if warning := _mode_warning(submission.settings):
        return SparkLink(warning=warning)
    is_python = submission.application.endswith(".py")
    has_own_options = submission.variables.get(_OPTIONS) != variables.get(_OPTIONS)  # They would replace ours.
    if has_own_options or not _can_link(submission) or _has_parent(submission):
        return SparkLink(has_errors_in_output=is_python)
    settings = {
        "parentJobNamespace": LAUNCHER_NAMESPACE,
        "parentJobName": name,
        "parentRunId": launcher_uuid(run_id),
        "applicationRunId": application_uuid(run_id),
    }
    properties = " ".join(f"-D{_PREFIX}{setting}={value}" for setting, value in settings.items())
    return SparkLink({_OPTIONS: f"{properties} {variables.get(_OPTIONS, '')}".strip()}, is_python)


def _mode_warning(settings: Mapping[str, str]) -> str:
    master = settings.get("spark.master", "local")
    if settings.get("spark.submit.deployMode") != "cluster" and master != "yarn-cluster":
        return ""
    consequence = "so Finality cannot tell whether the application succeeds"
    if master.startswith("yarn"):
        if settings.get(_YARN_WAITS, "true").lower() == "true":
            return ""
        return f"spark-submit does not wait for the driver, {consequence}; set {_YARN_WAITS} to true"
    other = ", or monitor the driver's Pod" if master.startswith("k8s:") else ""
    return (
        f"in this cluster mode, spark-submit does not return the driver's result, {consequence}; "
        f"use --deploy-mode client{other}"
    )


def _can_link(submission: Submission) -> bool:
    """Whether Spark's OpenLineage listener is enabled, and the command's exit code is certain to be the driver's."""
    settings = submission.settings
    has_listener = "OpenLineageSparkListener" in settings.get("spark.extraListeners", "")
    is_mode_known = settings.get("spark.submit.deployMode", "client") in ("client", "cluster")
    return has_listener and is_mode_known and submission.is_last and submission.application.endswith(_APPLICATIONS)


def _has_parent(submission: Submission) -> bool:
    """Whether a scheduler or the user has set a parent or the application's ID, wherever the listener reads them."""
    variables = submission.variables
    files = (variables.get("OPENLINEAGE_CONFIG", ""), "openlineage.yml", "~/.openlineage/openlineage.yml")
    return (
        any(setting.startswith(_OWN_IDS) for setting in submission.settings)
        or any(setting in variables.get(_OPTIONS, "") for setting in _OWN_IDS)
        or any(name.startswith(_PARENT_VARIABLES) for name in variables)
        or any("parentrunid" in read_start(os.path.expanduser(file)).lower() for file in files)
    )
