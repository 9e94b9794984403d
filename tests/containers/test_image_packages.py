"""What an image for the other architecture holds can be had, and is of that architecture."""

from __future__ import annotations

import re
import subprocess
import tomllib
from importlib.metadata import distributions
from pathlib import Path

from support.servers.environments import clean_variables
from support.tree import ROOT

FETCH = ROOT / "deploy" / "image" / "packages"
MACHINE = slice(18, 20)  # of an ELF file
AARCH64 = (183).to_bytes(2, "little")


def test_all_packages_are_there_for_arm64(tmp_path: Path) -> None:
    (python,) = re.findall(r"^ARG BASE=python:([\d.]+)", (ROOT / "deploy/image/Dockerfile").read_text(), re.M)
    subprocess.run([FETCH, "arm64", python, tmp_path], env=clean_variables(), check=True, timeout=600)
    binaries = [path.read_bytes()[:20] for path in tmp_path.rglob("*.so*")]
    assert len(binaries) > 10
    assert {found[MACHINE] for found in binaries} == {AARCH64}
    there = {row.name.lower().replace("_", "-") for row in distributions(path=[str(tmp_path)])}
    wanted = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    names = {re.split(r"[^\w.-]", row)[0].lower() for row in wanted if "python_version" not in row}
    assert names | {"finality"} <= there


def test_an_unknown_architecture_is_named(tmp_path: Path) -> None:
    done = subprocess.run([FETCH, "arm", "3.14", tmp_path], check=False, capture_output=True, text=True)
    assert done.returncode == 2
    assert done.stderr.startswith("arm: give amd64 or arm64")
