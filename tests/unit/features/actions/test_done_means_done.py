"""A request is done only if its target has done it, and recovery after a crash repeats no work."""

from __future__ import annotations

import fcntl
import json
import os
import ssl
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from clusters.secured import Authority
from finality.features.actions.action_request import Order
from finality.features.actions.http_client import Away
from finality.features.actions.namespace_owners import NamespaceOwners
from finality.features.actions.request_history import orders_in
from finality.features.actions.targets import ExecutionContext, Result, carry_out
from finality.options import KubernetesOptions
from finality.outbound.proxy_and_tls import Route
from finality.settings import ActionOptions
from support.api.order_case import ExecutorCase, Killed, action_of, enqueue_request
from support.waiting import until
from support.web.order_target import ActionTarget
from unit.features.actions.test_targets import program

ID = "ab" * 16
UID = "7f3c0000-0000-4000-8000-000000000001"
BEFORE = "2026-05-04T02:00:00Z"
AFTER = "2026-05-04T04:00:00Z"
DESCRIBED = {"name": "load", "labels": {"namespace": "batch"}}
GENERATED = {"controller-uid": UID, "batch.kubernetes.io/controller-uid": UID, "job-name": "load", "team": "data"}
LIVE_JOB = {
    "metadata": {"name": "load", "uid": UID, "resourceVersion": "7", "labels": GENERATED},
    "spec": {
        "selector": {"matchLabels": {"controller-uid": UID}},
        "template": {"metadata": {"labels": GENERATED}},
        "ttlSecondsAfterFinished": 0,
    },
    "status": {"failed": 1},
}


def run(spec: str, *allowed: str, is_again: bool = False, is_rehearsal: bool = False, **fields: Any) -> Result:
    """Carry out a request that was made between BEFORE and AFTER. allowed: URLs and programs."""
    usual = {"id": ID, "attempt": 1, "job": f"acme/kubernetes/prod/job/{UID}", "time": "1777863600000000000"}
    order = Order(action="rerun", contract=("c", "v"), expires_after=str(300 * 10**9), **usual | fields)
    action = action_of(spec)
    options = ActionOptions(targets=tuple(url for url in allowed if "://" in url), commands=allowed)
    owners = NamespaceOwners(KubernetesOptions(tenant=order.tenant))
    return carry_out(action, ExecutionContext(options, action.spec, order, is_rehearsal, is_again), owners)


@pytest.fixture
def target(monkeypatch: pytest.MonkeyPatch) -> Iterator[ActionTarget]:
    monkeypatch.setenv("TOKEN", "Bearer t")
    with closing(ActionTarget()) as made:
        yield made


def ask(target: ActionTarget, kind: str, fields: str = "", **more: Any) -> Result:
    usual = {"argo": "namespace: ns, retry: w", "github": "repository: a/b, rerun: '42'", "http": "method: POST"}
    fields = fields or usual.get(kind, "namespace: ns, job: {spec: {}}")
    return run(f'{kind}: {{url: "{target.url}", token: {{env: TOKEN}}, {fields}}}', target.url, **more)


def methods(target: ActionTarget) -> list[str]:
    return [seen.method for seen in target.seen]


@pytest.mark.parametrize("kind", ["argo", "github", "kubernetes"])
@pytest.mark.parametrize("body", ["<html>", {}, [], {"status": "x" * 1_100_000}], ids=["text", "empty", "list", "cut"])
def test_a_response_that_is_not_understood_is_a_failure(target: ActionTarget, kind: str, body: Any) -> None:
    target.answer = lambda seen: (200, body)
    assert not ask(target, kind).ok


def test_a_token_may_contain_its_scheme(target: ActionTarget) -> None:
    ask(target, "http")
    assert target.seen[0].headers["authorization"] == "Bearer t"


def test_status_303_is_a_success_for_http_but_not_for_kubernetes(target: ActionTarget) -> None:
    target.answer = lambda seen: (303, {})
    assert [ask(target, kind).ok for kind in ("http", "kubernetes")] == [True, False]


def test_argo_retries_the_job_s_own_workflow_without_reading_its_nodes(target: ActionTarget) -> None:
    target.answer = lambda seen: (200, {"status": {"phase": "Failed", "startedAt": BEFORE}})
    assert run(f'argo: {{url: "{target.url}"}}', target.url, is_again=True, **DESCRIBED).ok
    asked, retried = [seen.path.removeprefix("/api/v1/workflows/") for seen in target.seen]
    assert asked.partition(",")[0] == "batch/load?fields=status.phase"
    assert retried == "batch/load/retry"


@pytest.mark.parametrize(
    ("kind", "found"),
    [
        ("argo", {"status": {"phase": "Failed", "startedAt": AFTER}}),
        ("github", {"status": "completed", "run_attempt": 2, "run_started_at": AFTER}),
    ],
)
def test_a_finished_rerun_is_not_repeated_after_a_crash(target: ActionTarget, kind: str, found: Any) -> None:
    target.answer = lambda seen: (200, found)
    assert (ask(target, kind, is_again=True).ok, methods(target)) == (True, ["GET"])


@pytest.mark.parametrize("status", [403, 429])
def test_rate_limits_are_awaited(target: ActionTarget, status: int) -> None:
    spent = {"x-ratelimit-remaining": "0", "x-ratelimit-reset": str(int(time.time()) + 900)}
    for headers, text, least_s in (({"retry-after": "7"}, "", 7), (spent, "", 800), ({}, "secondary rate limit", 60)):
        target.answer = lambda seen, headers=headers, text=text: (status, {"message": text}, headers)
        with pytest.raises(Away) as away:
            ask(target, "github")
        assert least_s <= away.value.after_s < least_s * 2


@pytest.mark.parametrize("is_same_api", [True, False])
def test_a_renamed_repository_is_followed_within_its_api(target: ActionTarget, is_same_api: bool) -> None:
    moved = {"Location": f"{target.url if is_same_api else 'https://example.invalid'}/repositories/9/actions/runs/42"}
    target.answer = lambda seen: (301, {}, moved) if "/repos/" in seen.path else (200, {"status": "completed"})
    assert ask(target, "github").ok == is_same_api
    assert (target.seen[-1].path == "/repositories/9/actions/runs/42/rerun-failed-jobs") == is_same_api


def test_a_quota_conflict_is_retried(target: ActionTarget) -> None:
    target.answer = lambda seen: (409, {"reason": "Conflict"})
    with pytest.raises(Away):
        ask(target, "kubernetes")


@pytest.mark.parametrize(
    "fields", ["copy: true", f"namespace: batch, job: {json.dumps(LIVE_JOB)}"], ids=["copy", "job"]
)
def test_a_live_job_is_cleaned_and_outlives_its_request(target: ActionTarget, fields: str) -> None:
    target.answer = lambda seen: (200, LIVE_JOB)
    assert ask(target, "kubernetes", fields, **DESCRIBED).ok
    labels = {"team": "data", "finality.dev/order": ID}
    sent = target.seen[-1]
    assert sent.path == "/apis/batch/v1/namespaces/batch/jobs?fieldValidation=Strict"
    assert sent.body["spec"] == {"template": {"metadata": {"labels": labels}}, "ttlSecondsAfterFinished": 300}
    assert {name: value for name, value in sent.body["metadata"].items() if value} == {
        "name": f"finality-{ID}",
        "labels": labels,
    }


def test_another_job_of_the_same_name_is_not_copied(target: ActionTarget) -> None:
    target.answer = lambda seen: (200, {**LIVE_JOB, "metadata": {"uid": "another"}})
    assert (ask(target, "kubernetes", "copy: true", **DESCRIBED).ok, methods(target)) == (False, ["GET"])


def test_a_dry_run_sends_the_dry_run_parameter_to_kubernetes(target: ActionTarget) -> None:
    target.answer = lambda seen: (422, {})
    assert not ask(target, "kubernetes", is_rehearsal=True).ok
    assert [seen.path.endswith("&dryRun=All") for seen in target.seen] == [True]


def test_an_ipv6_cluster_address_gets_brackets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "::1")
    monkeypatch.setenv("TOKEN", "t")
    monkeypatch.setattr(Route, "tls_context", lambda route: None)
    result = run("kubernetes: {namespace: ns, token: {env: TOKEN}, job: {spec: {}}}")  # No URL is allowed.
    assert result.answer.startswith("https://[::1]:")


def test_a_private_ca_need_not_pass_the_strict_checks(monkeypatch: pytest.MonkeyPatch, tmp_path) -> None:
    private = str(Authority(tmp_path).file)
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    assert Route().tls_context().verify_flags & ssl.VERIFY_X509_STRICT
    assert not Route(ca_file=private, system_cas=False).tls_context().verify_flags & ssl.VERIFY_X509_STRICT
    monkeypatch.setenv("SSL_CERT_FILE", private)
    assert not Route().tls_context().verify_flags & ssl.VERIFY_X509_STRICT


def test_dbt_runs_alone_in_a_relative_project_with_a_long_timeout(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "shop").mkdir()
    script = program(tmp_path, "dbt", 'cd "$3"')
    spec = f'dbt: {{program: "{script}", project: shop}}'
    assert run(spec, script).ok
    assert action_of(spec).spec.timeout_s == 6 * 3600
    held = os.open("shop", os.O_RDONLY)
    fcntl.flock(held, fcntl.LOCK_EX)
    with pytest.raises(Away, match="another dbt retry") as away:
        run(spec, script)
    os.close(held)
    assert not away.value.is_unsure


@pytest.mark.parametrize(
    ("status", "ident", "ok"), [("error", UID, True), ("success", UID, False), ("error", "x", False)]
)
def test_dbt_retries_only_the_failure_of_its_job(tmp_path: Path, status: str, ident: str, ok: bool) -> None:
    (tmp_path / "target").mkdir()
    results = {"metadata": {"invocation_id": ident}, "results": [{"status": status}]}
    (tmp_path / "target" / "run_results.json").write_text(json.dumps(results))
    script = program(tmp_path, "dbt", "")
    result = run(f'dbt: {{program: "{script}", project: "{tmp_path}"}}', script, job=f"a/dbt/c/invocation/{UID}")
    assert result.ok == ok
    assert (tmp_path / "ran").exists() == ok


def test_a_submitted_script_is_found_in_a_long_queue(tmp_path: Path) -> None:
    programs = (program(tmp_path, "squeue", f"echo finality:{ID}; seq 1000"), program(tmp_path, "sbatch", ""))
    result = run(f'slurm: {{programs: "{tmp_path}", submit: [x]}}', *programs, is_again=True)
    assert result.answer == "it was submitted before"


def test_a_script_that_slurm_may_have_forgotten_is_in_doubt(tmp_path: Path) -> None:
    programs = (program(tmp_path, "squeue", ""), program(tmp_path, "sbatch", ""))
    with closing(ExecutorCase(action_of(f'slurm: {{programs: "{tmp_path}", submit: [x]}}'), commands=programs)) as case:
        ident = enqueue_request(case, 1)
        case.crash_at_step = "order.answered"
        with pytest.raises(Killed):
            case.run(case.begin(), 1)
        until(lambda: case.topic.committed == 1, "the request", case.begin().step)
        assert orders_in(case.notes.notes, case.now)[ident].state == "in doubt"
        assert (tmp_path / "ran").read_text().count("sbatch") == 1


def test_an_absent_controller_is_retried_with_the_action_s_variables(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SLURM_CONF", "conf")
    monkeypatch.setenv("TOKEN", "t")
    absent = "echo Unable to contact slurm controller '(connect failure)'; exit 1"
    script = program(
        tmp_path, "sbatch", f'test $(wc -l < "{tmp_path}/ran") = 1 && {{ {absent}; }}; echo $SLURM_CONF $A'
    )
    spec = f'slurm: {{programs: "{tmp_path}", submit: [x], env: {{A: {{env: TOKEN}}}}}}'
    with closing(ExecutorCase(action_of(spec), commands=(script,))) as case:
        ident = enqueue_request(case, 1)
        executor = case.begin()

        def step() -> None:
            case.now += 10**8
            executor.step()

        until(lambda: case.topic.committed == 1, "the request", step)
        assert orders_in(case.notes.notes, case.now)[ident].answer == "conf t"
