"""The parts of `make release-check`. Each is a list of commands, which run one after the other."""

from __future__ import annotations

import sys

from finality import __version__
from support.tree import ROOT

# A test that runs for an hour fails with the stack traces of its threads.
_HUNG = ("-o", "faulthandler_timeout=3600", "-o", "faulthandler_exit_on_timeout=true")
PYTEST = (sys.executable, "-m", "pytest", "-p", "support.runner.resuming", "-rfEs", *_HUNG)
_SIMULATOR_SEEDS = 1_000
_JUDGE_SEEDS = 60
# This test takes all cores for half an hour, so any test that ran beside it would time out.
_OVERLOAD = "tests/serve/test_automatic_failover.py::test_half_an_hour_of_overload_on_every_core_causes_no_failover"


def first_seed(version: str) -> int:
    """Each version has 10,000 seeds of its own. They are new for a release, but the same when a part is repeated."""
    major, minor, patch = map(int, version.split(".")[:3])
    return ((major * 100 + minor) * 100 + patch) * 10_000


def release_parts() -> dict[str, list[list[str]]]:
    """All parts by name. `servers` takes every test that needs servers and is in none of the other parts' folders."""
    first = str(first_seed(__version__))
    simulate = [sys.executable, "-m", "finality", "simulate"]
    without_accelerator = ["env", "FINALITY_FAST=off"]
    fold_tests = ["tests/property", "tests/unit/core/quorum", "tests/unit/core/log"]
    judge = [sys.executable, "-m", "promises.run", "--replay", "schedules"]
    own_parts = [f"--ignore=tests/{folder}" for folder in ("containers", "release", "systems")]
    systems = sorted({path.parent.name for path in ROOT.glob("tests/systems/*/test_*.py")})
    return {
        "offline": [[*PYTEST, "-n2", "-m", "release and not servers"]],
        "python-alone": [
            [*without_accelerator, *PYTEST, "-n2", "-m", "not slow or slow(also_in_python=True)", *fold_tests],
            [*without_accelerator, *simulate, "--seeds", "20"],
        ],
        "servers": [
            [*PYTEST, "-n2", "-m", "release and servers", f"--deselect={_OVERLOAD}", *own_parts],
            [*PYTEST, "-m", "release", _OVERLOAD],
        ],
        "containers": [[*PYTEST, "-m", "release", "tests/containers"]],
        # Each outside system gets a process of its own, which ends that system's session fixtures.
        "systems": [[*PYTEST, "-m", "release", f"tests/systems/{name}"] for name in systems],
        "candidate": [["env", "-u", "FINALITY_SOAK_MINUTES", *PYTEST, "-m", "release", "tests/release"]],
        "simulator": [[*simulate, "--first", first, "--seeds", str(_SIMULATOR_SEEDS)]],
        "promises": [[*judge, "--seed", first, "--seeds", str(_JUDGE_SEEDS)]],
        "speed": [[sys.executable, "-m", "bench.keep_speed"]],
    }
