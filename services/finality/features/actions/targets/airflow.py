"""The Airflow 3 target, which triggers a DAG run or clears the failed tasks of one.

The DAG run is reset together with its tasks, as in Airflow's own UI. That gives it a new ID in OpenLineage, which is
the only sign that a task's first try replaces its state `upstream_failed`. The source computes the first ID from the
new one, so the same job continues with another attempt.
There, only the tasks are cleared, and then the run is queued.

The DAG run of a job is derived from the job key, because OpenLineage's run IDs start with the run's date.

Source: Airflow's public REST API v2: "Trigger Dag Run", "Post Clear Task Instances", "Get Dag Runs", "Patch Dag Run",
and the token of its auth managers (`/auth/token`); `clear_task_instances` (`clear_number`) and OpenLineage's
`generate_static_uuid`, a UUID of version 7.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import quote, urlencode
from uuid import UUID

from finality.features.actions.action_file import Airflow, AirflowClear, AirflowTrigger
from finality.features.actions.http_client import Answer, Away, InDoubt, Refused
from finality.features.actions.targets.execution_context import ExecutionContext, secret_text

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MS = timedelta(milliseconds=1)
_MAX_DAGS = 8
_Run = dict[str, Any]


class _Dag:
    """A client for the Airflow REST endpoints of one DAG."""

    def __init__(self, target: Airflow, means: ExecutionContext, name: str) -> None:
        self.name = name
        self._http = means.http()
        base = target.url.rstrip("/")
        self._place = f"{base}/api/v2/dags/{quote(name, safe='')}"
        self._headers = means.bearer(target.token)
        if target.login is not None:
            login = {"username": target.login.user, "password": secret_text(target.login.password)}
            answer = self._http.ask("POST", f"{base}/auth/token", {}, login)
            self._headers = {"Authorization": f"Bearer {answer.object_with('Airflow', 'access_token')['access_token']}"}

    def ask(self, path: str, body: Any = None, accepted: tuple[int, ...] = ()) -> Answer:
        """Send a request that changes nothing: a GET, or a dry-run POST if `body` is given."""
        return self._http.ask("GET" if body is None else "POST", self._place + path, self._headers, body, accepted)

    def change(self, method: str, path: str, body: Any, accepted: tuple[int, ...] = ()) -> Answer:
        """Send a mutating request to one of the DAG's endpoints."""
        return self._http.change(method, self._place + path, self._headers, body, accepted)

    def require_active(self) -> None:
        """Raise `Refused` if the DAG is paused. Airflow would accept the work, but not run it."""
        if self.ask("").object_with("Airflow", "is_paused")["is_paused"]:
            raise Refused(f"the DAG {self.name} is paused, so Airflow would not run it")

    def run(self, name: str) -> _Run | None:
        """The run with this ID."""
        answer = self.ask(f"/dagRuns/{quote(name, safe='')}", accepted=(404,))
        return None if answer.status == 404 else answer.object_with("Airflow", "dag_run_id", "state")

    def runs(self, **filters: str) -> list[_Run]:
        """The first page of the runs that match."""
        runs = self.ask(f"/dagRuns?{urlencode(filters)}").object_with("Airflow", "dag_runs")["dag_runs"]
        if not isinstance(runs, list) or not all(isinstance(run, dict) and "dag_run_id" in run for run in runs):
            raise Refused("the list of runs is something else than Airflow's API: check url")
        return runs

    def run_at(self, moment: datetime, *fields: str) -> _Run | None:
        """Return the DAG run whose timestamp equals `moment` to the millisecond, or None.

        `fields` are tried in order.
        """
        for field in fields:
            last = moment + _MS - timedelta(microseconds=1)
            if runs := self.runs(**{f"{field}_gte": moment.isoformat(), f"{field}_lte": last.isoformat()}):
                if len(runs) > 1:
                    raise Refused(f"{self.name} has several runs at {moment.isoformat()}; specify run")
                return runs[0]
        return None


def airflow(target: Airflow, means: ExecutionContext) -> str:
    """Execute an Airflow action, and return a summary of the response."""
    if target.trigger is not None:
        return _trigger(target.trigger, _Dag(target, means, means.text(target.trigger.dag)), means)
    assert target.clear is not None
    if target.clear.dag:
        return _clear(target.clear, _Dag(target, means, means.text(target.clear.dag)), means)
    for name in _own_dags(means):
        dag = _Dag(target, means, name)
        if dag.ask("", accepted=(404,)).status != 404:
            return _clear(target.clear, dag, means)
    raise Refused("the job's name does not identify a DAG of this Airflow; specify clear.dag")


def _trigger(trigger: AirflowTrigger, dag: _Dag, means: ExecutionContext) -> str:
    name = f"finality{'' if means.is_rerun else '_action'}__{means.order.id}"
    if means.is_again and dag.run(name):
        return f"{name} was triggered before"
    dag.require_active()
    body = {"dag_run_id": name, "logical_date": _logical_date(dag, means), "conf": means.tree(trigger.conf)}
    answer = dag.change("POST", "/dagRuns", body, (409,))
    if answer.status == 409 and not dag.run(name):  # Another run has this logical date.
        raise Refused(answer.text)
    if answer.status not in (0, 409):
        answer.object_with("Airflow", "dag_run_id")
    return answer.text


def _logical_date(dag: _Dag, means: ExecutionContext) -> str | None:
    """Choose the logical date of a triggered rerun, from which Airflow derives `ds`.

    The date must be unique within a DAG, so each further attempt adds a millisecond.
    """
    if not means.is_rerun:
        return None
    if slot := _missed_slot(means):
        late = dag.run_at(slot, "logical_date", "run_after")
        if late and not late["dag_run_id"].startswith("finality__"):
            raise Refused(f"{dag.name} already has the run {late['dag_run_id']} for this slot")
        return (slot + (means.order.attempt - 1) * _MS).isoformat()
    began = _run_date(means) if dag.name in _own_dags(means) else None
    return (began + means.order.attempt * _MS).isoformat() if began else None


def _clear(clear: AirflowClear, dag: _Dag, means: ExecutionContext) -> str:
    run = _run_to_clear(clear, dag, means)
    name = run["dag_run_id"]
    state = run.get("state")
    resets_run = means.order.describes_job
    body = {"dry_run": False, "dag_run_id": name, "only_failed": True, "reset_dag_runs": resets_run}
    if clear.tasks:
        body |= {"task_ids": means.tree(clear.tasks), "include_downstream": True}
    failed = dag.ask("/clearTaskInstances", body | {"dry_run": True}).object_with("Airflow", "task_instances")
    tasks = failed["task_instances"]
    if means.is_again:
        has_run = any(means.is_since_request(task.get("start_date")) for task in tasks)
        if has_run or (not tasks and state != "failed"):
            return f"{name} was cleared before, and is {state}"
    if state in ("queued", "running") and not clear.run and _run_date(means) and "/" not in means.values["id"]:
        raise Away(f"{name} has reported its end, but Airflow still has it as {state}")
    if not tasks and not means.is_again:  # After a crash, the run may still have to be queued.
        raise Refused(f"{name} has no failed task to clear")
    dag.require_active()
    answer = dag.change("POST", "/clearTaskInstances", body)
    if state == "failed" and not (resets_run and tasks):
        dag.change("PATCH", f"/dagRuns/{quote(name, safe='')}?update_mask=state", {"state": "queued"})
    return f"{answer.status or 'dry run'}: {len(tasks)} tasks of {name} go again"


def _run_to_clear(clear: AirflowClear, dag: _Dag, means: ExecutionContext) -> _Run:
    """Return the DAG run that the action or the job identifies.

    If neither identifies one, return the newest failed run.
    """
    if clear.run:
        run = dag.run(means.text(clear.run))
        wanted = f"run {means.text(clear.run)}"
    elif moment := _missed_slot(means) or _run_date(means):
        run = dag.run_at(moment, "logical_date", "run_after")
        wanted = f"run at {moment.isoformat()}"
    elif means.is_again:
        raise InDoubt("the newest failed run may have been cleared, and may now be another run")
    else:
        run = next(iter(dag.runs(state="failed", order_by="-run_after", limit="1")), None)
        wanted = "failed run"
    if run is None:
        raise Refused(f"{dag.name} has no {wanted}")
    return run


def _own_dags(means: ExecutionContext) -> list[str]:
    """Return the candidate DAG IDs of a job that is a whole DAG run, longest first.

    The job's name is NAMESPACE.DAG, and both parts may contain dots.
    """
    parts = means.order.name.split(".") if means.values["kind"] == "run" else []
    names = [".".join(parts[first:]) for first in range(1, len(parts))]
    return [name for name in names if re.fullmatch(r"\w[\w.-]*", name)][:_MAX_DAGS]


def _missed_slot(means: ExecutionContext) -> datetime | None:
    """Return the scheduled time if the job is a placeholder for a missed run, or None.

    The time is parsed from the job key.
    """
    if means.values["instance"] == "expected":
        with suppress(ValueError):
            return datetime.strptime(means.values["id"].rpartition("@")[2], "%Y-%m-%dT%H:%M%z")
    return None


def _run_date(means: ExecutionContext) -> datetime | None:
    """The logical date of the job's DAG run, or its `run_after` if it has none."""
    with suppress(ValueError, OverflowError):
        ident = UUID(means.values["id.1"])
        if ident.version == 7 and means.order.labels.get("integration", "AIRFLOW") == "AIRFLOW":
            return _EPOCH + (ident.int >> 80) * _MS
    return None
