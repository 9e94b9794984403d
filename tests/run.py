"""Runs the tests in groups and prints the slowest tests, the retried tests and the time of each group.

`fast` is `make test`, `ci` is everything else that CI runs, and `chaos` is `make chaos`. `suites` runs the heavy
suites and records those that pass. `release` is `make release-check`, whose groups are called parts. A failed group
does not stop the others. docs/internals/TESTING.md has the groups.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import sys
import tempfile
from collections import Counter
from pathlib import Path

from support.runner.chaos_slices import VARIABLE, chosen_slice
from support.runner.groups import NEVER_RETRIED, Group, GroupRunner, pytest
from support.runner.ordering import DURATIONS, file_of
from support.runner.release_check import ReleaseCheck
from support.runner.release_parts import release_parts
from support.runner.suites import (
    SERVERLESS_SUITES,
    SUITES,
    UNITS,
    WITHOUT_ACCELERATOR,
    chosen_suites,
    digest_of,
    record_failure,
    record_pass,
    suite_groups,
)

BIN = Path(sys.executable).parent
ROOT = Path(__file__).resolve().parent.parent
CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
SERVER_WORKERS = 3  # With four, each test lasts longer, and its idle services use more CPU time than is gained.
YIELDING = 8  # This nice value gives a sixth of the usual share of the CPU.

ONE_JOB = "tests/stack/test_testing_module.py::test_testing_module_works_with_its_own_stack"
DEMO = "tests/stack/test_demo.py"
COMPOSE = "tests/containers/compose"
APART = (  # These tests use none of the shared servers, so they need not wait for a worker of the group `servers`.
    "tests/stack/test_stored.py",
    "tests/stack/redis/test_ledger_model.py",
    "tests/manual/test_client_install.py",
    "tests/manual/test_recipes.py",
    "tests/manual/test_website.py",
    "tests/containers/test_chart_cluster.py",
    "tests/containers/test_chart_placer.py",
    "tests/containers/test_image_packages.py",
    "tests/accelerator",
)
SUITES_AT_ONCE = 3
PARTS_AT_ONCE = 2  # A release tolerates no retry, so its tests get more of the CPU.


def fast() -> list[Group]:
    """Lint, the quick tests that need no server, and one real job. The tests wait for the accelerator."""
    workers = min(CORES + 1, 8)
    quick = pytest("not chaos and not slow", hung_s=300)  # A hung test must be named before the group's limit ends it.
    print("Running lint and the quick tests, which takes a few minutes. Each group prints when it ends.", flush=True)
    return [
        Group("setup", ["make", "--silent", "setup"], 15),
        Group("ruff", [str(BIN / "ruff"), "check", "services", "tests"], 3),
        Group("format", [str(BIN / "ruff"), "format", "--check", "services", "tests"], 3),
        Group("imports", [str(BIN / "lint-imports")], 5),
        Group("mypy", [str(BIN / "mypy")], 10),
        Group("units", quick, 25, after=("setup",), tests=UNITS, workers=workers),
        Group("one-job", pytest("not chaos"), 15, after=("setup", "mypy"), tests=[ONE_JOB]),
    ]


def ci() -> list[Group]:
    """All other tests, with the due suites. A new test folder joins the group `servers`."""
    name = chosen_slice()
    print(f"Chaos slice: {name} (set {VARIABLE} to choose another)", flush=True)
    usual = pytest("not chaos or in_slice", f"--chaos-slice={name}")
    due = chosen_suites(ROOT)
    print(f"Heavy suites: {', '.join(f'{name} ({why})' for name, why in due.items()) or 'none'}", flush=True)
    resting = [f"--ignore={path}" for name, suite in SUITES.items() if name not in due for path in suite.tests]
    ignored = [f"--ignore={path}" for path in (*NEVER_RETRIED, DEMO, COMPOSE, *APART)]
    servers = ["tests", *ignored, *resting, f"--deselect={ONE_JOB}"]
    seeds = [*WITHOUT_ACCELERATOR, str(BIN / "finality"), "simulate", "--seeds", "20"]
    serverless = [group for group in suite_groups() if group.name in due and group.name in SERVERLESS_SUITES]
    return [
        Group("demo", usual, 15, tests=[DEMO]),
        Group("install", [sys.executable, str(ROOT / "tests" / "support" / "runner" / "install.py")], 25),
        Group("containers", usual, 45, after=("install",), tests=[COMPOSE]),
        # The demo and the image build take both cores. After that, the container tests often wait.
        Group("apart", usual, 45, after=("install", "demo"), tests=APART),
        Group("python-seeds", seeds, 60, after=("demo",), nice=YIELDING),
        Group("servers", usual, 75, after=("demo", "containers"), tests=servers, workers=SERVER_WORKERS),
        *(group._replace(minutes=80, after=("demo",), nice=YIELDING) for group in serverless),
    ]


def chaos() -> list[Group]:
    """All chaos tests, then 20,000 simulation seeds, which take many hours of CPU time."""
    seeds = [str(BIN / "finality"), "simulate", "--first", "1000", "--seeds", "20000"]
    return [
        Group("chaos", [sys.executable, "-m", "pytest", "-m", "chaos", "--ignore=tests/release", "tests"], 300),
        Group("seeds", seeds, 300, after=("chaos",)),
    ]


PLANS = {"fast": fast, "ci": ci, "suites": suite_groups, "chaos": chaos}


def record_durations(run: GroupRunner) -> None:
    """Update the expected seconds of the files that ran, and drop the files that no longer exist."""
    measured: Counter[str] = Counter()
    for row in run.times():
        measured[file_of(row["test"])] += row["wall"]
    known = json.loads(DURATIONS.read_text("utf-8")) | {file: round(seconds) for file, seconds in measured.items()}
    kept = {file: known[file] for file in sorted(known) if (ROOT / file).exists()}
    DURATIONS.write_text(json.dumps(kept, indent=0) + "\n", "utf-8")


def record_suites(run: GroupRunner, digests: dict[str, str]) -> None:
    """Record the suites that ran. One that needed a retry has not passed."""
    for name, suite in SUITES.items():
        if (verdict := run.verdict_of(suite.tests, name if suite.markers else "")) is True:
            record_pass(name, digests[name])
            print(f"The suite {name} is recorded as passed.")
        elif verdict is False:
            record_failure(name)
            print(f"The suite {name} stays due, because it did not pass at the first attempt.")


def parse_arguments() -> tuple[argparse.ArgumentParser, argparse.Namespace]:
    """The parser, for further errors, and the arguments."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("plan", nargs="?", choices=[*PLANS, "release"], default="fast")
    parser.add_argument("groups", nargs="*", help="Run only these groups of the plan. `suites due` runs the due ones.")
    parser.add_argument("--record", action="store_true", help="Record the tests' durations and the suites that pass.")
    parser.add_argument("--at-once", type=int, choices=(1, 2, 3), help="Suites or parts of `release` to run at once.")
    parser.add_argument("--table", action="store_true", help="With `release`: print the results, and run nothing.")
    chosen = parser.parse_intermixed_args()
    if chosen.table and chosen.plan != "release":
        parser.error("--table belongs to the plan release")
    return parser, chosen


def prepare() -> None:
    """Set up this process, from which the groups inherit."""
    if not os.environ.get("FINALITY_DATA"):
        print("FINALITY_DATA is not set, so tests that read data outside the repository are left out.", flush=True)
    if sys.platform == "linux":  # A thread that wakes up then lets the running one finish its time slice.
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # The run then kills its groups.


def release(names: list[str], at_once: int, only_table: bool) -> bool:
    """Run the named parts, or else those that have not passed. Return whether all of these have now passed."""
    check = ReleaseCheck(ROOT, ROOT / "build" / "release-check", release_parts())
    chosen = check.choose(names)
    try:
        if chosen and not only_table:
            prepare()
            check.run(chosen, at_once)
    finally:
        print(check.table(), flush=True)
    return all(check.has_passed(part.name) for part in chosen)


def main() -> int:
    """Run a plan, or some of its groups. Return 0 if every test passed."""
    parser, chosen = parse_arguments()
    if chosen.plan == "release":
        return 0 if release(chosen.groups, chosen.at_once or PARTS_AT_ONCE, chosen.table) else 1
    is_suites = chosen.plan == "suites"
    if is_suites and chosen.groups == ["due"]:
        chosen.groups = list(chosen_suites(ROOT)) or parser.error("no suite is due")
    groups = {group.name: group for group in PLANS[chosen.plan]()}
    if unknown := set(chosen.groups) - set(groups):
        parser.error(f"{chosen.plan} has no group {min(unknown)!r}: choose from {', '.join(groups)}")
    prepare()
    with tempfile.TemporaryDirectory(prefix="finality-tests-") as folder:
        run = GroupRunner(ROOT, Path(folder), (chosen.at_once or SUITES_AT_ONCE) if is_suites else len(groups))
        is_recording = is_suites or chosen.record
        digests = {name: digest_of(ROOT, name) for name in SUITES if is_recording}  # This takes some seconds.
        passed = run.all([groups[name] for name in dict.fromkeys(chosen.groups or groups)])
        if is_recording:
            record_suites(run, digests)
        if chosen.record:
            record_durations(run)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
