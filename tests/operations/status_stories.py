"""Asks a virtual installation for its status in each state of its two sites: `python -m operations.status_stories`.

It prints what it saw as JSON. The retention checks are left out, because the model of Kafka has no topic settings.
"""

import io
import json
import os
import subprocess
import sys
import tempfile
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from types import SimpleNamespace

import msgspec

from finality.api.backend import status as status_store
from finality.cli.main import command_line
from finality.core.errors import FinalityError
from finality.site import roles
from finality.site.fork import query_sites
from finality.site.roles import statuses_of
from promises.model import Fault
from promises.virtual import installation as virtual
from promises.virtual.substitution import load_product
from support.tree import ROOT

_FAILOVER = Fault("failover", "", 0, 0)
_NEVER = 2**62


class TwoSites:
    """A virtual installation whose status is read by the product's own code."""

    def __init__(self, folder):
        virtual._IDLE_NS = virtual._BUSY_NS = 10**9  # The status expects the voters to write every second.
        company = SimpleNamespace(seed=1, begin=1_700_038_800, quiet="", faults=[_FAILOVER])
        self.installation = virtual.VirtualInstallation(company, folder, False)
        self.installation.serve = lambda *_: (200, b"")
        self.wait = self.installation.wait
        self.primary = self.installation.sites["primary"]
        self.dr = self.installation.sites["dr"]
        self.dr.is_quiet = False
        self.sent = 0
        status_store.statuses_of = statuses_of
        roles.reader_warnings = roles.copy_warnings = lambda *_: []
        query_sites.unread_sources = lambda *_: []
        query_sites.source_topics = lambda *_: {}

    def send(self, site, count):
        for number in range(self.sent, self.sent + count):
            event = {"job": f"acme/canonical/prod/run/{number}", "phase": "SUCCEEDED"}
            event["at"] = str(self.installation.wall_ns())
            site.kafka.append("finality.raw.canonical", 0, None, json.dumps(event).encode(), ())
        self.sent += count

    def load(self, seconds):
        """Send events to primary for this long, also while a command waits."""
        for _ in range(seconds):
            self.send(self.primary, 20)
            yield self.installation.now() + 1

    def report(self, site, process, **fields):
        """Publish the report of a process, which the virtual services do not do themselves."""
        now_ms = self.installation.wall_ns() // 10**6
        report = {"process": process, "site": site.name, "at": now_ms, "since": now_ms, "fingerprint": "0" * 12}
        site.kafka.append("processes", 0, process.encode(), msgspec.json.encode(report | fields), ())

    def command(self, *words):
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(io.StringIO()) as messages:
            try:
                arguments = ["--config", self.installation.context.path, *words]
                code = command_line(words[0])(arguments, standalone_mode=False) or 0
            except FinalityError as error:
                code = error.exit_code
                messages.write(str(error))
        return {"code": code, "out": output.getvalue(), "err": messages.getvalue()}

    def status(self, *options):
        return self.command("site", "status", *options)

    def documents(self):
        return json.loads(self.status("--json")["out"])


def play(sites):
    installation = sites.installation
    (voter,) = sites.dr.named("reconciler")
    (copier,) = sites.dr.named("copier")
    sites.wait(20)
    seen = {"idle": sites.status()}
    installation.spawn(sites.load(30))
    sites.wait(10)
    seen["under load"] = sites.status()
    seen["healthy documents"] = sites.documents()

    # The voter keeps running, but gets no input, as if it were still working through a backlog.
    reader = voter.loop._ports.input
    reader.poll = lambda limit, timeout_s: []
    sites.wait(20)
    seen["voter behind"] = sites.status()
    del reader.poll
    sites.wait(10)
    seen["voter caught up"] = sites.status()

    voter.is_held = True
    sites.wait(5)
    seen["voter stopped"] = sites.status()
    seen["refusal, voter stopped"] = sites.command("site", "failover", "--to", "dr", "--accept-fork")
    sites.report(sites.dr, "serve/r1@host:1")
    seen["voter loading"] = sites.status()
    seen["refusal, voter loading"] = sites.command("site", "failover", "--to", "dr", "--accept-fork")
    sites.report(sites.dr, "serve/r1@host:1", has_stopped=True)
    voter.is_held = False
    sites.wait(20)

    def start_projector(seconds):
        starting = {"stage": "projector", "text": "is still starting", "is_starting": True}
        sites.report(sites.primary, "projector@host:2", delays=[starting])
        yield installation.now() + seconds
        sites.report(sites.primary, "projector@host:2")

    for name, seconds in (("quick start", 8), ("slow start", 40)):
        installation.spawn(start_projector(seconds))
        sites.wait(1)
        seen[name] = sites.status()
    sites.wait(30)

    sites.primary.kafka.link.cut_until = _NEVER
    seen["active down"] = sites.status()
    seen["active down, only dr"] = sites.status("--site", "dr")
    sites.primary.kafka.link.cut_until = 0
    sites.wait(30)

    copier.is_held = True
    sites.send(sites.primary, 7)
    sites.wait(40)
    seen["copier stopped"] = sites.status()

    installation.end_fault(_FAILOVER)
    assert sites.command("site", "failover", "--to", "dr", "--fenced", "powered off")["code"] == 0
    installation.use_standby()
    sites.wait(120)
    seen["after failover"] = sites.status()
    path = Path(installation.context.path)
    path.write_text(path.read_text().replace("[sites.primary]\n", '[sites.primary]\nvoters = ["replaced"]\n'))
    assert "replaced" in path.read_text()
    seen["documents after failover"] = sites.documents()

    for ingest in sites.dr.named("ingest"):
        ingest.is_held = True
    sites.primary.kafka.link.cut_until = sites.primary.redis_link.cut_until = 0
    seen["old site back"] = sites.status()
    installation.jump(86_400)
    sites.wait(30)
    seen["next day"] = sites.status()
    return seen


def played():
    """Play the story in a process of its own, because it replaces the product's clocks and connections for good."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    paths = filter(None, (str(ROOT / "tests"), variables.get("PYTHONPATH")))
    variables |= {"PYTHONPATH": os.pathsep.join(paths), "PYTHONHASHSEED": "0"}
    words = [sys.executable, "-m", "operations.status_stories"]
    done = subprocess.run(words, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def main():
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        print(json.dumps(play(TwoSites(Path(folder)))))


if __name__ == "__main__":
    main()
