"""Which tests exercise each source package.

A package counts as exercised if a suite lists it, if a test file that always runs imports it, or if `INDIRECT` names an
always-run test that reaches it through other code.
"""

from __future__ import annotations

import re
from pathlib import Path

from support.runner.suites import SUITES

NOT_COUNTED = ("tests/bench/", "tests/unit/tidy/")  # Benchmarks do not run in CI, and tidy tests only read code.
INDIRECT = {
    "core/jobs/across_runs": "tests/unit/features/across_runs/test_across_runs.py",
    "core/jobs/families": "tests/unit/core/jobs/test_life.py",
    "core/jobs/reruns": "tests/unit/core/jobs/test_rerun_chains.py",
    "core/jobs/rollouts": "tests/unit/features/rollouts/test_canaries_in_fold.py",
    "core/jobs/fast_path": "tests/property/test_usual_borders.py",
    "old_names": "tests/unit/released/test_released.py",
    "verify/refold/attempts": "tests/property/test_fold_version_5_two_ways.py",
    "workers/copier": "tests/sites/test_copier_resumes.py",
}


def always_run(root: Path) -> dict[str, str]:
    """The path and text of each test file that every CI run includes."""
    left_out = (*NOT_COUNTED, *(path for suite in SUITES.values() if not suite.markers for path in suite.tests))
    files = {str(path.relative_to(root)): path.read_text("utf-8") for path in (root / "tests").rglob("test_*.py")}
    is_optional = re.compile(r"^pytestmark = .*\b(chaos|outside_data)\b", re.M).search
    return {name: text for name, text in files.items() if not name.startswith(left_out) and not is_optional(text)}


def unexercised(root: Path) -> list[str]:
    """The packages that no suite lists and no always-run test imports. A package does not cover its subpackages."""
    source = root / "services" / "finality"
    packages = {path.parent for path in source.rglob("*.py") if path.name != "__init__.py"}
    for text in always_run(root).values():
        for module in re.findall(r"^\s*(?:from|import) finality\.([\w.]+)", text, re.M):
            path = source.joinpath(*module.split("."))
            packages.discard(path if path.is_dir() else path.parent)
    packages -= {source / path for suite in SUITES.values() for path in suite.code}
    return sorted(str(path.relative_to(source)) for path in packages)
