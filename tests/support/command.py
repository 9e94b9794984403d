"""Runs the `finality` command as a user would: in its own process, without inherited configuration."""

from __future__ import annotations

import json
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import jsonschema_rs

from support.forking.product import COMMAND, start
from support.tree import ROOT

TIMEOUT_S = 600  # for one command on a busy machine; `verify` of a stored sample needs a minute of CPU time


class CommandResult(NamedTuple):
    """The exit code and the output of a command."""

    code: int
    out: str
    err: str

    @property
    def document(self) -> Any:
        """Standard output, which must be exactly one JSON document."""
        return json.loads(self.out)


def finality(
    *words: object,
    folder: Path,
    through: Sequence[str] = (),
    seconds: float = TIMEOUT_S,
    fresh: bool = False,
    **environment: str,
) -> CommandResult:
    """Run a command in a folder.

    through: a command that runs it, such as one that enters another network. fresh: start a new Python instead of
    forking, for tests of startup, imports or memory.
    """
    clean = {name: value for name, value in os.environ.items() if not name.startswith("FINALITY_")}
    command = [*through, *COMMAND, *map(str, words)]
    with tempfile.TemporaryFile("a+b") as out, tempfile.TemporaryFile("a+b") as err:
        process = start(command, out.fileno(), err.fileno(), folder, {**clean, **environment}, fresh)
        try:
            code = process.wait(seconds)
        finally:
            process.kill()
            process.wait()
        out.seek(0)
        err.seek(0)
        return CommandResult(code, out.read().decode(), err.read().decode())


def faults_of(name: str, document: Any) -> list[str]:
    """The errors from validating a document against `schemas/cli/NAME.json`."""
    schema = json.loads((ROOT / "schemas" / "cli" / f"{name}.json").read_text("utf-8"))
    found = jsonschema_rs.validator_for(schema).iter_errors(document)
    return [f"{'/'.join(map(str, fault.instance_path))}: {fault.message}" for fault in found]
