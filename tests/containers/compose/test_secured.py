"""Both sites with TLS and logins: they work, no secret is to be seen, and no user may do more than its own work."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from manual.pages import blocks
from support.engine.engine import Engine
from support.engine.project import SERVICES, Project, running
from support.engine.two_sites import ComposeSites
from support.runbooks import operating
from support.tree import ROOT
from support.workloads.network import inside_network

pytestmark = pytest.mark.release
PROFILE = "deploy/compose/secured/compose.yaml"
SECRETS = ROOT / ".finality" / "secured"
JOB = "default/canonical/try/run/1"


@pytest.fixture(scope="module")
def sites(engine: Engine) -> Iterator[Project]:
    """As the page says: first the secrets, then Compose."""
    was_there = SECRETS.exists()
    try:
        engine.sh("deploy/compose/secured/make")
        with running(Project(engine, PROFILE, config=SECRETS / "host.toml", is_patient=False)) as project:
            yield project
    finally:
        if not was_there:
            shutil.rmtree(SECRETS, ignore_errors=True)


def test_a_job_gets_its_outcome_at_both_sites(sites: Project, tmp_path: Path) -> None:
    events = tmp_path / "first.ndjson"
    events.write_text(json.dumps({"job": JOB, "phase": "SUCCEEDED"}) + "\n")
    sites.do("replay", "--source", "canonical", events)
    sites.await_outcomes({JOB: ("SUCCEEDED", "SATISFIED")})


def test_cli_credentials_suffice_for_a_switchover_dry_run(sites: Project) -> None:
    sites.do("site", "switchover", "--to", "dr", "--dry-run")


def test_logs_and_container_metadata_contain_no_secret(sites: Project) -> None:
    users = [line.split() for path in SECRETS.glob("*.users") for line in path.read_text().splitlines()]
    keys = [path.read_text().splitlines()[1] for path in SECRETS.glob("*.key")]
    hidden = {*keys, *(password for _, password in users)}
    assert len(hidden) == len(users) + 7
    logs = sites.compose("logs")
    containers = sites.engine.sh("docker inspect $(docker ps -aq)")
    assert all(name in logs for name in SERVICES)
    assert "/run/secrets/finality.toml" in containers
    assert [secret for secret in hidden if secret in logs or secret in containers] == []


def test_a_secret_is_in_one_container_only(sites: Project) -> None:
    rows = json.loads(sites.engine.sh("docker inspect $(docker ps -aq)"))
    seen = Counter(mount["Source"] for row in rows for mount in row["Mounts"] if str(SECRETS) in mount["Source"])
    assert seen.pop(str(SECRETS / "authority.pem")) == len(rows)
    for name in ("postgres-authority.pem", "postgres.conf"):  # The users of the job index share one login.
        assert seen.pop(str(SECRETS / name)) == len(["validator", "validator-dr"])
    assert len(seen) > len(SERVICES)
    assert set(seen.values()) == {1}


def test_no_user_has_the_permissions_of_another(sites: Project, tmp_path: Path) -> None:
    for site in ("primary", "dr"):
        (tmp_path / f"{site}.acl").write_text(sites.compose(f"exec -T valkey-{site} cat /users/users.acl"))
    program = ROOT / "tests" / "support" / "engine" / "try_rights.py"
    done = subprocess.run(
        [*sites.engine.inside, sys.executable, program, SECRETS, tmp_path],
        env={**os.environ, "PYTHONPATH": str(ROOT / "tests")},
        check=False,
        capture_output=True,
        text=True,
        timeout=1500,
    )
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert found["tried"] > 1_000
    assert found["granted"] == []


def test_every_runbook_works_with_the_permissions_of_each_service(sites: Project, tmp_path: Path) -> None:
    """This comes last, because it replaces the topics of the first site."""
    (block,) = [block for block in blocks("operate/DEPLOYMENT.md") if "failback --prepare" in block.text]
    export, create, *grant = block.lines

    def grant_permissions() -> None:
        assert sites.engine.run(f"{export}; {create}").returncode == 3
        for line in grant:
            sites.engine.sh(f"{export}; {line}")

    with inside_network(sites.engine.network), operating(ComposeSites(sites), tmp_path) as operator:
        operator.switch_over_and_back()
        operator.fail_over_and_back(grant_permissions)
        operator.verify("outcomes.g2")
