"""One engine with all images for a test run."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from support.engine.engine import Engine, running_engine


@pytest.fixture(scope="session")
def engine() -> Iterator[Engine]:
    """The images are the stand-ins that are made here, since a test may not depend on a registry.

    Compiling the accelerator again would take two minutes, so only the suite `profiles` runs that stage of the build.
    """
    with running_engine() as started:
        started.sh("deploy/local-images/build base kafka valkey")
        started.sh('deploy/local-images/native "$NATIVE" && deploy/image/build', NATIVE=str(started.folder / "native"))
        with started.reporting_crashes():
            yield started
