"""Starts the `finality` command and the service launcher: forked where that is equivalent, otherwise as a new Python.

All processes of one fork server share its hash seed. Replicas must agree whatever their seeds are, so consecutive
services of the launcher come from different servers.

A command starts in a new Python if the test changes a variable that does not start with `FINALITY_`, or passes
`fresh=True`. `FINALITY_TEST_FORK=0` turns forking off.
"""

from __future__ import annotations

import itertools
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from support.crashes.watch import SUPERVISORS, VARIABLE, WATCH, arguments_of
from support.forking.client import Forked, ForkServer, can_fork

Process = subprocess.Popen[bytes] | Forked

COMMAND = [sys.executable, "-m", "finality"]
LAUNCHER = [sys.executable, str(Path(__file__).resolve().parents[1] / "cases" / "launch.py")]
# The libraries import these when they are first used. A module that a later version lacks is skipped.
_LOADED_LATE = ("typer._adapters", "encodings.idna", "rich._emoji_replace")
_LOADED_LATE_BY_API = (
    "litestar._kwargs",
    "litestar.plugins.opentelemetry",
    "litestar.plugins.pydantic",
    "uvicorn.protocols.http.h11_impl",
    "anyio._backends._asyncio",
)
_COMMAND_SERVER = ForkServer()
_LAUNCHER_SERVERS = itertools.cycle([ForkServer() for _ in range(3)])


def start(
    command: Sequence[str],
    out: int,
    err: int,
    folder: Path | None = None,
    environment: Mapping[str, str] | None = None,
    fresh: bool = False,
) -> Process:
    """Start any command without standard input. With `fresh`, it is never forked."""
    environment = os.environ if environment is None else environment
    is_command = list(command[:3]) == COMMAND
    if fresh or not can_fork(environment) or not (is_command or list(command[:2]) == LAUNCHER):
        return subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=err)
    if not SUPERVISORS.isdisjoint(command):
        environment = {**environment, VARIABLE: WATCH.report}
    common = {"folder": folder or Path.cwd(), "environment": environment, "out": out, "err": err}
    watched = WATCH.prepare(arguments_of(command), err)
    if is_command:
        process = _COMMAND_SERVER.start("finality", command[3:], preload=_modules_for(command[3:]), **common)
    else:
        server = next(_LAUNCHER_SERVERS)
        process = server.start("support.forking.launched", command[2:], preload=["support.cases.launch"], **common)
    WATCH.add(watched, process)
    return process


def _modules_for(words: Sequence[str]) -> list[str]:
    """The modules to import before the fork. The server loads the HTTP libraries only when a service needs them."""
    from finality.cli.command_table import COMMANDS

    modules = [
        "finality.cli.main",
        *_LOADED_LATE,
        *(f"finality.cli.{COMMANDS[word][0]}" for word in words if word in COMMANDS),
    ]
    if "serve" in words or "run" in words:
        modules.append("finality.components.*")
    if "serve" in words or ("run" in words and {"api", "validator", "scaler", "fleet", "executor"} & set(words)):
        modules += ["finality.api.*", "finality.components.validator_loop"]
        modules += ["finality.features.actions.*", "finality.features.scaling.*"]
        modules += _LOADED_LATE_BY_API
    return modules
