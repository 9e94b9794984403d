"""A wrapped job obeys its unit. Each check runs with and without the agent."""

from __future__ import annotations

from pathlib import Path

from guest_node import FINALITY, MB, SETTINGS, GuestNode, run, sleeper, until


def check_a_timer_starts_a_job_that_logs_to_its_unit(node: GuestNode) -> None:
    name = f"nightly{int(node.has_agent)}"
    folder = Path("/etc/systemd/system")
    command = f"{FINALITY} exec --name {name} -- sh -c 'cat /proc/self/cgroup; echo on-stderr >&2; sleep 3'"
    service = ["[Service]", "Type=oneshot", "User=backup", f"EnvironmentFile={SETTINGS}", f"ExecStart={command}"]
    (folder / f"{name}.service").write_text("\n".join(service))
    (folder / f"{name}.timer").write_text("[Timer]\nOnActiveSec=1\nAccuracySec=1\n")
    run("systemctl", "start", f"{name}.timer")
    assert node.outcome(name) == ("SUCCEEDED", "")
    node.wait_for_line(name, f"0::/system.slice/{name}.service")
    node.wait_for_line(name, "on-stderr")


def check_stop_ends_a_job_as_a_failure(node: GuestNode) -> None:
    node.start_job("polite", "sleep 701")
    until(lambda: sleeper(701), "the job")
    run("systemctl", "stop", "polite")
    assert not sleeper(701)
    assert node.outcome("polite") == ("FAILED", "SIGNAL")


def check_stop_kills_a_job_that_ignores_sigterm(node: GuestNode) -> None:
    node.start_job("stubborn", "trap '' TERM; setsid sleep 702 & sleep 703", "TimeoutStopSec=2")
    until(lambda: sleeper(702) and sleeper(703), "the job")
    assert not node.has_agent or until(lambda: node.api.reports("stubborn"), "the agent's report")
    run("systemctl", "stop", "stubborn")
    assert sleeper(702) == ""
    assert sleeper(703) == ""


def check_memory_max_ends_a_job_with_the_reason_oom(node: GuestNode) -> None:
    node.start_job("greedy", "dd if=/dev/zero of=/dev/null bs=200M count=1", "MemoryMax=64M")
    assert node.outcome("greedy") == ("FAILED", "OOM")
    assert node.result("greedy") == "oom-kill"
    if node.has_agent:
        used = node.usage("greedy")
        assert used["oom_kills"] == 1
        assert used["memory_limit_bytes"] == 64 * MB
        assert used["over_memory_limit"] == 1


def check_device_policy_keeps_a_job_from_a_disk(node: GuestNode) -> None:
    for policy in ("auto", "closed"):
        node.start_job(policy, "head -c 512 /dev/nvme0n2 > /dev/null", f"DevicePolicy={policy}")
    assert node.outcome("auto") == ("SUCCEEDED", "")
    assert node.outcome("closed") == ("FAILED", "ERROR")
    assert "Operation not permitted" in node.ending("closed")["message"]


def check_a_time_limit_ends_a_job_with_the_reason_timeout(node: GuestNode) -> None:
    node.start_job("slow", "trap 'exit 0' TERM; sleep 704 & wait", "RuntimeMaxSec=15", "User=backup")
    assert node.outcome("slow") == ("FAILED", "TIMEOUT")
    assert "systemd stopped slow.service" in node.ending("slow")["message"]
    node.start_job("oneshot", "sleep 705", "Type=oneshot", "TimeoutStartSec=15")
    assert node.outcome("oneshot") == ("FAILED", "TIMEOUT")
