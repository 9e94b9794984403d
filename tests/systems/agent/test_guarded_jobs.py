"""The guard and the watchdog on real processes. A bystander in the same sandbox must never notice either."""

from __future__ import annotations

import signal
import time
from pathlib import Path

import pytest

from support.agent.sandbox import CGROUP_ROOT, CONTROLLERS, MB, PYTHON
from support.waiting import until

HOLD = "kept = b'x' * (150 << 20); print(flush=True); input()"
OTHER_USER = ("setpriv", "--reuid=65534")
BYSTANDER = """
import signal
for number in (signal.SIGTERM, signal.SIGCONT): signal.signal(number, lambda *_: print("signalled"))
print(flush=True); input()
"""


@pytest.fixture(autouse=True)
def bystander(box):
    process = box.start(*PYTHON, BYSTANDER)
    process.stdout.readline()
    files = [Path(f"/proc/{process.pid}/{name}") for name in ("cgroup", "oom_score_adj")]
    names = {"cpu": "cpu.shares", "cpuset": "cpuset.cpus", "unified": "cgroup.freeze", "freezer": "freezer.state"}
    files += [box.file(role, f"{path}{name}") for role, name in names.items() for path in ("", "callers/")]
    before = [file.read_text() for file in files]
    yield
    assert [file.read_text() for file in files] == before
    assert process.communicate("\n", 30) == ("", "")


def limits_of(box, name):
    files = (("cpu", "cpu.shares"), ("cpu", "cpu.cfs_quota_us"), ("cpuset", "cpuset.cpus"))
    (pid,) = box.job_file("memory", name, "cgroup.procs").read_text().split()
    found = [box.job_file(role, name, file) for role, file in files] + [Path(f"/proc/{pid}/oom_score_adj")]
    return [file.read_text().strip() for file in found]


def is_frozen(box, name, version=2):
    if version == 1:
        return box.job_file("freezer", name, "freezer.state").read_text() == "FROZEN\n"
    return "frozen 1" in box.job_file("unified", name, "cgroup.events").read_text()


def crowd(site, box, *options):
    """A critical job, and a batch job that takes most of their memory."""
    site.apply("vital", agent={"priorityClass": "critical"})
    rules = {"priorityClass": "batch", "cpuQuota": "50%", "pinnedCores": box.cores[:1], "hangTimeout": "1h"}
    site.apply("hog", agent=rules)
    box.limit_jobs(200 * MB)
    agent, vital = box.agent("--memory-reserve=30", *options), box.exec("vital", "cat")
    until(lambda: site.actions("vital"), "the critical job's limits")
    hog = box.exec("hog", *PYTHON, f"import os; os.setuid(65534); {HOLD}")
    until(lambda: any("freeze" in action for action in site.actions("hog")), lambda: f"the breaker: {agent.output}")
    return agent, vital, hog


def test_the_batch_job_is_limited_and_frozen_and_a_stop_undoes_it(site, box):
    agent, vital, hog = crowd(site, box, "--guard=on")
    assert (is_frozen(box, "hog"), is_frozen(box, "vital")) == (True, False)
    assert limits_of(box, "hog") == ["10", "50000", str(box.cores[0]), "999"]
    assert limits_of(box, "vital")[:2] == ["102400", "-1"]
    assert agent.metric("finality_agent_frozen_jobs") == agent.metric("finality_agent_short_of_memory") == 1
    until(lambda: site.access.gate.notes.nodes["n1"].is_short_of_memory, "the node's report")
    second = box.agent(f"--state={box.folder}/other", waits=False)
    assert (second.process.wait(60), "another agent" in second.output, is_frozen(box, "hog")) == (3, True, True)

    box.file("memory", "own/memory.limit_in_bytes").write_text(str(400 * MB))
    until(lambda: not is_frozen(box, "hog"), "the thaw")
    box.file("memory", "own/memory.limit_in_bytes").write_text(str(200 * MB))
    until(lambda: is_frozen(box, "hog"), "the second freeze")
    assert agent.stop() == 0
    assert not is_frozen(box, "hog")
    assert (
        limits_of(box, "hog")
        == limits_of(box, "vital")
        == ["1024", "-1", box.file("cpuset", "cpuset.cpus").read_text().strip(), "0"]
    )
    assert site.actions("hog") == ["limit", "freeze", "thaw", "freeze", "thaw", "release"]
    assert not site.access.gate.notes.nodes["n1"].is_short_of_memory
    for job in (hog, vital):
        assert job.communicate("\n", 60)[1] == ""
        assert job.returncode == 0


@pytest.mark.parametrize("version", [1, 2])
def test_nothing_stays_frozen_after_kill_9_and_the_next_agent_carries_on(site, box, version):
    (mounted := box.folder / "cgroups").mkdir()
    for role in CONTROLLERS[version == 1 :]:
        (mounted / role).symlink_to(CGROUP_ROOT / role)
    agent, vital, hog = crowd(site, box, "--guard=on", f"--cgroup-fs={mounted}")
    until(lambda: is_frozen(box, "hog", version), "the freeze")
    agent.stop(signal.SIGKILL)
    until(lambda: not is_frozen(box, "hog", version), "the thaw", timeout_s=5)
    assert limits_of(box, "hog")[0] == "10"

    box.agent(f"--cgroup-fs={mounted}")
    assert [limits_of(box, "hog")[at] for at in (0, 1, 3)] == ["1024", "-1", "0"]
    until(lambda: site.actions("hog") == ["limit", "freeze", "thaw", "release"], lambda: str(site.actions("hog")))
    for job in (hog, vital):
        assert job.communicate("\n", 60)[1] == ""
        assert job.returncode == 0
    assert int(site.runs("hog")[0].metrics["usage_peak_memory_bytes"]) > 150 * MB


def test_advice_is_recorded_and_changes_nothing(site, box):
    _, vital, hog = crowd(site, box, "--guard=advise")
    assert (site.actions("hog"), is_frozen(box, "hog")) == (["would limit", "would freeze"], False)
    assert box.job_file("cpu", "hog", "cpu.shares").read_text() == "1024\n"
    for job in (hog, vital):
        job.communicate("\n", 60)
    assert "usage_frozen_seconds" not in site.runs("hog")[0].metrics


@pytest.mark.parametrize("has_ebpf", [True, False])
def test_a_hung_job_is_warned_terminated_and_killed_but_a_quiet_one_is_not(site, traced, has_ebpf):
    for name in ("stubborn", "polite", "quiet"):
        site.apply(name, agent={"hangTimeout": "3s"})
    traced.agent("--grace=1s", "--ebpf" if has_ebpf else "--no-ebpf")
    stubborn = traced.exec(
        "stubborn", *OTHER_USER, "sh", "-c", "(trap '' TERM; exec setsid sleep 200) 2>&- & echo $!; wait"
    )
    polite = traced.exec("polite", "sh", "-c", "trap 'exit 0' TERM; sleep 200 & wait")
    quiet = traced.exec(
        "quiet", *PYTHON, "import os, select\nwhile not select.select([0], [], [], 1)[0]: os.write(1, b'.')"
    )
    orphan = Path(f"/proc/{int(stubborn.stdout.readline())}/cmdline")
    assert stubborn.wait(90) == 124
    assert polite.wait(90) == 124
    until(lambda: site.actions("stubborn") == ["warn", "terminate", "kill"], lambda: str(site.actions("stubborn")))
    until(lambda: not orphan.exists() or not orphan.read_bytes(), "the end of the process that left its session")
    times = [one.at for one in site.decisions("stubborn")]
    assert min(times[1] - times[0], times[2] - times[1]) >= 900
    for name in ("stubborn", "polite"):
        (run,) = site.runs(name)
        assert run.phase == "FAILED"
        assert run.reason == "HUNG"
        assert run.outcome == "VIOLATED"
        assert "no activity" in run.message
    time.sleep(4)
    assert (site.actions("polite"), site.actions("quiet")) == (["warn", "terminate"], [])
    quiet.communicate("\n", 60)
    assert site.runs("quiet")[0].outcome == "SATISFIED"


def test_a_job_that_the_guard_starves_is_not_hung(site, box):
    site.apply("vital", agent={"priorityClass": "critical", "pinnedCores": box.cores[:1]})
    site.apply("starved", agent={"priorityClass": "batch", "pinnedCores": box.cores[:1], "hangTimeout": "1s"})
    box.agent("--guard=on", "--grace=0.5s")
    for name in ("vital", "starved"):
        box.exec(name, "sh", "-c", "while :; do :; done")
        until(lambda name=name: site.actions(name), "the limits")
    assert limits_of(box, "starved")[2] == str(box.cores[0])
    time.sleep(8)
    assert site.actions("starved") == ["limit"]
