"""`finality setup plan` says without any server what must be created."""

from __future__ import annotations

import json
import re
from pathlib import Path

from finality.kafka.setup.permissions import services
from support.command import faults_of, finality
from support.tree import ROOT

AGAIN = "finality --config deploy/compose/host.toml setup plan --json > deploy/helm/files/plan.json"


def test_plan_lists_topics_and_acls(tmp_path: Path) -> None:
    (tmp_path / "own.toml").write_text(
        'namespace = "own"\n[sites.primary.kafka]\n"bootstrap.servers" = "127.0.0.1:1"\n'
    )
    words = ("--config", "own.toml", "setup", "plan", "--principal", "ingest=User:CN=in,O=acme", "--json")
    done = finality(*words, folder=tmp_path)
    assert faults_of("setup-plan", done.document) == []
    assert "own.input" in [row["name"] for row in done.document["topics"]]
    rights = {(row["principal"], row["operation"], row["name"]) for row in done.document["rights"]}
    assert ("User:CN=in,O=acme", "WRITE", "own.input") in rights
    assert ("User:own-reconciler", "WRITE", "own.log") in rights
    later = finality(*words, "--generation", "2", folder=tmp_path).document
    assert {"own.control", "own.input.g2"} < {row["name"] for row in later["topics"]}
    assert ("User:own-reconciler", "WRITE", "own.log.g2") in {
        (row["principal"], row["operation"], row["name"]) for row in later["rights"]
    }


def test_the_plan_in_the_chart_is_that_of_set_up(tmp_path: Path) -> None:
    done = finality("--config", str(ROOT / "deploy/compose/host.toml"), "setup", "plan", "--json", folder=tmp_path)
    same = json.loads((ROOT / "deploy/helm/files/plan.json").read_text()) == done.document
    assert same, f"set-up plans otherwise now: {AGAIN}"


def test_the_secured_compose_setup_has_a_login_for_each_service() -> None:
    (listed,) = re.findall(r"^users finality-\{(.*)\}", (ROOT / "deploy/compose/secured/make").read_text(), re.M)
    assert sorted(listed.split(",")) == sorted(services())
