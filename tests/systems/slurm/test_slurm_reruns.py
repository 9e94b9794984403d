"""Reruns on a real Slurm cluster: chains under `finality serve`, and recovery after a crash of the executor."""

from __future__ import annotations

import secrets
import time
from pathlib import Path

import pytest

from finality.features.actions.action_request import Order
from finality.features.actions.http_client import Away, InDoubt
from finality.features.actions.targets import ExecutionContext, Result, carry_out
from finality.settings import ActionOptions
from serve.conftest import serve
from support.api.order_case import action_of
from support.systems.acting_site import ActingSite
from support.systems.slurm_cluster import SlurmCluster
from support.waiting import until

__all__ = ["serve"]

PROGRAMS = ("sbatch", "scontrol", "squeue", "sacct")
TABLES = f"""
[actions]
commands = {list(PROGRAMS)}
[collectors.hpc]
kind = "slurm"
interval = "1s"
backfill = "1m"
"""


@pytest.fixture(autouse=True)
def _find_cluster(slurm: SlurmCluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("SLURM_CONF", str(slurm.conf))
    monkeypatch.chdir(tmp_path)


class Request:
    """One action request, which a test carries out as the executor would before and after a crash."""

    def __init__(self, target: str) -> None:
        self.action = action_of(f"{{rerun: true, slurm: {target}}}")
        self.order = Order("rerun", 1, ("c", "v"), "1", secrets.token_hex(16), "a/slurm/c/job/1", str(time.time_ns()))

    def run(self, programs: tuple[str, ...] = PROGRAMS, **flags: bool) -> Result:
        return carry_out(
            self.action, ExecutionContext(ActionOptions(commands=programs), self.action.spec, self.order, **flags)
        )


def test_a_rerun_is_the_next_attempt_within_one_budget(serve, stack1, slurm: SlurmCluster, tmp_path: Path) -> None:
    actions = {
        "repaired": {"rerun": True, "slurm": {"submit": ["--output=/dev/null", "--wrap", "true"]}},
        "hopeless": {
            "rerun": True,
            "slurm": {"submit": ["--output=/dev/null", "--wrap", f"echo >> {tmp_path}/runs; exit 3"]},
        },
    }
    site = ActingSite(stack1, tmp_path, TABLES, actions)
    site.start(serve)
    for name in actions:
        site.contract(name, {"source": "slurm", "kind": "job", "job": name}, name)
    repaired, hopeless = (f"default/slurm/testing/job/{slurm.submit(name, 'exit 3')}" for name in actions)
    site.wait_for_outcome(repaired, "SATISFIED", 2)
    site.has_requests(repaired, "done")
    site.wait_for_outcome(hopeless, "VIOLATED", 3)
    site.has_requests(hopeless, "done", "done")
    assert (tmp_path / "runs").read_text() == "\n" * 2


def test_recovery_leaves_a_requeued_job_alone(slurm: SlurmCluster, tmp_path: Path) -> None:
    job = slurm.submit("twice", f"test -e {tmp_path}/ran && sleep 600; touch {tmp_path}/ran; exit 3")
    slurm.wait_for(job, "FAILED")
    time.sleep(1)  # Slurm's times are whole seconds.
    request = Request(f"{{requeue: '{job}'}}")
    assert request.run().ok
    slurm.run("scontrol", "update", f"JobId={job}", "StartTime=now")  # A requeued job would wait for two minutes.
    until(lambda: "JobState=RUNNING" in slurm.run("scontrol", "show", "job", job), "the second run")
    assert request.run(is_again=True) == Result(True, "", "it was requeued before")
    assert not Request(f"{{requeue: '{job}'}}").run().ok
    assert {"JobState=RUNNING", "Restarts=1"} <= set(slurm.run("scontrol", "show", "job", job).split())
    slurm.run("scancel", job)


def test_recovery_submits_a_script_only_if_slurm_never_got_it(slurm: SlurmCluster) -> None:
    request = Request("{submit: [--output=/dev/null, --wrap, 'true']}")
    assert request.run(is_rehearsal=True).answer.startswith("dry run")
    assert not Request("{submit: [--partition=absent, --wrap, 'true']}").run(is_rehearsal=True).ok
    with pytest.raises(InDoubt):
        request.run(("sbatch", "squeue"), is_again=True)
    job = request.run(is_again=True).answer
    slurm.wait_for(job, "COMPLETED")
    assert request.run(("sbatch", "squeue"), is_again=True).answer == "it was submitted before"

    slurm.daemons.stop("slurmctld")
    usual = slurm.conf.read_text()
    slurm.conf.write_text(f"{usual}MinJobAge=2\nMessageTimeout=2\n")
    try:
        with pytest.raises(Away) as away:
            Request("{submit: [--wrap, 'true']}").run()
        assert not away.value.is_unsure
    finally:
        slurm.start_controller()
        slurm.conf.write_text(usual)
    until(lambda: job not in slurm.run("squeue", "-h", "--states=all", "--format=%i").split(), "the job to be purged")
    assert request.run(is_again=True).answer == "it was submitted before"
    assert "MinJobAge" in Request(f"{{requeue: '{job}'}}").run().answer
    slurm.run("scontrol", "reconfigure")
