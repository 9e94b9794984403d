"""An engine with the image as deploy/image/build makes it, including its stage that compiles the accelerator."""

from __future__ import annotations

import pytest

from support.engine.engine import running_engine


@pytest.fixture(scope="module")
def engine():
    with running_engine() as started:
        started.sh("deploy/local-images/build")
        started.sh("deploy/image/build")
        with started.reporting_crashes():
            yield started


@pytest.fixture
def workloads_have_run(request, project):
    """The check behind `shows_working`."""
    yield
    well = {row["Service"] for row in project.states() if row["Health"] == "healthy" or "Exited (0)" in row["Status"]}
    assert request.function.workloads - well == set()
