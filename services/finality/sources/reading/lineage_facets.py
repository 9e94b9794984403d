"""Reads an OpenLineage run's schedule, placement and URL from its facets, and detects shared run IDs.

Source: OpenLineage spec 2-0-2 (NominalTimeRunFacet), the Airflow provider's DagRunInfo and TaskInstanceInfo, and the
Spark integration's SparkApplicationDetailsFacet; dagster-openlineage 0.2 (`adapter.py`, `storage.py`).
"""

from __future__ import annotations

from datetime import tzinfo
from typing import Any

from finality.sources.reading.cleared_dag_runs import DATE_FIELDS, dag_run_of
from finality.sources.reading.descriptions import url_of
from finality.sources.reading.payload import object_at, text_at
from finality.sources.reading.times import iso

_TRIGGERS = {
    **{kind: kind for kind in ("scheduled", "manual", "backfill")},
    **dict.fromkeys(("asset_triggered", "dataset_triggered"), "asset"),
    "operator_triggered": "upstream",
    "asset_materialization": "manual",  # A person asked for it.
}


def _only(*names: str, **inner: dict[str, Any]) -> dict[str, Any]:
    return {**dict.fromkeys(names), **inner}


_RUN = _only("runId")
_TAGS = _only(tags=_only("key", "value"))
_PARENT = _only(run=_RUN, job=_only("name"), root=_only(run=_RUN, job=_only("namespace", "name")))
_DAG_RUN = _only("dag_id", "run_type", "data_interval_end", "start_date", *DATE_FIELDS)
_RUN_FACETS = _only(
    "*",
    parent=_PARENT,
    parentRun=_PARENT,
    airflow=_only(
        dagRun=_DAG_RUN,
        task=_only("task_id", "retries", "queue", "run_as_user"),
        taskInstance=_only("try_number", "map_index", "queued_dttm", "duration", "pool", "log_url"),
    ),
    airflowDagRun=_only(dagRun=_DAG_RUN),
    airflowState=_only("tasksState"),
    dbt_run=_only("invocation_id"),
    errorMessage=_only("message"),
    nominalTime=_only("nominalStartTime", "nominalEndTime"),
    spark_applicationDetails=_only("driverHost", "userName", "historyUrl", "proxyUrl", "uiWebUrl"),
    tags=_TAGS,
) | {"spark.exception": _only("message")}
_JOB_FACETS = _only(jobType=_only("integration", "jobType"), sourceCodeLocation=_only("version"), tags=_TAGS)
# Every member of a run event that the source reads. See `PartReader`: any other one may be missing.
WANTED = _only(
    "eventTime",
    "eventType",
    "producer",
    run=_only("runId", facets=_RUN_FACETS),
    job=_only("namespace", "name", facets=_JOB_FACETS),
    inputs=_only(inputFacets=_only(inputStatistics=_only("rowCount"))),
    outputs=_only(outputFacets=_only(outputStatistics=_only("rowCount", "size"))),
)


def schedule_of(facets: dict[str, Any], started: str, zone: tzinfo | None) -> tuple[str, str]:
    """Return a run's scheduled time and trigger, each "" if unknown. `started` is the time of a START event, or ""."""
    is_airflow = "airflow" in facets or "airflowDagRun" in facets
    run = dag_run_of(facets) if is_airflow else {}
    if run and (kind := text_at(run, "run_type").rpartition(".")[2].lower()):
        # Airflow 2 has no run_after. It starts a run when the run's data interval ends.
        due = text_at(run, "run_after") or text_at(run, "data_interval_end")
        return iso(due, zone)[0] if kind in ("scheduled", "backfill") else "", _TRIGGERS.get(kind, "event")
    if "nominalTime" not in facets:
        return "", ""
    begin, end = (iso(text_at(facets, "nominalTime", name), zone)[0] for name in ("nominalStartTime", "nominalEndTime"))
    if begin and begin == end:
        return begin, ""
    if not (begin and end and started):
        return "", ""
    # Some schedulers start a run when its interval begins, and others when it ends. The actual start tells which.
    return end if int(end) <= int(started) else begin, ""


def placement_of(facets: dict[str, Any], job_facets: dict[str, Any]) -> dict[str, str]:
    """Return a run's placement labels, such as node, commit and user. Unknown ones are missing or empty."""
    found = {}
    if "spark_applicationDetails" in facets:  # Airflow's facet does not name the host.
        spark = object_at(facets, "spark_applicationDetails")
        found = {"node": text_at(spark, "driverHost"), "user": text_at(spark, "userName")}
    if "airflow" in facets:
        task = object_at(facets, "airflow", "task")
        found["queue"], found["pool"] = text_at(task, "queue"), text_at(facets, "airflow", "taskInstance", "pool")
        found["user"] = text_at(task, "run_as_user") or found.get("user", "")
    if "sourceCodeLocation" in job_facets:
        found["commit"] = text_at(job_facets, "sourceCodeLocation", "version")
    return found


def shares_run_id(event: dict[str, Any]) -> bool:
    """Whether other jobs send the same run ID. Dagster gives the ID of its run to every asset and asset check."""
    if not text_at(event, "producer").endswith("/integration/dagster"):
        return False
    return not object_at(event, "run", "facets", "parent") and bool(event.get("inputs") or event.get("outputs"))


def is_presumed_failure(facets: dict[str, Any]) -> bool:
    """Whether Dagster only presumes that an asset failed.

    After any failure, its integration fails each planned asset that its own process has not seen finish.
    """
    return text_at(facets, "errorMessage", "message").startswith("asset planned for run")


def run_url(facets: dict[str, Any]) -> str:
    """The log of an Airflow task, or the page of a Spark application. Spark's history server outlives its UI."""
    url = url_of(text_at(facets, "airflow", "taskInstance", "log_url")) if "airflow" in facets else ""
    if url or "spark_applicationDetails" not in facets:
        return url
    spark = object_at(facets, "spark_applicationDetails")
    return url_of(text_at(spark, "historyUrl"), text_at(spark, "proxyUrl"), text_at(spark, "uiWebUrl"))
