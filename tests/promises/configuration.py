"""Writes the configuration file and the actions of the company's installation."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass, field
from math import inf
from pathlib import Path

from promises.channel import channel_table
from promises.model import TENANTS
from promises.receivers import Receiver, usual_receivers
from promises.reporters import TOPIC
from promises.summaries import SummaryPlan

APPROVAL_EXPIRES = "50s"


@dataclass
class Setup:
    """The settings that vary between installations. Those from `fold` onwards apply only to the virtual one."""

    receivers: list[Receiver] = field(default_factory=usual_receivers)
    actions: tuple[str, ...] = ("rerun", "ticket")  # "approved" is a rerun that needs approval.
    tables: str = ""  # Further TOML, which follows the receivers.
    channel_tenant: str = ""  # as in `Company`
    summary: SummaryPlan | None = None
    retention_days: int = 400
    index_url: str = ""
    fold: int | None = None  # the version with which the site starts, if that is not the newest
    memory_days: int = 30
    digest_every: int = 10_000  # The site forgets old jobs each time that it has read this many records.
    accepts_bad_records: bool = False  # Otherwise a dead letter fails the test.
    skips_idle_time: bool = False  # The services are stepped less often while only their heartbeats are written.


def write_configuration(folder, sites, url, quiet, setup=None):
    """Write the configuration and return its path.

    `sites` is the TOML for the servers, and `url` is the base URL of `Day.serve`.
    """
    setup = setup or Setup()
    text = sites + f'[sources.openlineage]\ntenant = "acme"\n[topics.allow]\nbeta = ["{TOPIC}"]\n'
    text += f'[topics.registries.default]\nurl = "{url}/registry"\n'
    text += f'[actions]\ncommands = ["{sys.executable}", "sbatch"]\n'
    text += f'[index]\nretention_days = {setup.retention_days}\nurl = "{setup.index_url}"\n'
    text += f'[alerts]\nheartbeat_url = "{url}/heartbeat"\n' + (f'quiet = "{quiet}"\n' if quiet else "")
    text += "".join(receiver.table(url) for receiver in setup.receivers if receiver.until == inf)
    text += channel_table(setup.channel_tenant, url) if setup.channel_tenant else ""
    text += (setup.summary.table(url) if setup.summary else "") + setup.tables
    (folder / "actions").mkdir(exist_ok=True)
    for tenant in TENANTS:
        for name in setup.actions:
            (folder / "actions" / f"{tenant}-{name}.yaml").write_text(json.dumps(_action(tenant, name, url)))
    (folder / "finality.toml").write_text(text)
    return folder / "finality.toml"


def _action(tenant, name, url):
    program = Path(__file__).with_name("action_command.py")
    spec = {"command": {"run": [sys.executable, str(program), f"{url}/actions/{name}"]}}
    if name == "cleanup":  # The virtual site runs no program, and calls the last argument instead.
        spec = {"slurm": {"submit": ["cleanup.sh", f"{url}/actions/{name}"]}}
    if name == "ticket":
        spec["rerun"] = False
    if name == "approved":
        spec["approval"] = {"expires": APPROVAL_EXPIRES}
    metadata = {"name": name, "tenant": tenant}
    return {"apiVersion": "finality.dev/v1alpha1", "kind": "Action", "metadata": metadata, "spec": spec}
