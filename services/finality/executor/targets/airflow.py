"""Airflow 3: begin a run, or let the failed tasks of one go again.

A run that is cleared as a whole gets a new id in OpenLineage, and would be another job. So its tasks are cleared alone,
and then the run is queued: it is the same job that goes on, with another try.

Which run a job tells of is read from its key: OpenLineage's run ids begin with the run's date.

Source: Airflow's public REST API v2: "Trigger Dag Run", "Post Clear Task Instances", "Get Dag Runs", "Patch Dag Run",
and the token of its auth managers (`/auth/token`); `clear_task_instances` (`clear_number`) and OpenLineage's
`generate_static_uuid`, a UUID of version 7.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any
from urllib.parse import quote
from uuid import UUID

from finality.core.job_key import parse_job_key
from finality.executor.action import Airflow, AirflowClear
from finality.executor.http_client import Away, Http, Refused
from finality.executor.targets.means import Means, secret_text

__all__ = ["airflow"]

_NEWEST = 100  # runs among which the job's is looked for


def airflow(target: Airflow, means: Means) -> str:
    """See the module's head; what Airflow answered."""
    http = means.http()
    base = target.url.rstrip("/")
    headers = means.bearer(target.token)
    if target.login is not None:
        login = {"username": target.login.user, "password": secret_text(target.login.password)}
        token = http.ask("POST", f"{base}/auth/token", {}, login).document.get("access_token", "")
        headers = {"Authorization": f"Bearer {token}"}
    if target.trigger is not None:
        place = f"{base}/api/v2/dags/{means.part(target.trigger.dag)}/dagRuns"
        run = {
            "dag_run_id": f"finality{'' if means.is_rerun else '_action'}__{means.order.id}",
            "logical_date": None,
            "conf": means.tree(target.trigger.conf),
        }
        return http.change("POST", place, headers, run, done=(409,)).text
    assert target.clear is not None
    return _clear(target.clear, means, http, f"{base}/api/v2/dags/{means.part(target.clear.dag)}", headers)


def _clear(clear: AirflowClear, means: Means, http: Http, place: str, headers: Mapping[str, str]) -> str:
    wanted, is_whole = _run_told_of(means.order.job)
    name = means.text(clear.run)
    if name:
        run = http.ask("GET", f"{place}/dagRuns/{quote(name, safe='')}", headers).document
    else:
        found = http.ask("GET", f"{place}/dagRuns?order_by=-run_after&limit={_NEWEST}", headers).document
        runs = found.get("dag_runs", [])
        run = next((run for run in runs if wanted in _moments(run)), None)
        if run is None:
            run = next((run for run in runs if run["state"] == "failed"), None)
        elif is_whole and run["state"] in ("queued", "running") and not means.is_again:
            raise Away(f"{run['dag_run_id']} has told its end, and Airflow still has it as {run['state']}")
    if run is None:
        if means.is_again:
            return "no run is failed any more"
        raise Refused(f"no run of {clear.dag} is failed")
    if not isinstance(run, dict) or not {"dag_run_id", "state"} <= run.keys():
        raise Refused(f"{place} answers something else than Airflow's API: check url")
    name = run["dag_run_id"]
    body = {"dry_run": False, "dag_run_id": name, "only_failed": True, "reset_dag_runs": False}
    if clear.tasks:
        body["task_ids"] = means.tree(clear.tasks)
    answer = http.change("POST", f"{place}/clearTaskInstances", headers, body)
    if run["state"] == "failed":
        http.change("PATCH", f"{place}/dagRuns/{quote(name, safe='')}?update_mask=state", headers, {"state": "queued"})
    cleared = answer.document.get("total_entries")
    return f"{answer.status}: {cleared} tasks of {name} go again" if answer.status else answer.text


def _run_told_of(job: str) -> tuple[int, bool]:
    """When the run began that a job tells of, in ms, -1 where its key does not say it; and whether it is the whole run,
    not a task."""
    run, _, task = parse_job_key(job).id.partition("/")
    try:
        ident = UUID(run)
    except ValueError:
        return -1, False
    return (ident.int >> 80 if ident.version == 7 else -1), not task


def _moments(run: Mapping[str, Any]) -> list[int]:
    """Dates from which the run's id may be made, in ms."""
    dates = [run.get(name) for name in ("logical_date", "run_after")]
    return [int(datetime.fromisoformat(date).timestamp() * 1000) for date in dates if date]
