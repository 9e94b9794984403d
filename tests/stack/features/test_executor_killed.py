"""Executors that are killed while a target answers, on real servers: another one goes on, each order counts once."""

from __future__ import annotations

import json
import signal
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from finality.lab.stack import Stack
from support.api.served_site import ServedSite
from support.command import finality
from support.waiting import until
from support.web.order_target import ActionTarget, ReceivedRequest

pytestmark = pytest.mark.release
JOBS = 6
CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly, tenant: acme}
spec:
  settle: none
  compensations: [{on: VIOLATED, action: rerun, backoff: 0s, expires: 10m}]
"""
ACTION = """
apiVersion: finality.dev/v1alpha1
kind: Action
metadata: {{name: rerun, tenant: acme}}
spec:
  http: {{url: "{url}/run/${{id}}", method: POST, idempotent: true}}
"""


class Slow:
    """Does what it is asked, and answers only once it may."""

    def __init__(self) -> None:
        self.may = Event()
        self.seen = 0

    def __call__(self, seen: ReceivedRequest) -> tuple[int, Any]:
        self.seen += 1
        self.may.wait(60)
        return 200, {"ok": True}


@pytest.fixture
def target() -> Iterator[ActionTarget]:
    made = ActionTarget(Slow())
    yield made
    made.answer.may.set()  # type: ignore[attr-defined]
    made.close()


@pytest.fixture
def site(stack1: Stack, tmp_path: Path, target: ActionTarget) -> Iterator[ServedSite]:
    (tmp_path / "actions").mkdir()
    (tmp_path / "actions" / "rerun.yaml").write_text(ACTION.format(url=target.url))
    made = ServedSite(stack1, tmp_path, f'[actions]\ntargets = ["{target.url}"]\n', "ticks")
    made.services.append(made.run("projector"))
    yield made
    made.close()


def test_each_action_request_takes_effect_once_despite_executor_kills(site: ServedSite, target: ActionTarget) -> None:
    slow: Slow = target.answer  # type: ignore[assignment]
    (site.folder / "nightly.yaml").write_text(CONTRACT)
    site.command("contracts", "apply", str(site.folder / "nightly.yaml"))
    first = site.run("executor")
    second = site.run("executor")
    jobs = [f"acme/canonical/nightly/load/{number}" for number in range(JOBS)]
    now = datetime.now(UTC).isoformat()  # An older failure would count as imported, and get no action.
    lines = [{"job": job, "phase": "FAILED", "attempt": 1, "at": now} for job in jobs]
    (site.folder / "failed.ndjson").write_text("".join(json.dumps(line) + "\n" for line in lines))
    site.command("replay", "--source", "canonical", str(site.folder / "failed.ndjson"))
    until(lambda: slow.seen >= 1, lambda: f"an order under way; {first}, {second}")
    for executor in (first, second):
        executor.signal(signal.SIGKILL)
        executor.assert_exits(-signal.SIGKILL)
    third = site.run("executor")
    site.services.append(third)
    slow.may.set()

    def over() -> bool:
        shown = finality("--config", site.config, "actions", "list", "--json", folder=site.folder).document["orders"]
        return sorted(row["job"] for row in shown if row["state"] == "done") == jobs

    until(over, lambda: f"all orders; {third}")
    assert len(target.effects) == JOBS, "by the key that each order has"
    assert {seen.path for seen in target.seen} == {f"/run/{number}" for number in range(JOBS)}
