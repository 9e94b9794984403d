"""A rolling upgrade, its rollback and the switch to the newest fold version lose and repeat nothing under load."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import NamedTuple

import pytest

from finality.core.log.genesis import FOLD_VERSION
from support.engine.engine import Engine
from support.engine.load import Load
from support.engine.project import SERVICES, Project, running
from support.released_source import LAST_RELEASE, unpack_source

pytestmark = pytest.mark.release
RELEASES = ("2a43e19", LAST_RELEASE)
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


class Release(NamedTuple):
    """What the test must know about an earlier release."""

    version: str
    has_health_endpoint: bool
    has_known_crash: bool  # the crash of ADR 37


TRAITS = {
    "2a43e19": Release("0.1.0.dev0", has_health_endpoint=False, has_known_crash=True),
    "17e79ca2": Release("1.2.0", has_health_endpoint=True, has_known_crash=False),
}


@pytest.fixture(params=RELEASES)
def old(request: pytest.FixtureRequest, engine: Engine, tmp_path: Path) -> Project:
    """The sites with the code of that commit and today's packages. That code does not use today's accelerator."""
    release = TRAITS[request.param]
    if release.has_known_crash:
        request.applymarker(pytest.mark.provokes_crash(f"container {OLD_IMAGE} crashed"))
    source = unpack_source(request.param, tmp_path)
    context = tmp_path / "context"
    shutil.copytree(source / "services" / "finality", context / "finality")  # This resolves symbolic links.
    (context / "Dockerfile").write_text(WITH_OLD_CODE)
    engine.sh(f'docker build --quiet --build-arg TODAY="$FINALITY_IMAGE" --tag {OLD_IMAGE} "$OLD"', OLD=str(context))
    assert engine.sh(f"docker run --rm {OLD_IMAGE} --version").split()[:2] == ["finality", release.version]
    overrides = () if release.has_health_endpoint else (WITHOUT_PAGE,)
    return Project(engine, OLD_CONFIG, *overrides, image=OLD_IMAGE)


def fold_version(project: Project, site: str) -> int:
    (status,) = project.finality("site", "status", "--site", site, "--json").document["sites"]
    return status["fold"]


def test_an_upgrade_one_service_after_the_other_and_back(old: Project, engine: Engine, tmp_path: Path) -> None:
    """These services keep no job index and no notes. `tests/serve/test_rollback.py` covers those."""
    new = Project(engine, OLD_CONFIG)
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
            if installed < FOLD_VERSION:  # The last release may already have the newest version.
                new.do("site", "fold", FOLD_VERSION, "--wait", "150")
        with load.replaying_next_batch():
            new.compose("restart r1")  # This voter must restore its state across the switch.
        load.judge()
        assert fold_version(new, "primary") == FOLD_VERSION
        assert fold_version(new, "dr") == FOLD_VERSION
