"""What each kind of target is sent, and what a second time does: servers that answer as their documents say."""

from __future__ import annotations

import json
import stat
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest

from finality.features.actions.action_request import read_order
from finality.features.actions.http_client import Away
from finality.features.actions.namespace_owners import NamespaceOwners
from finality.features.actions.targets import ExecutionContext, Result, carry_out
from finality.options import KubernetesOptions
from finality.settings import ActionOptions
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.waiting import until
from support.web.order_target import ActionTarget, ReceivedRequest


@pytest.fixture
def target() -> Iterator[ActionTarget]:
    made = ActionTarget()
    yield made
    made.close()


def done(
    spec: str, job: str, target: ActionTarget | None = None, commands: tuple[str, ...] = (), **means: bool
) -> tuple[Result, str]:
    """Carry out an order for a job; what came of it, and the order's id."""
    case = ExecutorCase()
    ident = enqueue_request(case, 7, job=job)
    order = read_order(case.topic.values[0])
    assert order is not None
    action = action_of(spec)
    options = ActionOptions(targets=(target.url,) if target is not None else (), commands=commands)
    owners = NamespaceOwners(KubernetesOptions(tenant=order.tenant))
    return carry_out(action, ExecutionContext(options, action.spec, order, **means), owners), ident


def test_kubernetes_creates_a_job_once_and_restarts_a_deployment(target: ActionTarget, tmp_path: Path) -> None:
    made: dict[str, Any] = {}

    def answer(seen: ReceivedRequest) -> tuple[int, Any]:
        if seen.method == "PATCH":
            assert seen.headers["content-type"] == "application/strategic-merge-patch+json"
            return 200, {"metadata": {}}
        name = seen.body["metadata"]["name"]
        if name in made:
            return 409, {"reason": "AlreadyExists"}
        made[name] = seen.body
        return 201, seen.body

    target.answer = answer
    (tmp_path / "token").write_text("secret\n")
    head = f'url: "{target.url}", token: {{file: "{tmp_path}/token"}}, namespace: "${{id.1}}"'
    containers = '{name: main, image: etl, args: ["${id.2}"]}'
    job = f"{{spec: {{template: {{spec: {{restartPolicy: Never, containers: [{containers}]}}}}}}}}"
    spec = f"kubernetes: {{{head}, job: {job}}}"
    key = "acme/kubernetes/prod/job/data%2Fload-7"
    results = [done(spec, key, target)[0] for _ in range(2)]
    assert [result.answer for result in results] == ["201", "409 AlreadyExists"]
    ((name, body),) = made.items()
    assert len(name) <= 63
    assert target.seen[0].path == "/apis/batch/v1/namespaces/data/jobs?fieldValidation=Strict"
    assert body["spec"]["template"]["spec"]["containers"][0]["args"] == ["load-7"]
    restarted, ident = done(f"kubernetes: {{{head}, restart: {{deployment: api}}}}", key, target)
    assert restarted.ok
    assert target.seen[-1].path == "/apis/apps/v1/namespaces/data/deployments/api?fieldValidation=Strict"
    assert ident in json.dumps(target.seen[-1].body)


@pytest.mark.parametrize(("phase", "sent"), [("Failed", 1), ("Running", 0)])
def test_argo_retries_only_a_failed_workflow(target: ActionTarget, phase: str, sent: int) -> None:
    target.answer = lambda seen: (200, {"status": {"phase": phase}})
    spec = f'argo: {{url: "{target.url}", namespace: "${{id.1}}", retry: "${{id.2}}"}}'
    assert done(spec, "acme/kubernetes/prod/workflow/etl%2Fnightly-x", target)[0].ok
    changes = [seen.path for seen in target.seen if seen.method == "PUT"]
    assert changes == ["/api/v1/workflows/etl/nightly-x/retry"] * sent


@pytest.mark.parametrize(("status", "sent"), [("completed", 1), ("in_progress", 0)])
def test_github_runs_failed_jobs_again(
    target: ActionTarget, monkeypatch: pytest.MonkeyPatch, status: str, sent: int
) -> None:
    target.answer = lambda seen: (201, {}) if seen.method == "POST" else (200, {"status": status})
    monkeypatch.setenv("TOKEN", "t")
    spec = f'github: {{url: "{target.url}", repository: acme/shop, rerun: "${{id}}", token: {{env: TOKEN}}}}'
    with nullcontext() if sent else pytest.raises(Away, match="still in_progress"):
        assert done(spec, "acme/github/default/run/42", target)[0].ok
    changes = [seen.path for seen in target.seen if seen.method == "POST"]
    assert changes == ["/repos/acme/shop/actions/runs/42/rerun-failed-jobs"] * sent


def program(folder: Path, name: str, text: str) -> str:
    """A program that notes its words."""
    path = folder / name
    path.write_text(f'#!/bin/sh\necho "$0 $*" >> "{folder}/ran"\n{text}\n')
    path.chmod(path.stat().st_mode | stat.S_IXUSR)
    return str(path)


def test_slurm_and_dbt_actions_run_their_command_line_tools(tmp_path: Path) -> None:
    queue = tmp_path / "queue"
    queue.write_text("")
    programs = (
        program(tmp_path, "squeue", f'cat "{queue}"'),
        program(tmp_path, "scontrol", "echo JobId=50101; echo '   JobState=FAILED'"),
        program(tmp_path, "sbatch", "echo 4711"),
        program(tmp_path, "dbt", "echo Done"),
    )
    key = "acme/slurm/birch/job/50101"
    submit = f'slurm: {{programs: "{tmp_path}", submit: [/jobs/load.sh, "${{id}}"]}}\n  rerun: true'
    result, ident = done(submit, key, commands=programs)
    assert result.answer == "4711"
    assert (
        f"--comment=finality:{ident} --job-name=finality-{ident} /jobs/load.sh 50101" in (tmp_path / "ran").read_text()
    )
    queue.write_text(f"other\nfinality:{ident}\n")
    assert done(submit, key, commands=programs, is_again=True)[0].answer == "it was submitted before"
    requeue = f'slurm: {{programs: "{tmp_path}", requeue: "${{id}}"}}'
    assert done(requeue, key, commands=programs)[0].request.endswith("scontrol requeue 50101")
    dbt = f'dbt: {{program: "{tmp_path}/dbt", project: "{tmp_path}"}}'
    assert done(dbt, key, commands=programs)[0].answer == "Done"


@pytest.mark.parametrize(("state", "is_requeued"), [("CANCELLED", True), ("PENDING", False)])
def test_a_run_of_a_scrontab_job_is_requeued_unless_that_skips_the_next(tmp_path: Path, state, is_requeued) -> None:
    scontrol = program(tmp_path, "scontrol", f"printf 'JobId=88\\n   JobState={state}\\n   CronJob=Yes\\n'")
    requeue = f'slurm: {{programs: "{tmp_path}", requeue: "${{id}}"}}'
    result, _ = done(requeue, "acme/slurm/birch/job/88@1800000611", commands=(scontrol,))
    assert (result.ok, "requeue 88\n" in (tmp_path / "ran").read_text()) == (is_requeued, is_requeued)
    assert is_requeued or "would skip its next run" in result.answer


def test_the_allowlist_is_enforced_and_commands_inherit_no_secrets(
    target: ActionTarget, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KAFKA_PASSWORD", "secret")
    refused, _ = done("command: {run: [/usr/bin/env]}", "a/b/c/d/e")
    assert (refused.ok, refused.answer.partition(":")[0]) == (False, "/usr/bin/env may not run here")
    allowed, ident = done("command: {run: [/usr/bin/env]}", "a/b/c/d/e", commands=("/usr/bin/env",))
    assert f"FINALITY_ORDER={ident}" in allowed.answer
    assert "secret" not in allowed.answer
    other = f'http: {{url: "{target.url}.evil.example/x"}}'
    assert "is not on the list" in done(other, "a/b/c/d/e", target)[0].answer
    assert target.seen == []


def is_gone(ident: str) -> bool:
    """No such process, or one that nobody has asked about yet."""
    try:
        return Path(f"/proc/{ident}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except FileNotFoundError, ProcessLookupError:
        return True


def test_a_hung_command_is_killed_with_its_children(tmp_path: Path) -> None:
    began = tmp_path / "pid"
    shell = program(tmp_path, "hangs", f'sleep 600 & echo $! > "{began}"; wait')
    result, _ = done(f'command: {{run: ["{shell}"]}}\n  timeout: 1s', "a/b/c/d/e", commands=(shell,))
    assert "it took more than 1 s" in result.answer
    ident = began.read_text().strip()
    until(lambda: is_gone(ident), f"the end of process {ident}")  # a killed process may still have to be run once


def test_a_dry_run_has_no_side_effects(target: ActionTarget, tmp_path: Path) -> None:
    result, ident = done(
        f'http: {{url: "{target.url}/run", json: {{job: "${{id}}"}}}}', "a/b/c/d/e", target, is_rehearsal=True
    )
    assert result.request == f'POST {target.url}/run {{"job":"e"}}'
    assert result.answer == "not sent"
    made = program(tmp_path, "touches", "")
    done(f'command: {{run: ["{made}"]}}', "a/b/c/d/e", commands=(made,), is_rehearsal=True)
    assert target.seen == []
    assert not (tmp_path / "ran").exists()
    assert ident
