"""`compose.yaml` as a person runs it: both sites healthy, recorded jobs end as is known, and nothing is left."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from finality.lab.demo import packaged
from support.cases.workload import borg_rows
from support.engine.engine import Engine
from support.engine.image_size import assert_small
from support.engine.project import SERVICES, Project, known_outcomes, running
from support.waiting import until


@pytest.fixture(scope="module")
def sites(engine: Engine) -> Iterator[Project]:
    """Both sites; the fixture's end checks that nothing stays."""
    with running(Project(engine)) as project:
        yield project


def test_both_sites_give_the_known_outcomes(sites: Project, tmp_path: Path) -> None:
    """The demo and the tests of `serve` run the whole Borg sample. A part of it shows that the containers work."""
    rows = borg_rows(6_000)
    (tmp_path / "borg.csv").write_bytes(b"\n".join(rows) + b"\n")
    for name in ("models", "borg"):
        sites.do("contracts", "apply", packaged(f"contracts/{name}.yaml"), "--wait", "150")
    sites.do("replay", "--source", "canonical", packaged("models.ndjson"))
    sites.do("replay", "--source", "google-borg", tmp_path / "borg.csv")
    known = known_outcomes(rows)
    assert len(known) > 5_000
    sites.await_published()
    sites.await_outcomes(known)
    assert {row["Service"] for row in sites.states() if row["State"] == "running"} >= set(SERVICES)


def test_dashboard_and_alerts_start_once_there_is_a_token(sites: Project) -> None:
    made = sites.finality("api", "token", "add", "--name", "test", "--role", "reader", "--tenant", "acme", "--json")
    assert made.code == 0, made
    sites.compose("--profile api up --detach --wait")
    curl = ["curl", "--silent", "--header", f"Authorization: Bearer {made.document['token']}"]

    def jobs() -> list[str]:
        asked = [*sites.engine.inside, *curl, "http://127.0.0.1:8080/api/v1/jobs?outcome=VIOLATED"]
        answer = subprocess.run(asked, capture_output=True, check=True, timeout=60).stdout
        return [row["key"] for row in json.loads(answer).get("jobs", [])]

    until(lambda: "acme/canonical/nightly/training/ranking-0309" in jobs(), "the job", timeout_s=300)


def test_image_is_small_and_runs_as_non_root(engine: Engine) -> None:
    image = json.loads(engine.sh('docker image inspect "$FINALITY_IMAGE"'))[0]
    assert_small(engine)
    assert image["Config"]["User"] == "10001:10001"
    assert image["Config"]["Labels"]["org.opencontainers.image.revision"] == engine.sh("git rev-parse HEAD").strip()
