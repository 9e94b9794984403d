"""Renders charts in one long-lived process of `render_chart.py`, which ends with its standard input."""

from __future__ import annotations

import atexit
import json
import subprocess
from functools import cache
from pathlib import Path
from typing import Any

from support.servers.environments import clean_variables, programs_of
from support.tree import ROOT

CHART = ROOT / "deploy" / "helm"


@cache
def _renderer() -> subprocess.Popen[str]:
    command = [programs_of("helm") / "python", Path(__file__).with_name("render_chart.py")]
    process = subprocess.Popen(command, env=clean_variables(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    atexit.register(process.communicate)
    return process


def _render(chart: Path, named: dict[str, Any]) -> tuple[Any, str]:
    process = _renderer()
    print(json.dumps([str(chart), named]), file=process.stdin, flush=True)
    line = process.stdout.readline()
    assert line, f"render_chart.py exited with {process.wait()}"
    return json.loads(line)


def documents(chart: Path = CHART, /, **named: dict[str, Any]) -> dict[str, list[dict[str, Any]]]:
    """What Helm makes of each set of values."""
    found, reason = _render(chart, named)
    assert found is not None, reason
    return found


def rejection(**named: dict[str, Any]) -> str:
    """Why these values are rejected."""
    found, reason = _render(CHART, named)
    assert found is None, "the values were accepted"
    return reason
