"""Scripts under BusyBox's cron daemon run as often as they should, across a stop of `serve` and a failover."""

import getpass
import json
import shutil
import subprocess
import sys
import time

import pytest

from serve.served import write_config
from support.command import finality
from support.engine.installing import install_packages
from support.waiting import until

GRACE_S = 15
HEAD = {"apiVersion": "finality.dev/v1alpha1"}


class Machine:
    """The crontab and the action start the same wrapper. Each run appends its request ID, or "cron", to a file."""

    def __init__(self, folder, stack):
        self.folder = folder
        self.script = folder / "job.sh"
        self.daemon = None
        self.script.write_text(
            f'#!/bin/sh\ncd {folder}\nexport FINALITY_URL="$(cat urls)" FINALITY_SPOOL={folder}/spool\n'
            "export FINALITY_BACKGROUND=none\n"
            f'exec {sys.executable} -m finality exec --name "$1" -- '
            """sh -c 'echo "${FINALITY_ORDER:-cron}" >> "$0.runs"; test "$0" = healthy' "$1"\n"""
        )
        self.script.chmod(0o700)
        spec = {"command": {"run": [str(self.script), "${series}"]}}
        (folder / "actions").mkdir()
        action = HEAD | {"kind": "Action", "metadata": {"name": "again"}, "spec": spec}
        (folder / "actions" / "again.json").write_text(json.dumps(action))
        table = f'[actions]\nfolder = "actions"\ncommands = ["{self.script}"]\n'
        self.config = write_config(folder, stack, ("primary", "dr"), table)

    def command(self, *words):
        done = finality("--config", self.config, *words, folder=self.folder)
        assert done.code == 0, done
        return done

    def start_sites(self, start):
        sites = [start(self.config, site=name) for name in ("primary", "dr")]
        (self.folder / "urls").write_text(",".join(site.url for site in sites))
        sites[0].logs("alerts_begin")
        return sites

    def schedule(self, name, *slots):
        """Apply a contract, and return the line for the crontab."""
        cron = ",".join(str(slot // 60 % 60) for slot in slots) + " * * * *"
        spec = {"selector": {"source": "script", "series": name}, "expect": {"cron": cron, "grace": f"{GRACE_S}s"}}
        spec |= {"settle": "none", "compensations": [{"on": "VIOLATED", "action": "again", "budget": 1}]}
        file = self.folder / f"{name}.json"
        file.write_text(json.dumps(HEAD | {"kind": "StatefulJob", "metadata": {"name": name}, "spec": spec}))
        self.command("contracts", "apply", file)
        return f"{cron} {self.script} {name} >> {self.folder}/cron.log 2>&1\n"

    def start_cron(self, crontab):
        (tables := self.folder / "crontabs").mkdir()
        (tables / getpass.getuser()).write_text(f"SHELL=/bin/sh\n{crontab}")
        words = [shutil.which("busybox"), "crond", "-f", "-c", tables, "-L", self.folder / "crond.log"]
        self.daemon = subprocess.Popen(words, env={"TZ": "UTC", "PATH": "/usr/bin:/bin"})

    def runs(self, name):
        file = self.folder / f"{name}.runs"
        return [word if word == "cron" else "rerun" for word in file.read_text().split()] if file.exists() else []


@pytest.fixture
def machine(stack1, tmp_path):
    if not shutil.which("busybox"):
        install_packages(["busybox-static"])
    made = Machine(tmp_path, stack1)
    yield made
    if made.daemon is not None:
        made.daemon.kill()
        made.daemon.wait()


def sleep_until(moment):
    time.sleep(max(0, moment - time.time()))


def test_a_failing_script_runs_twice_and_a_healthy_one_once_for_each_slot(machine, serve):
    sites = machine.start_sites(serve)
    first = (int(time.time()) + 15) // 60 * 60 + 60
    stopped = first + 60
    lost = first + 120
    machine.start_cron(machine.schedule("broken", first) + machine.schedule("healthy", first, stopped, lost))
    machine.schedule("absent", lost)  # Its slot shows when the new site has got that far.

    sleep_until(stopped - 3)
    assert (machine.runs("broken"), machine.runs("healthy")) == (["cron", "rerun"], ["cron"])
    for site in sites:
        site.process.kill()
    sleep_until(stopped + GRACE_S - 5)
    primary, dr = machine.start_sites(serve)

    sleep_until(lost - 3)
    primary.process.kill()
    sleep_until(lost + GRACE_S)
    machine.command("site", "failover", "--to", "dr", "--fenced", "killed")
    until(lambda: any("absent" in row["message"] for row in dr.events("runs_not_judged")), lambda: str(dr.process))

    rows = {row["contract"]: row for row in machine.command("contracts", "expected", "--json").document["contracts"]}
    assert rows["healthy"]["unjudged"]
    assert [row["missed"] for row in rows.values()] == [[], [], []]
    assert (machine.runs("broken"), machine.runs("healthy")) == (["cron", "rerun"], ["cron"] * 3)
