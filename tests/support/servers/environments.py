"""Virtual environments for third-party producers. Each is built from its own lock file, and isolated from the others.

They are stored in the prefix of the interpreter that runs the tests, and are rebuilt when their lock file changes.
A line "# Python VERSION" in the `.in` file selects an older Python from conda-forge.
Packages come from the indexes that this machine's installers are configured for. `uv` installs Airflow in seconds where
pip takes minutes, so it is installed first, from its own lock file. If it fails, pip is the fallback, because pip may
be configured differently.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from hashlib import sha256
from pathlib import Path

from support.machine_lock import machine_lock
from support.tree import ROOT

HOME = Path(sys.prefix) / "producers"
LOCKS = ROOT / "deploy" / "locks"
STRICT = ["--quiet", "--only-binary", ":all:"]
LOCKED = [*STRICT, "--no-deps", "--require-hashes", "-r"]
# These packages are published only as source archives.
WITHOUT_WHEELS = {"airflow-2.10": ["--no-binary", "python-nvd3"], "spark": ["--no-binary", "pyspark"]}
TIMEOUT_S = 240  # for one installation on a busy machine


def clean_variables() -> dict[str, str]:
    """This process's environment without the variables that configure a producer, pytest or Python."""
    steering = ("AIRFLOW", "DBT", "FINALITY", "OPENLINEAGE", "PYTEST", "PYTHON", "VIRTUAL_ENV")
    return {name: value for name, value in os.environ.items() if not name.startswith(steering)}


def programs_of(producer: str) -> Path:
    """The `bin` folder of a producer's environment, which is created if it is missing."""
    lock = LOCKS / f"{producer}.txt"
    home = HOME / producer
    ready = home / ".lock"
    wanted = sha256(lock.read_bytes()).hexdigest()
    with machine_lock(f"environment-{producer}"):
        if not ready.exists() or ready.read_text() != wanted:
            shutil.rmtree(home, ignore_errors=True)
            older = re.search(r"^# Python (\d+\.\d+)", lock.with_suffix(".in").read_text(), re.MULTILINE)
            python = conda_programs("python", older[1]) / "python" if older else sys.executable
            subprocess.run([python, "-m", "venv", "--without-pip", home], check=True)
            install(home / "bin" / "python", *LOCKED, str(lock), *WITHOUT_WHEELS.get(producer, ()))
            ready.write_text(wanted)
    return home / "bin"


def install(python: Path, *words: str) -> None:
    """Install into an interpreter's environment. words: arguments that both `pip install` and `uv` accept."""
    own = LOCKS / "uv.txt"
    tools = HOME / f"uv-{sha256(own.read_bytes()).hexdigest()[:12]}"
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check"]
    uv = [str(tools / "bin" / "uv"), "pip", "install", "--system-certs", "--python", str(python)]
    failure = ""
    with machine_lock("uv"):
        if not (tools / "bin" / "uv").exists():
            failure = _run([*pip, "install", "--target", str(tools), *LOCKED, str(own)])
    for command in (uv, uv, [*pip, "--python", str(python), "install"]):
        failure = _run([*command, *words])
        if not failure:
            return
    raise AssertionError(f"{words[-1]} could not be installed: {failure[-2000:]}")


def _run(command: list[str]) -> str:
    """Run a command. Return its error output if it fails, and "" otherwise."""
    try:
        done = subprocess.run(
            command, env=clean_variables(), capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        return repr(error)
    return "" if done.returncode == 0 else f"exit {done.returncode}: {done.stderr}"


def conda_programs(package: str, version: str) -> Path:
    """The folder of programs of one conda-forge package, which micromamba installs when it is not there."""
    home = HOME / f"{package}-{version}"
    ready = home / ".ready"
    with machine_lock(f"environment-{package}"):
        if not ready.exists():
            assert shutil.which("micromamba"), f"these tests install {package} from conda-forge: install micromamba"
            shutil.rmtree(home, ignore_errors=True)
            create = ["micromamba", "create", "-q", "-y", "-p", str(home), "-c", "conda-forge", f"{package}={version}"]
            failure = _run(create) and _run(create)
            assert not failure, f"{package} could not be installed: {failure[-2000:]}"
            ready.touch()
    return home / "bin"


def node_modules_of(project: Path) -> Path:
    """The `node_modules` folder with the locked packages of an npm project, which is installed if it is missing."""
    lock = (project / "package-lock.json").read_bytes()
    home = HOME / f"npm-{project.name}"
    ready = home / "node_modules" / ".lock"
    with machine_lock(f"environment-{home.name}"):
        if not ready.exists() or ready.read_bytes() != lock:
            assert shutil.which("npm"), f"{project.relative_to(ROOT)} needs packages from npm: install Node.js and npm"
            home.mkdir(parents=True, exist_ok=True)
            for name in ("package.json", "package-lock.json"):
                shutil.copyfile(project / name, home / name)
            command = ["npm", "ci", "--prefix", str(home), "--ignore-scripts", "--no-audit", "--no-fund"]
            failure = _run(command) and _run(command)
            assert not failure, f"the packages of {project.name} could not be installed: {failure[-2000:]}"
            ready.write_bytes(lock)
    return ready.parent
