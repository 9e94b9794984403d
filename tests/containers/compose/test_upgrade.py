"""A rolling upgrade, its rollback and the switch to the newest fold version lose and repeat nothing under load."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from finality.core.log.genesis import FOLD_VERSION
from support.engine.engine import Engine
from support.engine.load import Load
from support.engine.project import SERVICES, Project, running
from support.released_source import LAST_RELEASE, unpack_source

pytestmark = pytest.mark.release
OLD_VERSION = "1.3.0"
OLD_IMAGE = "finality:old"
OLD_CONFIG = "tests/support/engine/released.yaml"
WITH_OLD_CODE = """
ARG TODAY
FROM ${TODAY}
USER 0
RUN rm -r /opt/finality/finality
COPY finality /opt/finality/finality
RUN python3 -m compileall -q /opt/finality/finality
USER 10001:10001
"""


@pytest.fixture
def old(engine: Engine, tmp_path: Path) -> Project:
    """The sites with the last release's code and today's packages."""
    source = unpack_source(LAST_RELEASE, tmp_path)
    context = tmp_path / "context"
    shutil.copytree(source / "services" / "finality", context / "finality")  # This resolves symbolic links.
    (context / "Dockerfile").write_text(WITH_OLD_CODE)
    engine.sh(f'docker build --quiet --build-arg TODAY="$FINALITY_IMAGE" --tag {OLD_IMAGE} "$OLD"', OLD=str(context))
    assert engine.sh(f"docker run --rm {OLD_IMAGE} --version").split()[:2] == ["finality", OLD_VERSION]
    return Project(engine, OLD_CONFIG, image=OLD_IMAGE)


def fold_version(project: Project, site: str) -> int:
    (status,) = project.finality("site", "status", "--site", site, "--json").document["sites"]
    return status["fold"]


def test_an_upgrade_one_service_after_the_other_and_back(old: Project, engine: Engine, tmp_path: Path) -> None:
    """These services keep no job index and no notes. `tests/serve` covers those, and the automatic switch."""
    new = Project(engine, OLD_CONFIG, FINALITY_POSTPONE_FOLD_SWITCH="true")
    with running(old):
        load = Load(new, tmp_path, 3 * len(SERVICES) + 2)
        installed = fold_version(new, "primary")
        for release in (new, old, new):
            for service in SERVICES:
                with load.replaying_next_batch():
                    release.start(service)
            if release is old:
                load.judge()  # The rollback must work by itself, before the next upgrade could repair anything.
        assert fold_version(new, "primary") == installed
        with load.replaying_next_batch():
            new.do("site", "fold", "--wait", "150")
        with load.replaying_next_batch():
            new.compose("restart r1")  # This voter must restore its state across the switch.
        load.judge()
        assert fold_version(new, "primary") == FOLD_VERSION
        assert fold_version(new, "dr") == FOLD_VERSION
