"""The collector against a real Slurm cluster, through Kafka and the reconciler."""

from __future__ import annotations

from pathlib import Path

from finality.lab.stack.stack import Stack
from support.systems.collecting_site import collecting_site
from support.systems.slurm_cluster import SlurmCluster
from support.waiting import until

TABLES = """
[sources.slurm]
tenant = "acme"
[collectors.hpc]
kind = "slurm"
interval = "1s"
overlap = "20s"
backfill = "1s"
max_lag = "5s"
"""
FORGED = "report|x\n999|999|testing|COMPLETED"


def key(job: str) -> str:
    return f"acme/slurm/testing/job/{job}"


def test_jobs_get_their_outcomes_across_a_restart_and_an_outage(
    stack1: Stack, slurm: SlurmCluster, tmp_path: Path
) -> None:
    slow = slurm.submit("slow", "sleep 600", "--time=1")  # Slurm's shortest limit is a minute.
    with collecting_site(stack1, tmp_path, TABLES, SLURM_CONF=str(slurm.conf), TZ="Asia/Tokyo") as site:
        site.start()
        good = slurm.submit(FORGED, "true")
        held = slurm.submit("held", "sleep 600")
        site.wait_for({key(good): ("SUCCEEDED",), key(held): ("RUNNING",), key(slow): ("RUNNING",)}, "phase")
        slurm.run("scontrol", "requeuehold", held)
        until(lambda: site.jobs()[key(held)]["phase"] in ("RETRYING", "PENDING"), "the requeued job")

        site.kill()
        bad = slurm.submit("bad", "exit 3")
        tasks = slurm.submit("tasks", "exit $SLURM_ARRAY_TASK_ID", "--array=0-1")
        slurm.wait_for(bad, "FAILED")
        slurm.wait_for(slow, "TIMEOUT")  # By now, `bad` ended too long ago for a collector without a position.
        slurm.run("scancel", held)
        slurm.daemons.stop("slurmdbd")
        site.start()
        until(lambda: site.alerts() == [("COLLECTOR_BEHIND", "collector:hpc", "ERROR")], "the system alert")
        slurm.start_accounting()

        wanted = {
            key(good): ("SATISFIED", "SUCCEEDED", ""),
            key(bad): ("VIOLATED", "FAILED", "ERROR"),
            key(slow): ("VIOLATED", "FAILED", "TIMEOUT"),
            key(held): ("CANCELLED", "CANCELLED", "USER"),
            key(f"{tasks}_0"): ("SATISFIED", "SUCCEEDED", ""),
            key(f"{tasks}_1"): ("VIOLATED", "FAILED", "ERROR"),
        }
        site.expect_endings(wanted)
        until(lambda: not site.alerts(), "the end of the system alert")
        jobs = site.jobs()
        assert {job for job in jobs if int(job.rpartition("/")[2].partition("_")[0]) >= int(slow)} == wanted.keys()
        assert site.job(key(good))["name"] == FORGED.replace("\n", " ")
