"""The builds that benchmarks compare. Each runs today's benchmark code and dependencies on its own source."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from finality.accelerator import ACCELERATOR
from support.cases.running import Running
from support.released_source import LAST_RELEASE, unpack_source
from support.tree import ROOT

RELEASE = LAST_RELEASE
PYTHON = "Python alone"
FAST = "this build"
_CALL = "import json, sys; from {} import {} as work; print(json.dumps(work(*json.loads(sys.argv[1]))))"


class Build(NamedTuple):
    """variables: the environment that selects the build."""

    name: str
    variables: dict[str, str]

    def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function in a new process. Its arguments and its result are JSON."""
        command = [sys.executable, "-c", _CALL.format(function.__module__, function.__name__), json.dumps(arguments)]
        done = subprocess.run(command, stdout=subprocess.PIPE, env=self.variables, timeout=3_600, check=True)
        return json.loads(done.stdout.splitlines()[-1])

    def service(self, config: Path, *words: str) -> Running:
        """Start `finality run`."""
        command = [sys.executable, "-m", "finality", "--config", str(config), "run", *words]
        return Running(self.name, command, config.with_suffix(".log"), variables=self.variables, fresh=True)


def builds_in(folder: Path, needs_accelerator: bool = True) -> list[Build]:
    """The release, which is unpacked into the folder, and this checkout without and with the accelerator.

    The release refuses this checkout's accelerator, so its own is compiled, once, if this one exists. A benchmark of
    code that the release does not accelerate can save that minute with `needs_accelerator`.
    """
    return [earlier_build(RELEASE, folder, needs_accelerator), python_build(PYTHON, ROOT), this_build()]


def earlier_build(commit: str, folder: Path, needs_accelerator: bool = True) -> Build:
    """The source of a commit, which is unpacked into the folder, with its own accelerator."""
    source = unpack_source(commit, folder)
    compiled = ROOT / "build" / f"accelerator-{commit}"
    if needs_accelerator and ACCELERATOR.module is not None:
        if not (compiled / "finality_fast").exists():
            install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", compiled]
            subprocess.run([*install, source / "services/finality-fast"], timeout=1_200, check=True)
        shutil.copytree(compiled, source / "services", dirs_exist_ok=True)
    return _build(commit, source)


def this_build() -> Build:
    """This checkout, with the accelerator if it is installed."""
    return _build(FAST, ROOT)


def python_build(name: str, source: Path) -> Build:
    """The source in a folder, without the accelerator."""
    return _build(name, source, FINALITY_FAST="off")


def _build(name: str, source: Path, **more: str) -> Build:
    path = os.pathsep.join([str(source / "services"), str(ROOT / "tests")])
    return Build(name, {**os.environ, "PYTHONPATH": path, **more})
