"""The systemd units of a site allow what the product does."""

import json
import os
import subprocess
import sys

import pytest

from finality.features.scaling.local_workers import state_of
from finality.settings import Context
from support.tree import ROOT
from support.unit_sandbox import run_confined, settings_of

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="only Linux has seccomp")]
FOLDER = ROOT / "deploy" / "systemd"
UNITS = [FOLDER / name for name in ("finality.service", "finality@.service", "finality-local.service")]
every_unit = pytest.mark.parametrize("unit", UNITS, ids=lambda path: path.name)
WORK = """
import json, os, socket
from contextlib import closing
from functools import partial

from finality.api.access.connection_owner import look_up, owner_of
from finality.api.analysis.dry_runs import on_events
from finality.api.analysis.worker import Budget, Worker
from finality.api.documents import RehearsalAsked
from finality.sources.event_rules import RuleSettings
from finality.state_files.temporary import temporary_blobs

contract = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "all", "tenant": "acme"}}
contract["spec"] = {"selector": {"source": "canonical"}, "targetState": {"phase": "SUCCEEDED"}}
event = {"job": "acme/canonical/prod/nightly/1", "phase": "FAILED"}
asked = RehearsalAsked(contract=json.dumps(contract), events=json.dumps(event), source="canonical")
with closing(Worker(Budget(60))) as worker:
    outcomes = [row.outcome for row in worker.run(partial(on_events, asked, str, RuleSettings())).results]
    niceness = worker.run(partial(os.getpriority, os.PRIO_PROCESS, 0))
with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
    ends = (client.getsockname(), server.getsockname())
    users = [look_up(*ends).user, owner_of(*ends)]
blobs = temporary_blobs()
blobs[1] = b"kept"
print(json.dumps({"outcomes": outcomes, "niceness": niceness, "users": users, "stored": blobs[1].decode()}))
"""


def work_under(unit):
    done = run_confined(unit, sys.executable, "-c", WORK)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@every_unit
def test_an_analysis_the_lookup_of_a_caller_and_temporary_files_work(unit):
    assert work_under(unit) == {
        "outcomes": ["VIOLATED"],
        "niceness": min(os.nice(0) + 5, 19),
        "users": [os.geteuid()] * 2,
        "stored": "kept",
    }


def test_an_analysis_works_where_it_may_not_lower_its_priority(tmp_path):
    stricter = tmp_path / "stricter.service"
    stricter.write_text(UNITS[0].read_text() + "SystemCallFilter=~@privileged @resources\n")
    found = work_under(stricter)
    assert found["outcomes"] == ["VIOLATED"]
    assert found["niceness"] == os.nice(0)


@every_unit
def test_the_script_of_an_action_may_use_ordinary_tools_but_not_privileged_calls(unit, tmp_path):
    file = tmp_path / "output"
    script = f"nice -n 1 ionice -c 3 touch {file} && chown {os.geteuid()} {file}; echo $?; chroot / true"
    done = run_confined(unit, "env", f"PATH={os.defpath}:/usr/sbin", "LC_ALL=C", "sh", "-c", script)
    assert done.stdout == "0\n"
    (complaint,) = done.stderr.splitlines()
    assert complaint.startswith("chroot")
    assert complaint.endswith("Operation not permitted")


@every_unit
def test_the_folders_that_a_site_needs_are_writable_and_visible(unit):
    """An archive can be anywhere, relative paths need a working folder, and /proc/net names the callers."""
    assert settings_of(unit, "ProtectSystem") == ["full"]
    assert settings_of(unit, "StateDirectory") == ["finality"]
    assert settings_of(unit, "WorkingDirectory") == ["/var/lib/finality"]
    assert settings_of(unit, "ProcSubset") + settings_of(unit, "PrivateNetwork") == []


@every_unit
def test_a_fleet_lists_its_workers_in_the_state_folder(unit, tmp_path):
    for name in ("etc/finality", "lib/finality"):
        (tmp_path / name).mkdir(parents=True)
    (command,) = settings_of(unit, "ExecStartPre")
    words = command.lstrip("-+").replace("/etc", f"{tmp_path}/etc").replace("%S", f"{tmp_path}/lib").split()
    for _ in range(2):
        subprocess.run(words, check=True)
    folder = state_of(Context(sites={}, path=str(tmp_path / "etc/finality/finality.toml")), "workers")
    assert folder.resolve().is_relative_to(tmp_path / "lib/finality")
