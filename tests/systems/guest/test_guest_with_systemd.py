"""`finality exec` and the agent's shipped unit under real systemd on cgroup v2. The checks are in `inside`."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from support.guest.machine import run_checks

INSIDE = Path(__file__).with_name("inside")


def checks_in(module: str, mode: str) -> list[str]:
    names = re.findall(r"^def check_(\w+)\(", (INSIDE / f"{module}.py").read_text(), re.MULTILINE)
    assert names, f"{module} has no checks"
    return [f"{mode}-{module}-{name}" for name in names]


CHECKS = [
    *checks_in("unit_settings", "without_agent"),
    *checks_in("unit_settings", "with_agent"),
    *checks_in("watching", "with_agent"),
    *checks_in("measuring", "with_agent"),
]


@pytest.fixture(scope="module")
def failures(request, tmp_path_factory):
    """One boot runs all selected checks."""
    chosen = [item.callspec.params["check"] for item in request.session.items if item.path == request.path]
    return run_checks(tmp_path_factory.mktemp("guest"), INSIDE, chosen)


@pytest.mark.parametrize("check", CHECKS)
def test_each_check_passes_in_the_systemd_guest(failures, check):
    if failures[check]:
        pytest.fail(failures[check], pytrace=False)
