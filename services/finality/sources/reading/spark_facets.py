"""What the events of Spark's OpenLineage listener say about errors, and about the run that launched Spark.

Source: OpenLineage 1.53, `SparkSQLExecutionContext.java` and `SparkApplicationExecutionContext.java`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from finality.core.job_key import job_key
from finality.core.spark_launcher_ids import LAUNCHER_NAMESPACE, application_uuid, launcher_id
from finality.sources.reading.payload import object_at, text_at

_SCRIPT_NAME = re.compile(r"[A-Za-z0-9_.-]{1,128}")
_LISTENER = re.compile(r"/tree/([0-9]{1,4})\.([0-9]{1,4})\.[^/]*/integration/spark$")
_OLDEST_LISTENER = (1, 42)  # Older ones may not name the root, by which a query is known to belong to an application.
_LOST_TASK = re.compile(r"Job aborted due to stage failure: [^\n]{0,200}?Lost task [^\n]{0,400}?\): ")


def puts_application_in_doubt(labels: Mapping[str, str], facets: dict[str, Any]) -> bool:
    """Whether a FAIL event is a failed Spark query, which makes its application's result uncertain.

    Spark's listener sends such an event with its error or its root run. Listeners that report no applications use other
    types, and their queries have another system's run as the parent.
    """
    return _is_query(labels) and (
        "spark.exception" in facets or "errorMessage" in facets or "root" in object_at(facets, "parent")
    )


def is_query_of_application(labels: Mapping[str, str], parent: dict[str, Any]) -> bool:
    """Whether an event with this parent facet is that of a query, and its parent is a Spark application."""
    return _is_query(labels) and "root" in parent


def needs_query(labels: Mapping[str, str], producer: str) -> bool:
    """Whether a COMPLETE is that of a Spark application whose listener would have reported its queries."""
    found = _LISTENER.search(producer) if labels.get("type") == "APPLICATION" else None
    is_supported = found is not None and (int(found[1]), int(found[2])) >= _OLDEST_LISTENER
    return is_supported and labels.get("integration") == "SPARK"


def _is_query(labels: Mapping[str, str]) -> bool:
    return labels.get("integration") == "SPARK" and labels.get("type") in ("SQL_JOB", "RDD_JOB")


def launcher_of(parent: dict[str, Any], tenant: str) -> str:
    """The key of the run of `finality exec` whose application or query has this parent facet, or ""."""
    root = object_at(parent, "root")
    if text_at(root, "job", "namespace") != LAUNCHER_NAMESPACE:
        return ""
    name = text_at(root, "job", "name")
    root_uuid = text_at(root, "run", "runId")
    run_id = launcher_id(root_uuid)
    is_below = text_at(parent, "run", "runId") in (root_uuid, application_uuid(run_id))
    if not (run_id and is_below and _SCRIPT_NAME.fullmatch(name)):
        return ""
    return job_key(tenant, "script", "default", "run", f"{name}@{run_id}")


def spark_error(facets: dict[str, Any]) -> str:
    """Return the error of a failed query without the stage and task numbers, which would fill up an alert's text."""
    message = text_at(facets, "spark.exception", "message")
    lost_task = _LOST_TASK.match(message)
    return message[lost_task.end() :] if lost_task else message
