"""The parts of `make release-check`. Each is a group that ends within an hour on a slow machine with two cores."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from finality import __version__
from simulation.mutants import MUTANTS
from support.released_source import LAST_RELEASE
from support.runner.chaos_slices import UPGRADE
from support.runner.groups import Group, pytest
from support.runner.suites import suite_groups

__all__ = ["LAST_RELEASE", "first_seed", "release_parts"]

MINUTES = 58
# the number of parts, and the seeds in each
SIMULATOR_SEEDS = (5, 1_000)
PROMISE_SEEDS = (2, 30)
PLANTED_PARTS = 4
_SIMULATOR_BUG = "tests/simulation/test_simulation.py::test_every_mutant_is_detected"
_OTHER_BUGS = (
    "tests/promises/test_judge.py::test_judge_detects_planted_bug",
    "tests/stack/redis/test_ledger_model.py::test_mutated_script_is_detected",
)
_NEMESIS = "tests/systems/nemesis/test_nemesis.py"
_NEMESIS_LAYOUTS = ("one_serve", "quorum", "two_sites", "compose")
_COMPOSE = tuple(f"tests/containers/compose/test_{name}.py" for name in ("restarts", "secured"))


def first_seed(version: str) -> int:
    """Each version has 10,000 seeds of its own. They are new for a release, but the same when a part is repeated."""
    major, minor, patch = map(int, version.split(".")[:3])
    return ((major * 100 + minor) * 100 + patch) * 10_000


def release_parts() -> list[Group]:
    """All parts. Those that use every core, or that measure time or memory, run alone."""
    shared = [*suite_groups(), *_chaos_with_servers()]
    soak = _chaos("soak", "tests/release/test_soak.py", options=("--capture=no",))
    alone = [
        _chaos("install", "tests/release/test_installation.py"),
        _chaos("upgrade", f"{UPGRADE}[{LAST_RELEASE}]"),
        soak._replace(command=["env", "-u", "FINALITY_SOAK_MINUTES", *soak.command]),  # A short soak is not a pass.
        Group("speed", ["env", "PYTHONPATH=tests", sys.executable, "-m", "bench.keep_speed"], MINUTES),
        _chaos("chaos-voters", "tests/agreement"),
        _chaos("chaos-demo", "tests/stack/test_demo_hard.py"),
        _chaos("chaos-takeovers", "tests/sites/test_takeover_often.py"),
        *(
            _chaos(f"nemesis-{name.replace('_', '-')}", f"{_NEMESIS}::test_{name}_layout_keeps_the_promises")
            for name in _NEMESIS_LAYOUTS
        ),
        *_seeds(),
        *_planted_bugs(),
    ]
    everything = tuple(part.name for part in (*shared, *alone))
    return [
        *(part._replace(holds=everything if part.name == "agent" else (part.name, *part.holds)) for part in shared),
        *(part._replace(holds=everything) for part in alone),
    ]


def _chaos(name: str, *tests: str, holds: tuple[str, ...] = (), options: Sequence[str] = ()) -> Group:
    return Group(name, pytest("chaos", *options, hung_s=(MINUTES - 1) * 60), MINUTES, tests=tests, holds=holds)


def _chaos_with_servers() -> list[Group]:
    """A part holds the name of a suite that installs or changes the same things."""
    copier = ("copier_killed", "copier_network", "mirror_maker", "site_seeded", "executor_steps")
    services = ("tests/clusters", "tests/dashboard", "tests/stack/features", "tests/containers/test_keda_client.py")
    models = (f"tests/simulation/test_{name}.py" for name in ("exhaustive", "scaled_day"))
    return [
        _chaos("lowest-dependencies", "tests/release/test_lowest_dependencies.py"),
        _chaos("chaos-drills", "tests/drills"),
        _chaos("chaos-compose", *_COMPOSE, f"{UPGRADE}[2a43e19]", holds=("profiles",)),
        _chaos("chaos-faults", "tests/faults"),
        _chaos("chaos-sites", *(f"tests/sites/test_{name}.py" for name in copier)),
        _chaos("chaos-services", *services, holds=("browser",)),
        _chaos("chaos-airflow", "tests/producers", holds=("airflow",)),
        _chaos("chaos-alertmanager", "tests/systems/alertmanager", holds=("alertmanager",)),
        _chaos("chaos-kubelet", "tests/systems/kubelet", holds=("kubelet", "cgroups")),
        _chaos("chaos-models", *models, "tests/unit/features/alerts/test_any_order.py"),
    ]


def _seeds() -> list[Group]:
    simulate = [sys.executable, "-m", "finality", "simulate", "--first"]
    promises = ["env", "PYTHONPATH=tests", sys.executable, "-m", "promises.run", "--seed"]
    first = first_seed(__version__)
    kinds = (("simulator", simulate, SIMULATOR_SEEDS), ("promises", promises, PROMISE_SEEDS))
    return [
        Group(f"{name}-{number + 1}", [*command, str(first + number * size), "--seeds", str(size)], MINUTES)
        for name, command, (parts, size) in kinds
        for number in range(parts)
    ]


def _planted_bugs() -> list[Group]:
    bugs = [f"{_SIMULATOR_BUG}[{mutant.name}]" for mutant in MUTANTS]
    return [
        *(_chaos(f"planted-{number + 1}", *bugs[number::PLANTED_PARTS]) for number in range(PLANTED_PARTS)),
        Group(f"planted-{PLANTED_PARTS + 1}", pytest("not chaos"), MINUTES, tests=_OTHER_BUGS),
    ]
