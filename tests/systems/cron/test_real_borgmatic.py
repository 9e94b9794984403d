"""Real borgmatic backs up with real Borg, and pings by the UUID of an imported check."""

import json
import subprocess

import httpx

from finality.lab.stack.tcp_ports import choose_ports
from support.command import finality
from support.engine.installing import install_packages
from support.servers.environments import clean_variables, programs_of
from support.tree import ROOT
from support.waiting import until

LIST = ROOT / "tests/data/healthchecks/checks.json"


def test_a_backup_and_its_failure_appear_under_the_name_of_the_check(api, tmp_path):
    install_packages(["borgbackup"])
    backup, heartbeat = (check["uuid"] for check in json.loads(LIST.read_text("utf-8"))["checks"][:2])
    assert finality("contracts", "suggest", LIST, "--output", "contracts", folder=tmp_path).code == 0
    api.site.finality.command("contracts", "apply", str(tmp_path / "contracts"))
    api.site.start("validator", "--listen", f"127.0.0.1:{choose_ports(1)[0]}")

    def is_known():
        httpx.get(f"{api.url}/hc/{api.token}/{heartbeat}", trust_env=False).raise_for_status()
        return any(job["series"] == "heartbeat" for job in api.site.jobs().values())

    until(is_known, api.site.daemons.logs)
    (tmp_path / "data").mkdir()
    configuration = {
        "source_directories": [str(tmp_path / "data")],
        "repositories": [{"path": str(tmp_path / "repository")}],
        "healthchecks": {"ping_url": f"{api.url}/hc/{api.token}/{backup}", "send_logs": True},
    }
    (tmp_path / "config.yaml").write_text(json.dumps(configuration))
    variables = clean_variables() | {"HOME": str(tmp_path), "TMPDIR": str(tmp_path), "no_proxy": "127.0.0.1"}

    def borgmatic(*words):
        command = [programs_of("borgmatic") / "borgmatic", "--config", "config.yaml", *words]
        return subprocess.run(command, cwd=tmp_path, env=variables, check=False).returncode

    assert borgmatic("create") != 0
    assert borgmatic("repo-create", "--encryption", "none") == 0
    assert borgmatic("create") == 0

    def backups():
        return sorted(
            (job for job in api.site.jobs().values() if job["series"] == "db-backup"), key=lambda job: job["phase"]
        )

    until(lambda: [job["phase"] for job in backups()] == ["FAILED", "SUCCEEDED"], lambda: str(backups()))
    failed = backups()[0]
    assert failed["contract"] == "db-backup"
    assert "does not exist" in json.dumps(api.site.job(failed["key"]))
