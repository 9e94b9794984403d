"""Real processes in real cgroups: what the agent reports, compared with the kernel's own accounting."""

from __future__ import annotations

import json
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from support.agent.sandbox import MB, PYTHON, UNIT
from support.engine.installing import install_packages
from support.waiting import until

WORK = """
import json, resource, time
kept = b"x" * (200 << 20)
while time.process_time() < 1.5: pass
used = resource.getrusage(resource.RUSAGE_SELF)
print(json.dumps([used.ru_utime + used.ru_stime, used.ru_maxrss * 1024]))
"""
FAILING = """
import os, sys
full = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
if sys.argv[1] != "/dev/full": os.write(full, b"x" * (1 << 20))
for descriptor in [full] * 7 + [999] * int(sys.argv[2]):
    try: os.write(descriptor, b"x")
    except OSError: pass
"""
SPIN = "import time\nwhile time.process_time() < 0.3: pass"
POD = "0f5e7c1a-1111-4222-8333-444455556666"


def ended(site, name):
    return until(lambda: [run for run in site.runs(name) if run.outcome], f"the outcome of {name}")[-1]


def numbers(said):
    return {name.removeprefix("usage_"): float(value) for name, value in said.metrics.items() if "usage_" in name}


def test_usage_and_faults_appear_on_the_right_job(site, traced):
    site.apply("careless", targetState={"metrics": {"usage_write_errors": "== 0"}})
    site.apply("clean", targetState={"metrics": {"usage_write_errors": "== 0", "usage_oom_kills": "== 0"}})
    site.apply("slowed", agent={"cpuQuota": "10%"})
    agent = traced.agent("--guard=on")
    assert agent.metric("finality_agent_ebpf") == 1, agent.output
    disk = traced.mount("disk", "tmpfs", "size=64k")
    jobs = {
        "clean": traced.exec("clean", *PYTHON, WORK),
        "careless": traced.exec("careless", *PYTHON, FAILING, f"{disk}/out", "0"),
        "piped": traced.exec("piped", "sh", "-c", "yes | head -1"),
        "greedy": traced.exec("greedy", *PYTHON, "input(); b'x' * (200 << 20)"),
        "slowed": traced.exec("slowed", *PYTHON, f"input()\n{SPIN}"),
    }
    traced.job_file("memory", "greedy", "memory.limit_in_bytes").write_text(str(50 * MB))
    until(lambda: site.actions("slowed") == ["limit"], "the quota")
    said = {name: job.communicate("\n", 120) for name, job in jobs.items()}
    assert {name: errors for name, (_, errors) in said.items() if errors} == {}
    runs = {name: ended(site, name) for name in jobs}
    used = {name: numbers(run) for name, run in runs.items()}

    cpu, peak = json.loads(said["clean"][0])
    assert used["clean"]["cpu_seconds"] == pytest.approx(cpu, rel=0.05)
    assert used["clean"]["peak_memory_bytes"] == pytest.approx(peak, rel=0.05)
    assert {"cpu_wait_seconds", "memory_wait_seconds", "io_wait_seconds"} < used["clean"].keys()
    assert abs(used["clean"]["last_active_at"] - runs["clean"].ended / 1e9) < 5
    for name, wanted in {"write_errors": ("careless", 7), "oom_kills": ("greedy", 1)}.items():
        assert {job: row[name] for job, row in used.items()} == dict.fromkeys(jobs, 0) | dict([wanted])
    assert [name for name, row in used.items() if row["throttled_seconds"]] == ["slowed"]
    assert used["careless"]["write_errors_ENOSPC"] == 7
    assert used["piped"]["write_errors_EPIPE"] == 1
    assert used["greedy"]["over_memory_limit"] == 1
    assert used["greedy"]["memory_limit_bytes"] == 50 * MB
    assert runs["careless"].phase == "SUCCEEDED"
    assert runs["careless"].outcome == "VIOLATED"
    assert runs["clean"].outcome == "SATISFIED"
    first = {entry["name"]: entry["metrics"] for entry in site.partition.entries if entry["kind"] == "outcome"}
    assert first == {name: run.metrics for name, run in runs.items()}, "no summary needed an amendment"
    assert agent.metric("finality_agent_write_errors_total") == 7
    assert agent.metric("finality_agent_oom_kills_total") == 1
    node = site.access.gate.notes.nodes["n1"]
    assert (node.has_ebpf, node.guard, 0 < node.memory < 1) == (True, "on", True)
    assert agent.stop() == 0
    assert not traced.file("unified", "own").exists()


def test_without_ebpf_failed_writes_are_unknown_and_commands_run_as_usual(site, box):
    site.apply("careless", targetState={"metrics": {"usage_write_errors": "== 0"}})
    agent = box.agent()
    assert "eBPF is unavailable" in agent.output
    box.exec("careless", *PYTHON, FAILING, "/dev/full", "0").communicate(timeout=60)
    run = ended(site, "careless")
    assert run.outcome == "UNPROVEN"
    assert run.actual["metrics.usage_write_errors"] == "MISSING"
    assert numbers(run)["cpu_seconds"] > 0

    (script := box.folder / "plain").write_text("cat; grep SigBlk /proc/self/status; echo no >&2; exit 3")
    script.chmod(0o700)
    job = box.exec("plain", str(script))
    assert job.communicate("in\n", 60) == ("in\nSigBlk:\t" + "0" * 16 + "\n", "no\n")
    assert job.returncode == 3
    assert box.exec("absent", "no-such-program").wait(60) == 127
    job = box.exec("waiting", "sh", "-c", "echo; sleep 100")
    job.stdout.readline()
    job.terminate()
    assert (job.wait(60), ended(site, "waiting").phase) == (-signal.SIGTERM, "FAILED")
    inner = [PYTHON[0], "-m", "finality", "exec", "--name", "inner", "--", "cat", "/proc/self/cgroup"]
    assert "-outer@" in box.exec("outer", *inner).communicate(timeout=60)[0]
    assert numbers(ended(site, "inner")) == {}

    agent.stop(signal.SIGKILL)
    job = box.exec("alone", "true")
    assert "does not watch this run" in job.communicate(timeout=60)[1]
    assert job.returncode == 0


def test_pods_and_slurm_jobs_get_their_summaries_and_are_never_changed(site, traced):
    pod = f"kubepods/burstable/pod{POD}"
    slurm = "slurm/uid_1000/job_4712"
    keys = ["default/kubernetes/default/job/u1", "default/slurm/birch/job/4711_1"]
    rules = {"priorityClass": "batch", "cpuQuota": "5%", "hangTimeout": "1s"}
    for series in ("etl", "array"):
        site.apply(series, settle="30s", targetState={"metrics": {"usage_cpu_seconds": "< 10"}}, agent=rules)
    site.event(keys[0], "RUNNING", name="etl-29", series="etl", labels={"namespace": "team"})
    for path in ("kubepods", "kubepods/burstable", "slurm", "slurm/uid_1000"):
        traced.create(path)
    (traced.folder / "pod-logs" / f"team_etl-29-x7k2p_{POD}").mkdir(parents=True)
    agent = traced.agent("--guard=on", "--grace=0.5s")
    until(lambda: site.access.gate.notes.nodes, "the first report")
    for path in (pod, f"{pod}/container", slurm, f"{slurm}/step_0", "kubepods/burstable/pod" + POD[:-1] + "7"):
        traced.create(path)
    array = {"SLURM_ARRAY_JOB_ID": "4711", "SLURM_ARRAY_TASK_ID": "1"}
    jobs = [
        traced.start(*PYTHON, f"{FAILING}\ninput()\n{SPIN}", "/dev/full", "3", cgroup=f"{pod}/container"),
        traced.start(*PYTHON, f"input()\n{SPIN}", cgroup=f"{slurm}/step_0", variables=array),
    ]
    until(lambda: site.actions(keys[0]), "the watchdog's warning")
    time.sleep(2)
    assert (site.actions(keys[0]), agent.metric("finality_agent_jobs")) == (["warn"], 3)
    assert traced.file("cpu", f"{pod}/cpu.cfs_quota_us").read_text() == "-1\n"
    for job in jobs:
        assert job.communicate("\n", 60) == ("", "")
        assert job.returncode == 0
    kernel = [int(traced.file("cpuacct", f"{path}/cpuacct.usage").read_text()) / 1e9 for path in (pod, slurm)]
    time.sleep(0.3)
    assert traced.remove(pod)
    assert traced.remove(slurm)
    time.sleep(1)
    for key, series in zip(keys, ("etl", "array"), strict=True):  # The collector sees the Slurm job only now.
        site.event(key, "SUCCEEDED", series=series)
    site.tick()
    until(lambda: not any(site.jobs.job(key).run.delta for key in keys), lambda: f"the summaries: {agent.output}")
    site.tick(31)
    runs = [site.jobs.job(key).run for key in keys]
    assert [(run.kind, run.outcome) for run in runs] == [("outcome", "SATISFIED")] * 2
    assert [numbers(run)["cpu_seconds"] for run in runs] == pytest.approx(kernel, rel=0.05)
    errors = {name: value for name, value in numbers(runs[0]).items() if "errors" in name}
    assert errors == {"write_errors": 10, "write_errors_ENOSPC": 7, "write_errors_EBADF": 3}
    assert numbers(runs[1])["write_errors"] == 0
    assert {json.loads(one.entry)["job"] for one in site.entries} == set(keys)


def test_systemd_accepts_the_unit(tmp_path):
    if not shutil.which("systemd-analyze"):
        install_packages(["systemd"])
    (unit := tmp_path / UNIT.name).write_text(
        UNIT.read_text().replace("/opt/finality/bin", str(Path(PYTHON[0]).parent))
    )
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], check=False, capture_output=True, text=True)
    assert done.returncode == 0
    assert done.stderr == ""
