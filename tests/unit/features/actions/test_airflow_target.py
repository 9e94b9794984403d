"""The Airflow target against a server that pages, filters and rejects as Airflow 3 does."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit
from uuid import UUID

import pytest

from finality.features.actions.http_client import Away
from finality.features.actions.targets import Result
from support.web.order_target import ActionTarget, ReceivedRequest
from unit.features.actions.test_done_means_done import AFTER, BEFORE, ID, run

FIRST = datetime(2026, 3, 1, 3, tzinfo=UTC)
MISSED = "acme/openlineage/expected/run/nightly@2025-05-04T03:00Z"
CLEAR = "clear: {dag: nightly}"
TRIGGER = "trigger: {dag: nightly, conf: {for: '${kind}'}}"


def key(day: int, task: str = "") -> str:
    """The job of that day's run, with an ID as OpenLineage makes it."""
    ident = UUID(int=int((FIRST + timedelta(day)).timestamp() * 1000) << 80 | 7 << 76 | 2 << 62 | 12345)
    return f"acme/openlineage/prod/task/{ident}%2F{task}" if task else f"acme/openlineage/prod/run/{ident}"


class Airflow:
    """The DAG `nightly` with 150 failed runs. changes: the requests that changed something."""

    def __init__(self) -> None:
        self.server = ActionTarget(self.answer)
        self.is_paused = False
        self.tasks = [{"start_date": BEFORE}]
        self.changes: list[tuple[str, Any]] = []
        dates = [(FIRST + timedelta(day)).isoformat() for day in range(150)]
        self.runs = [
            {"dag_run_id": f"r{day}", "state": "failed", "logical_date": date if day % 2 else None, "run_after": date}
            for day, date in enumerate(dates)
        ]

    def answer(self, seen: ReceivedRequest) -> tuple[int, Any]:
        url = urlsplit(seen.path)
        if url.path == "/auth/token":
            return (201, {"access_token": "jwt"}) if seen.body == {"username": "a", "password": "pw"} else (401, {})
        assert seen.headers["authorization"] == "Bearer jwt"
        path = unquote(url.path).removeprefix("/api/v2/dags/nightly")
        if seen.method == "GET":
            return self._read(path, dict(parse_qsl(url.query)))
        if path == "/dagRuns":
            for field in ("dag_run_id", "logical_date"):
                if seen.body[field] and any(row[field] == seen.body[field] for row in self.runs):
                    return 409, {"detail": "Unique constraint violation"}
            self.runs.append({**seen.body, "state": "queued", "run_after": None})
        if not seen.body.get("dry_run"):
            self.changes.append((path, seen.body))
        return 200, {**seen.body, "task_instances": self.tasks, "total_entries": len(self.tasks)}

    def _read(self, path: str, query: dict[str, str]) -> tuple[int, Any]:
        if path != "/dagRuns":
            known = {"": {"is_paused": self.is_paused}} | {f"/dagRuns/{row['dag_run_id']}": row for row in self.runs}
            return (200, known[path]) if path in known else (404, {})
        rows = [row for row in reversed(self.runs) if query.get("state", row["state"]) == row["state"]]
        for field in ("logical_date", "run_after"):
            if f"{field}_gte" in query:
                rows = [row for row in rows if query[f"{field}_gte"] <= (row[field] or "") <= query[f"{field}_lte"]]
        return 200, {"dag_runs": rows[: min(100, int(query.get("limit", 50)))]}

    def do(self, what: str, job: str, **more: Any) -> Result:
        login = "login: {user: a, password: {env: PASSWORD}}"
        return run(f'airflow: {{url: "{self.server.url}", {login}, {what}}}', self.server.url, job=job, **more)


@pytest.fixture
def airflow(monkeypatch: pytest.MonkeyPatch) -> Iterator[Airflow]:
    monkeypatch.setenv("PASSWORD", "pw")
    made = Airflow()
    with closing(made.server):
        yield made


@pytest.mark.parametrize("state", ["failed", "success"])
def test_the_run_is_cleared_with_its_tasks_so_that_their_events_show_it(airflow: Airflow, state: str) -> None:
    airflow.runs[3]["state"] = state
    assert airflow.do(CLEAR, key(3), name="airflow.nightly").ok
    body = {"dry_run": False, "dag_run_id": "r3", "only_failed": True, "reset_dag_runs": True}
    assert airflow.changes == [("/clearTaskInstances", body)]


@pytest.mark.parametrize("day", [2, 3])
def test_a_run_beyond_the_first_page_is_cleared_and_queued(airflow: Airflow, day: int) -> None:
    assert airflow.do(CLEAR, key(day)).answer == f"200: 1 tasks of r{day} go again"
    assert airflow.changes == [
        (
            "/clearTaskInstances",
            {"dry_run": False, "dag_run_id": f"r{day}", "only_failed": True, "reset_dag_runs": False},
        ),
        (f"/dagRuns/r{day}", {"state": "queued"}),
    ]


@pytest.mark.parametrize("job", [key(-1), MISSED])
def test_a_missing_run_fails_the_action_and_clears_no_other(airflow: Airflow, job: str) -> None:
    assert (airflow.do(CLEAR, job).ok, airflow.changes) == (False, [])


def test_a_job_without_a_run_id_clears_the_newest_failed_run_once(airflow: Airflow) -> None:
    airflow.runs[-1]["state"] = "success"
    assert "r148" in airflow.do(CLEAR, "a/b/c/d/e").answer
    airflow.runs[-2]["state"] = "running"
    with pytest.raises(Away, match="may have been cleared"):
        airflow.do(CLEAR, "a/b/c/d/e", is_again=True)


def test_a_running_run_is_awaited_unless_the_job_is_a_task(airflow: Airflow) -> None:
    airflow.runs[149]["state"] = "running"
    with pytest.raises(Away, match="still has it as running"):
        airflow.do(CLEAR, key(149))
    assert airflow.do(CLEAR, key(149, "load")).ok
    assert [path for path, _ in airflow.changes] == ["/clearTaskInstances"]


def test_the_dag_defaults_to_that_of_the_job_and_downstream_tasks_are_cleared(airflow: Airflow) -> None:
    assert airflow.do("clear: {tasks: [load]}", key(149), name="eu.prod.nightly").ok
    assert airflow.changes[0][1]["include_downstream"] is True


def test_a_rerun_that_has_failed_again_is_not_cleared_after_a_crash(airflow: Airflow) -> None:
    airflow.tasks = [{"start_date": AFTER}]
    assert (airflow.do(CLEAR, key(149), is_again=True).ok, airflow.changes) == (True, [])


@pytest.mark.parametrize("name", ["", "airflow.nightly"])
def test_a_run_without_failed_tasks_is_a_failure_except_after_a_crash(airflow: Airflow, name: str) -> None:
    airflow.tasks = []
    assert (airflow.do(CLEAR, key(149), name=name).ok, airflow.changes) == (False, [])
    assert airflow.do(CLEAR, key(149), name=name, is_again=True).ok
    assert airflow.changes[-1] == ("/dagRuns/r149", {"state": "queued"})


@pytest.mark.parametrize("what", [CLEAR, TRIGGER])
def test_a_paused_dag_is_a_failure(airflow: Airflow, what: str) -> None:
    airflow.is_paused = True
    assert "paused" in airflow.do(what, key(149)).answer
    assert airflow.changes == []


def test_a_dry_run_counts_the_tasks(airflow: Airflow) -> None:
    result = airflow.do(CLEAR, key(149), is_rehearsal=True)
    assert result.answer == "dry run: 1 tasks of r149 go again"
    assert airflow.changes == []


def test_one_request_triggers_one_run(airflow: Airflow) -> None:
    results = [airflow.do(TRIGGER, "a/b/c/d/e", name="nightly", is_again=again) for again in (False, False, True)]
    assert all(result.ok and "pw" not in result.request + result.answer for result in results)
    assert airflow.changes == [
        ("/dagRuns", {"dag_run_id": f"finality__{ID}", "logical_date": None, "conf": {"for": "d"}})
    ]


def test_a_make_up_run_has_the_date_of_its_slot(airflow: Airflow) -> None:
    assert airflow.do(TRIGGER, MISSED, name="prod.nightly").ok
    assert not airflow.do(TRIGGER, MISSED, name="prod.nightly", id="cd" * 16).ok, "the conflict is with another run"
    assert airflow.do(TRIGGER, MISSED, name="prod.nightly", id="ef" * 16, attempt=2).ok
    dates = [body["logical_date"] for _, body in airflow.changes]
    assert dates == ["2025-05-04T03:00:00+00:00", "2025-05-04T03:00:00.001000+00:00"]


def test_a_slot_that_has_a_late_run_is_not_made_up(airflow: Airflow) -> None:
    result = airflow.do(
        TRIGGER, "acme/openlineage/expected/run/nightly@2026-03-02T03:00Z", name="prod.nightly", attempt=2
    )
    assert (result.ok, airflow.changes) == (False, [])
