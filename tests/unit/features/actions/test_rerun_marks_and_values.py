"""Each target marks the job that it starts, and actions can use the job's description."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from finality.features.actions.action_file import read_actions
from finality.features.actions.action_request import Order
from finality.features.actions.request_history import orders_in
from finality.features.actions.targets import ExecutionContext, Result, carry_out
from finality.settings import ActionOptions
from support.api.order_case import ExecutorCase, Killed, action_of, enqueue_request
from support.waiting import until
from support.web.order_target import ActionTarget
from unit.features.actions.test_targets import program

ID = "ab" * 16
MARK = {"finality.dev/order": ID}


@pytest.fixture
def target() -> Iterator[ActionTarget]:
    with closing(ActionTarget()) as made:
        made.answer = lambda seen: (200, {"is_paused": False})
        yield made


def run(spec: str, allowed: str, **described: Any) -> Result:
    order = Order("rerun", 1, ("c", "v"), "1", ID, "acme/kubernetes/prod/job/7f3c", "1", **described)
    action = action_of(spec)
    options = ActionOptions(targets=(allowed,)) if "://" in allowed else ActionOptions(commands=(allowed,))
    return carry_out(action, ExecutionContext(options, action.spec, order))


@pytest.mark.parametrize("is_rerun", [True, False])
def test_only_a_rerun_carries_the_mark(target: ActionTarget, tmp_path: Path, is_rerun: bool) -> None:
    more = f"\n  rerun: {json.dumps(is_rerun)}"
    (tmp_path / "token").write_text("t")
    where = f'url: "{target.url}", token: {{file: "{tmp_path}/token"}}'
    run(f"kubernetes: {{{where}, namespace: batch, job: {{spec: {{template: {{spec: {{}}}}}}}}}}{more}", target.url)
    run(f"airflow: {{{where}, trigger: {{dag: d}}}}{more}", target.url)
    job, dag_run = [seen.body for seen in target.seen if seen.method == "POST"]
    slurm = run(f'slurm: {{programs: "{tmp_path}", submit: [x]}}{more}', program(tmp_path, "sbatch", ""))
    script = program(tmp_path, "dbt", "echo $DBT_ENV_CUSTOM_ENV_FINALITY_ORDER $OPENLINEAGE__TAGS__RUN__FINALITY_ORDER")
    dbt = run(f'dbt: {{program: "{script}", project: "{tmp_path}"}}{more}', script)
    assert [
        job["metadata"].get("labels") == MARK,
        job["spec"]["template"].get("metadata") == {"labels": MARK},
        dag_run["dag_run_id"] == f"finality__{ID}",
        f"--job-name=finality-{ID} " in slurm.request,
        dbt.answer == f"finality-{ID} finality-{ID}",
    ] == [is_rerun] * 5


@pytest.mark.parametrize("step", ["order.begun", "order.answered", "order.told"])
def test_dbt_never_runs_twice_for_one_request(tmp_path: Path, step: str) -> None:
    script = program(tmp_path, "dbt", f'echo run >> "{tmp_path}/runs"')
    (tmp_path / "runs").touch()
    with closing(
        ExecutorCase(action_of(f'dbt: {{program: "{script}", project: "{tmp_path}"}}'), commands=(script,))
    ) as case:
        enqueue_request(case, 1)
        case.crash_at_step = step
        with pytest.raises(Killed):
            case.run(case.begin(), 1)
        until(lambda: case.topic.committed == 1, "the request", case.begin().step)
        assert (tmp_path / "runs").read_text().count("run") == (step != "order.begun")
        assert len(orders_in(case.notes.notes, case.now)) == 1


def test_the_description_is_inserted_as_data(target: ActionTarget) -> None:
    spec = f'http: {{url: "{target.url}/${{labels.a.io/ns}}/${{name}}", json: ["${{series}}", "${{slot}}"]}}'
    values = {"name": "a/b?${id}", "series": 'x"y', "slot": "1777863600000000000", "labels": {"a.io/ns": "batch"}}
    assert run(spec, target.url, **values).ok
    (seen,) = target.seen
    assert seen.path == "/batch/a%2Fb%3F%24%7Bid%7D"
    assert seen.body == ['x"y', "2026-05-04T03:00:00Z"]


@pytest.mark.parametrize("name", ["name", "series", "slot", "labels.team"])
def test_nothing_is_sent_for_a_job_that_lacks_a_value(target: ActionTarget, name: str) -> None:
    result = run(f'http: {{method: DELETE, url: "{target.url}/runs/${{{name}}}"}}', target.url)
    assert (result.ok, target.seen) == (False, [])
    assert f"no value for ${{{name}}}" in result.answer


def test_a_mounted_config_map_has_each_action_once(tmp_path: Path) -> None:
    folder = tmp_path / "actions"
    (folder / "..2026_05_04_03_00_00.1").mkdir(parents=True)
    text = "{apiVersion: finality.dev/v1alpha1, kind: Action, metadata: {name: a}, spec: {command: {run: [x]}}}"
    (folder / "..2026_05_04_03_00_00.1" / "a.yaml").write_text(text)
    (folder / "..data").symlink_to("..2026_05_04_03_00_00.1")
    (folder / "a.yaml").symlink_to("..data/a.yaml")
    assert list(read_actions(folder / ".." / "actions")) == [("default", "a")]
