"""Which commands the agent moves, and what its guard and watchdog do to those that stay in their units."""

from __future__ import annotations

import shlex
from pathlib import Path

from guest_node import CGROUPS, MB, GuestNode, cgroup_of, run, sleeper, until, wrapped


def in_shell(*lines: str | list[str]) -> list[str]:
    return ["sh", "-c", "\n".join(line if isinstance(line, str) else shlex.join(line) for line in lines)]


def check_a_job_is_moved_on_request_and_out_of_cron(node: GuestNode) -> None:
    node.start_job("asked", "sleep 711", "Environment=FINALITY_AGENT_MOVE=1", "User=backup")
    node.start("cron", wrapped("tab", "sleep 712"))
    for name, seconds in (("asked", 711), ("tab", 712)):
        pid = until(lambda seconds=seconds: sleeper(seconds), name)
        assert cgroup_of(pid).startswith("/finality/")
        run("kill", pid)
        assert node.usage(name)["cpu_seconds"] > 0


def check_a_job_that_shares_its_unit_stays_and_is_not_measured(node: GuestNode) -> None:
    node.start("worker", in_shell("sleep 713 &", wrapped("shared", "cat /proc/self/cgroup; sleep 3")))
    assert node.usage("shared") == {}
    node.wait_for_line("worker", "0::/system.slice/worker.service")
    node.wait_for_line("worker", "cannot be measured apart from the rest of worker.service")


def check_a_nested_job_stays_with_the_outer_one(node: GuestNode) -> None:
    inner = shlex.join(wrapped("inner", "cat /proc/self/cgroup >&2; exit 1"))
    node.start_job("outer", f"FINALITY_AGENT_MOVE=1 {inner}")
    assert (node.usage("inner"), node.usage("outer")["cpu_seconds"] > 0) == ({}, True)
    assert node.ending("outer")["message"] == "0::/system.slice/outer.service"


def check_each_job_of_a_unit_gets_only_its_own_usage(node: GuestNode) -> None:
    first = "dd if=/dev/zero of=/dev/nvme0n2 bs=48M count=1 oflag=direct; echo > /dev/full; timeout 5 yes > /dev/null"
    node.start("steps", in_shell(wrapped("first", first), wrapped("second", "true")))
    heavy = node.usage("first")
    light = node.usage("second")
    assert heavy["peak_memory_bytes"] > 48 * MB > light["peak_memory_bytes"]
    assert heavy["written_bytes"] >= 48 * MB > 10 * light["written_bytes"]
    assert heavy["cpu_seconds"] > 3 > light["cpu_seconds"]
    assert heavy["write_errors"] == 1
    assert light["write_errors"] == 0


def check_the_guard_changes_nothing_in_a_unit(node: GuestNode) -> None:
    node.api.policies["kept"] = {"priority": "batch", "cpu_percent": 20}
    node.start_job("kept", "sleep 714", "CPUQuota=90%")
    assert until(lambda: node.api.actions("kept"), "the advice") == ["would limit"]
    folder = CGROUPS / "system.slice/kept.service"
    files = (folder / "cpu.max", folder / "cpu.weight", Path(f"/proc/{sleeper(714)}/oom_score_adj"))
    assert [file.read_text().strip() for file in files] == ["90000 100000", "100", "0"]


def check_the_watchdog_stops_only_the_command(node: GuestNode) -> None:
    node.api.policies = {name: {"hang_seconds": 5} for name in ("step", "hung")}
    node.start("script", in_shell(wrapped("step", "(trap '' TERM; exec sleep 715) 2>&- & wait"), "sleep 716"))
    node.start_job("hung", "trap '' TERM; (setsid sleep 717 &); sleep 718", "KillMode=process")
    for name in ("step", "hung"):
        assert node.outcome(name) == ("FAILED", "HUNG")
        until(lambda name=name: node.api.actions(name) == ["warn", "terminate", "kill"], f"the end of {name}")
    until(lambda: sleeper(716), "the script's next line")
    assert sleeper(715) == ""
    assert sleeper(717) == ""
    assert sleeper(718) == ""


def check_the_next_agent_goes_on_watching_a_unit(node: GuestNode) -> None:
    node.start_job("long", "dd if=/dev/zero of=/dev/nvme0n2 bs=8M count=1 oflag=direct; sleep 719")
    pid = until(lambda: sleeper(719), "the job")
    node.agent("restart")
    run("kill", pid)
    used = node.usage("long")
    assert 8 * MB <= used["written_bytes"] < 9 * MB
    assert "write_errors" not in used
