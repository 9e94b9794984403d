"""The small Compose setup, run with the commands that docs/operate/DEPLOYMENT.md gives."""

from __future__ import annotations

import json
import re

from support.tree import ROOT
from support.waiting import until

COMPOSE = "docker compose -f deploy/compose/small.yaml"
JOB = "acme/canonical/prod/nightly/7"


def test_one_container_serves_a_site_and_keeps_its_index(engine):
    page = (ROOT / "docs/operate/DEPLOYMENT.md").read_text("utf-8")
    up, token_add, down = re.findall(rf"^ *({COMPOSE} .+)$", page, re.M)[:3]
    try:
        engine.sh(f"PARTITIONS=2 {up}")
        until(lambda: "token add" in engine.sh(f"{COMPOSE} logs finality"), "the hint to add a token", timeout_s=300)
        token = re.search(r"finality_\w+", engine.sh(f"{token_add} </dev/null"))[0]
        inside = " ".join(engine.inside)  # The published port is in the network namespace of the engine.
        curl = f"{inside} curl -fsS -H 'Authorization: Bearer {token}' -H 'Content-Type: application/json'"
        event = json.dumps({"job": JOB, "phase": "FAILED"})
        api = "http://127.0.0.1:8080/api/v1"
        until(lambda: not engine.run(f"{curl} -d '{event}' {api}/events/canonical").returncode, "the API")
        until(lambda: JOB in engine.run(f"{curl} '{api}/jobs?outcome=VIOLATED'").stdout, "the outcome")

        engine.sh(f"PARTITIONS=2 {COMPOSE} up --wait --no-deps --force-recreate finality")
        assert JOB in engine.sh(f"{curl} '{api}/jobs?outcome=VIOLATED'")
        read = "import urllib.request as u; print(u.urlopen('http://127.0.0.1:9464/metrics').read().decode())"
        metrics = engine.sh(f'{COMPOSE} exec -T finality python3 -c "{read}"')
        assert set(re.findall(r"^finality_index_rows_total\S* (\S+)", metrics, re.M)) == {"0.0"}
    finally:
        engine.sh(down)
    assert engine.sh("docker volume ls -q --filter name=finality-small") == ""
