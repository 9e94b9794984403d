"""Lints the JavaScript and Rust files that are newer than these checks, and checks their types.

To print the findings: PYTHONPATH=tests python -m lint.new_files
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

from support.servers.environments import node_modules_of
from support.tree import ROOT

CRATE = ROOT / "services" / "finality-fast"
_BEFORE_THE_CHECKS = "7041b18b3"  # The files of this commit are left out.
_TYPE_OPTIONS = ("--allowJs", "--checkJs", "--strict", "--noEmit", "--target", "esnext", "--module", "esnext")
_TYPE_ERROR = re.compile(r"(.+?)\(\d+,\d+\): error ")


def new_files(suffix: str, root: Path = ROOT, since: str = _BEFORE_THE_CHECKS) -> list[Path]:
    """Return the files with this suffix that the commit `since` lacks, including those that are not committed."""

    def listed(*words: str) -> set[str]:
        return set(subprocess.check_output(["git", *words], cwd=root, text=True).split("\0"))

    present = listed("ls-files", "-z", "--cached", "--others", "--exclude-standard")
    names = present - listed("ls-tree", "-z", "-r", "--name-only", since)
    return [root / name for name in sorted(names) if name.endswith(suffix) and (root / name).exists()]


def javascript_findings(files: list[Path], root: Path = ROOT) -> list[str]:
    """Return what Biome and TypeScript find in these files, but not in the files that they import."""
    if not files:
        return []
    programs = node_modules_of(ROOT / "deploy" / "lint") / ".bin"
    linted = _run(root, programs / "biome", "lint", "--error-on-warnings", "--colors=off", *files)
    findings = [linted.stdout + linted.stderr] if linted.returncode else []
    checked = _run(root, programs / "tsc", *_TYPE_OPTIONS, "--pretty", "false", *files)
    assert not checked.returncode or checked.stdout, checked.stderr
    for error in re.split(r"\n(?=\S)", checked.stdout.strip()):
        place = _TYPE_ERROR.match(error)
        if error and (place is None or root / place[1] in files):
            findings.append(error)
    return findings


def rust_findings(files: list[Path], crate: Path = CRATE) -> list[str]:
    """Return what Clippy finds in these files of a crate, and every error that keeps the crate from compiling."""
    if not files:
        return []
    done = _run(crate, "cargo", "clippy", "--all-targets", "--quiet", "--message-format", "json")
    rows = [json.loads(line) for line in done.stdout.splitlines()]
    messages = [row["message"] for row in rows if row["reason"] == "compiler-message"]
    assert not done.returncode or messages, done.stderr
    findings = [
        message["rendered"]
        for message in messages
        if message["level"] == "error" or any(crate / span["file_name"] in files for span in message["spans"])
    ]
    return list(dict.fromkeys(findings))  # Clippy reports a finding once for each target.


def _run(folder: Path, *command: str | Path) -> subprocess.CompletedProcess[str]:
    variables = os.environ | {"CARGO_TARGET_DIR": str(ROOT / "build" / "cargo"), "PYO3_PYTHON": sys.executable}
    return subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)


if __name__ == "__main__":
    sys.exit("\n".join(javascript_findings(new_files(".js")) + rust_findings(new_files(".rs"))) or None)
