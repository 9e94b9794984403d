"""`finality actions try` as people run it."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from support.command import CommandResult, faults_of, finality
from support.web.order_target import ActionTarget

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Action\nmetadata: {name: rerun, tenant: acme}\n"


def tried(target: ActionTarget, folder: Path, *more: str, name: str = "${id}") -> CommandResult:
    """An action that asks its target before it changes anything. No broker is asked."""
    (folder / "actions").mkdir()
    spec = f'spec: {{argo: {{url: "{target.url}", namespace: jobs, retry: "{name}"}}}}\n'
    (folder / "actions" / "rerun.yaml").write_text(HEAD + spec)
    place = target.url.removeprefix("http://")
    (folder / "finality.toml").write_text(
        f'[sites.primary]\nkafka = {{"bootstrap.servers" = "{place}"}}\nredis = {{url = "redis://{place}"}}\n'
        f'[actions]\ntargets = ["{target.url}"]\n'
    )
    words = ("actions", "try", "rerun", "--job", "acme/canonical/prod/run/7", "--json")
    return finality("--config", "finality.toml", *words, *more, folder=folder)


def test_a_dry_run_prints_the_request_without_sending_it(tmp_path: Path) -> None:
    with closing(ActionTarget(lambda seen: (200, {"status": {"phase": "Failed"}}))) as target:
        done = tried(target, tmp_path)
    assert done.code == 0
    assert faults_of("actions-try", done.document) == []
    assert done.document["request"].startswith(f"PUT {target.url}/api/v1/workflows/jobs/7/retry")
    assert [seen.method for seen in target.seen] == ["GET"]


def test_the_values_that_describe_a_job_can_be_given(tmp_path: Path) -> None:
    values = ("--set", "name=nightly", "--set", "labels.n=7", "--set", "slot=2026-05-04")
    with closing(ActionTarget(lambda seen: (200, {"status": {"phase": "Failed"}}))) as target:
        done = tried(target, tmp_path, *values, name="${name}-${labels.n}-${slot}")
    assert "/jobs/nightly-7-2026-05-04T00%3A00%3A00Z/retry" in done.document["request"]


def test_an_unavailable_target_gives_a_one_line_error(tmp_path: Path) -> None:
    with closing(ActionTarget(lambda seen: (503, {}))) as target:
        done = tried(target, tmp_path)
    assert done.code == 3, done
    assert len(done.err.splitlines()) == 1, done
    assert "503" in done.err, done
