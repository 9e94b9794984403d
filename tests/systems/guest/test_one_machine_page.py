"""Follows the page "Install on one machine" literally, on Debian machines with systemd."""

import json
import os
import re
import shutil
import subprocess
import sys
import time
from contextlib import closing, contextmanager

import pytest

from finality.lab.stack.install.jars import JarCache, cache_folders, local_repository
from finality.lab.stack.install.lock import load_lock
from finality.lab.stack.tcp_ports import choose_ports
from manual.pages import blocks, copy_source, fenced
from support.guest.container import fresh_container
from support.servers.environments import LOCKS
from support.tree import ROOT
from support.waiting import until
from support.web.slack_api import TOKEN, SlackApiServer

PAGE = "operate/ONE-MACHINE.md"
CONFIG = "/etc/finality/finality.toml"
EXEC = "/opt/finality/bin/finality exec"
CERTIFICATE = """openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem
    -subj /CN=test -addext subjectAltName=DNS:jobs.example.com"""


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """A clone, a certificate, and the packages that the machines would download."""
    folder = tmp_path_factory.mktemp("shared")
    clone = folder / "clone"
    copy_source(clone)
    shutil.copytree(ROOT / "deploy/systemd", clone / "deploy/systemd")
    (clone / "docs").mkdir()
    subprocess.run(CERTIFICATE.split(), cwd=clone, check=True, capture_output=True)
    pins = re.findall(r"^\S+==[^\\]+", (LOCKS / "dev.txt").read_text(), re.M)
    (folder / "pins.txt").write_text("\n".join(pins))
    download = [sys.executable, "-m", "pip", "download", "--quiet", "--no-build-isolation"]
    download += ["--only-binary=:all:", "-c", "pins.txt", "-d", "wheels", f"{clone}[api,stack]", "setuptools"]
    subprocess.run(download, cwd=folder, check=True, timeout=900)
    return folder


@contextmanager
def new_machine(folder, shared):
    """Its new users find Kafka's jars in their cache, as they do after the first start."""
    with fresh_container(folder, shared) as machine:
        jars = JarCache(cache_folders(os.environ), load_lock(), local_repository(os.environ), print).provide()
        cache = machine.root / "etc/skel/.cache/finality" / jars[0].parent.name
        cache.mkdir(parents=True)
        for jar in jars:
            shutil.copy(jar, cache)
        shutil.copytree(shared / "clone", machine.root / "srv/clone", symlinks=True)
        shutil.copytree(shared / "wheels", machine.root / "srv/wheels")
        (machine.root / "etc/pip.conf").write_text("[global]\nno-index = yes\nfind-links = /srv/wheels\ncompile = no\n")
        (machine.root / "etc/hosts").write_text("127.0.0.1 localhost jobs.example.com\n")
        yield machine


class Reader:
    """Types the page's commands. Only ports, addresses and keys are replaced."""

    def __init__(self, shell, replacements=()):
        self.shell = shell
        self._replacements = dict(replacements)
        self.type("cd /srv/clone; export SSL_CERT_FILE=$PWD/cert.pem")

    def type(self, line, code=0):
        """Return what the line has printed."""
        for old, new in self._replacements.items():
            line = line.replace(old, new)
        before = len(self.shell.output())
        actual = self.shell.run(line)
        said = self.shell.output()[before:]
        if actual != code:
            self.shell.run("journalctl --no-pager --lines=60")
            pytest.fail(f"{line}\nexited with {actual}:\n{self.shell.output()[before:]}", pytrace=False)
        return said

    def follow(self, heading):
        chosen = [block for block in blocks(PAGE) if block.heading == heading]
        assert chosen, heading
        return "".join(self.type(line) for block in chosen for line in block.lines)

    def add_settings(self, text):
        self.type(f"cat >> {CONFIG} <<'END'\n{text}\nEND")


class Team:
    """After each step, a job fails and recovers, and all earlier runs must still be there."""

    def __init__(self, slack):
        self._slack = slack
        self.runs = {"export": 1}

    def check(self, reader, step, link=""):
        reader.type(f"{EXEC} --name export -- sh -c 'echo broken after {step} >&2; exit 3'", code=3)
        message = until(lambda: self._about(f"broken after {step}"), lambda: f"{step}: {self._messages()}")
        assert not link or any(url.startswith(link) for url in message.buttons.values()), message.buttons
        reader.type(f"{EXEC} --name export -- true")
        self.runs["export"] += 2
        until(lambda: self._listed(reader) == self.runs, lambda: f"{step}: {self.runs}, not {self._listed(reader)}")
        until(lambda: message.colour == "green", lambda: f"the recovery after {step}: {message}")

    def _messages(self):
        return self._slack.channels["#data-oncall"]

    def _about(self, text):
        return next((one for one in self._messages() if text in str(one)), None)

    def _listed(self, reader):
        jobs = json.loads(reader.type("finality jobs list --limit 0 --json 2>/dev/null"))["jobs"]
        series = [row["series"] for row in jobs if row["outcome"]]
        return {name: series.count(name) for name in set(series)}


def test_the_page_leads_from_the_installation_to_a_kafka_cluster(shared, stack1, tmp_path):
    plain, https, second = (str(port) for port in choose_ports(3))
    link = f"https://jobs.example.com:{https}/"
    replacements = {
        ":8443": f":{https}",
        ":8081": f":{second}",
        "xoxb-YOUR-TOKEN": TOKEN,
        "kafka-1:9092": stack1.primary.bootstrap,
        "redis://redis-1:6379/0": stack1.redis_url,
    }
    receiver, sites = fenced(PAGE, "toml")
    (shared / "backup").mkdir()
    network_share = f"--bind={shared / 'backup'}:/mnt/backup"

    def install(shell):
        reader = Reader(shell, replacements)
        reader.follow("Install")
        reader.type(f"echo 'OPTIONS=--listen 127.0.0.1:{plain}' > /etc/finality/local.env")  # 8080 may be taken here.
        return reader

    with closing(SlackApiServer(lambda: time.time_ns() // 10**6, "#data-oncall")) as slack:
        team = Team(slack)
        with new_machine(tmp_path / "first", shared) as machine, machine.booted(network_share) as shell:
            reader = install(shell)
            reader.follow("Start")
            reader.follow("Serve HTTPS")
            reader.add_settings('[alerts]\nquiet = "1s"')  # Otherwise the failures of these steps count as flapping.
            reader.add_settings(f'{receiver}url = "{slack.url}"\n')
            reader.follow("Monitor a job")
            team.check(reader, "monitoring", link)
            colleague = re.findall(r"finality_\w+", reader.follow("Add a colleague"))[0]
            sign_in = f"curl -fsS --cacert cert.pem {link}api/v1/jobs -H 'Authorization: Bearer {colleague}'"
            team.check(reader, "adding a colleague", link)
            assert "export" in reader.type(sign_in)
            reader.follow("Back up")
            reader.follow("Upgrade")
            team.check(reader, "upgrading", link)
            reader.type(fenced(PAGE, "crontab")[0].split(" finality ", 1)[1].replace("&& ", "&& runuser -u finality "))
            variables = reader.type("declare -p FINALITY_URL FINALITY_TOKEN")

        with new_machine(tmp_path / "second", shared) as machine, machine.booted(network_share) as shell:
            reader = install(shell)
            reader.type(variables)
            reader.follow("Restore")
            reader.follow("Serve HTTPS")
            team.check(reader, "restoring", link)

            loop = f"while [ ! -e /srv/enough ]; do {EXEC} --name steady -- true; echo >> /srv/runs; sleep 3; done"
            reader.type(f"({loop}) > /dev/null 2>&1 & steady=$!")
            reader.add_settings(sites)
            reader.follow("Move to a Kafka cluster")
            reader.type("touch /srv/enough; wait $steady")
            reader.type(f"until {sign_in}; do sleep 2; done; {EXEC} --flush")
            team.runs["steady"] = int(reader.type("wc -l < /srv/runs"))
            team.check(reader, "moving")
            reader.type("finality site status && finality verify && ! pgrep java")


def test_both_units_start_again_after_a_reboot_without_a_network(shared, tmp_path):
    """The machine has a network of its own with only loopback, so nothing can be downloaded."""
    commands = {
        "system": "finality",
        "user": "runuser --user team -- env --chdir ~team/finality ~team/finality/venv/bin/finality",
    }
    ports = {"system": 8080, "user": 8090}
    tokens = {}

    def report(reader, unit, name):
        url = f"http://127.0.0.1:{ports[unit]}/api/v1"
        curl = f"curl -fsS --retry 100 --retry-delay 2 --retry-all-errors -H 'Authorization: Bearer {tokens[unit]}'"
        reader.type(f"{curl} -X POST {url}/ping/{name}")
        return until(lambda: name in (said := reader.type(f"{curl} {url}/jobs")) and said, f"the run {name}")

    with new_machine(tmp_path / "machine", shared) as machine:
        with machine.booted("--private-network") as shell:
            reader = Reader(shell)
            reader.follow("Install")
            reader.follow("Start")
            reader.type("useradd --create-home team && cp -r /srv/clone ~team/")
            reader.type("mkdir ~team/finality && echo 'OPTIONS=--listen 127.0.0.1:8090' > ~team/finality/local.env")
            reader.type("chown -R team ~team && systemctl start user@$(id -u team)")
            (block,) = [block for block in blocks(PAGE) if block.heading == "Run it without root"]
            *own_lines, linger = block.lines
            reader.type(f"{linger} team")  # This machine has no polkit to ask for a password.
            for line in own_lines:
                login = "runuser --user team -- env --chdir ~team/clone XDG_RUNTIME_DIR=/run/user/$(id -u team)"
                reader.type(f"{login} bash -e <<'END'\n{line}\nEND")
            for unit, command in commands.items():
                added = reader.type(f"{command} api token add --name test --role admin --tenant '*'")
                tokens[unit] = re.findall(r"finality_\w+", added)[0]
                report(reader, unit, "before-reboot")
            reader.type("! runuser --user team -- ls /var/lib/finality/.finality")

        with machine.booted("--private-network") as shell:
            reader = Reader(shell)
            for unit in commands:
                assert "before-reboot" in report(reader, unit, "after-reboot")
            journal = reader.type("journalctl --no-pager --unit finality-local")
            assert "Deactivated successfully" in journal, journal
            assert "server_died" not in journal, journal
