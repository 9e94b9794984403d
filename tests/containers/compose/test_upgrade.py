"""Services of an older release are replaced by today's while events flow, and these by the old ones again: nothing is
lost, nothing is told twice."""

from __future__ import annotations

import io
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from support.engine.engine import Engine
from support.engine.load import Load
from support.engine.project import SERVICES, Project, running
from support.tree import ROOT

pytestmark = pytest.mark.chaos
RELEASES = ("2a43e19", "5c6b0b2b")  # the first release, which CI covers, and the latest one before this version
OLD_IMAGE = "finality:old"
OLD_CONFIG = "tests/support/engine/released.yaml"
WITHOUT_PAGE = "tests/support/engine/without_page.yaml"
WITH_OLD_CODE = """
ARG TODAY
FROM ${TODAY}
USER 0
RUN rm -r /opt/finality/finality
COPY finality /opt/finality/finality
RUN python3 -m compileall -q /opt/finality/finality
USER 10001:10001
"""


@pytest.fixture(params=RELEASES)
def old_image(request: pytest.FixtureRequest, engine: Engine, tmp_path: Path) -> None:
    """The code of that commit with today's packages."""
    packed = subprocess.run(["git", "archive", request.param], cwd=ROOT, check=True, capture_output=True).stdout
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        archive.extractall(tmp_path / "old", filter="data")
    context = tmp_path / "context"
    shutil.copytree(tmp_path / "old" / "services" / "finality", context / "finality")  # This resolves symbolic links.
    (context / "Dockerfile").write_text(WITH_OLD_CODE)
    engine.sh(f'docker build --quiet --build-arg TODAY="$FINALITY_IMAGE" --tag {OLD_IMAGE} "$OLD"', OLD=str(context))
    assert engine.sh(f"docker run --rm {OLD_IMAGE} --version").split()[:2] == ["finality", "0.1.0.dev0"]


@pytest.mark.provokes_crash(f"container {OLD_IMAGE} crashed")  # Those releases have the crash of ADR 37.
@pytest.mark.usefixtures("old_image")
def test_an_upgrade_one_service_after_the_other_and_back(engine: Engine, tmp_path: Path) -> None:
    """The first release has no health endpoint, so the old services run without a health check."""
    old, new = Project(engine, OLD_CONFIG, WITHOUT_PAGE, image=OLD_IMAGE), Project(engine, OLD_CONFIG)
    with running(old):
        load = Load(new, tmp_path, 2 * len(SERVICES))
        for release in (new, old):
            for service in SERVICES:
                with load.flowing():
                    release.start(service)
        load.judge()
