"""The scripts of the release workflow, with recording programs in place of docker, helm and gh."""

from __future__ import annotations

import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
import yaml

from finality import __version__
from support.tree import ROOT

TAG = f"v{__version__}"
IMAGE = "registry.example/acme/finality"
WHEELS = (f"finality-{__version__}-py3-none-any.whl", f"finality_fast-{__version__}-cp314-abi3-linux_x86_64.whl")
ARCHIVES = (f"finality-{__version__}.tar.gz", f"finality-manual-{__version__}.tar.gz")
RECORDER = """#!/bin/sh
echo "${0##*/} $*" >> "$RECORD/calls"
[ "${0##*/} $1" != "helm push" ] || cp "$2" "$RECORD/pushed.tgz"
[ "${0##*/} $1" != "$FAILING" ]
"""

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="The workflow publishes from Linux.")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The built files and the recording programs."""
    for name in (*WHEELS, *ARCHIVES, "image-amd64.tar", "image-arm64.tar", "calls"):
        (tmp_path / name).touch()
    with tarfile.open(tmp_path / f"finality-{__version__}.tgz", "w:gz") as chart:
        chart.add(ROOT / "deploy/helm", "finality")
    for program in ("docker", "helm", "gh"):
        (tmp_path / program).write_text(RECORDER)
        (tmp_path / program).chmod(0o755)
    return tmp_path


def publish(folder: Path, tag: str = TAG, **changes: str) -> tuple[subprocess.CompletedProcess[str], list[str]]:
    """The script's result, and the commands that it ran."""
    environment = {
        "PATH": f"{folder}:{os.environ['PATH']}",
        "RECORD": str(folder),
        "REGISTRY": "registry.example",
        "GITHUB_REPOSITORY": "Acme/Finality",
        "GITHUB_ACTOR": "acme",
        "GH_TOKEN": "the-token",
    }
    command = [ROOT / "deploy/release/publish", tag, folder]
    result = subprocess.run(command, env=environment | changes, capture_output=True, text=True, timeout=30, check=False)
    return result, (folder / "calls").read_text().splitlines()


def test_the_published_chart_installs_the_published_image(folder: Path) -> None:
    result, calls = publish(folder)
    assert result.returncode == 0, result.stderr
    tagged = f"{IMAGE}:{__version__}"
    assert f"docker buildx imagetools create --tag {tagged} {tagged}-amd64 {tagged}-arm64" in calls
    expected = yaml.safe_load((ROOT / "deploy/helm/values.yaml").read_text())
    expected["image"] |= {"repository": IMAGE, "tag": __version__}
    with tarfile.open(folder / "pushed.tgz") as chart:
        values = chart.extractfile("finality/values.yaml")
        assert values is not None
        assert yaml.safe_load(values) == expected
    assert calls[-1].startswith(f"gh release create {TAG} ")
    assert {*WHEELS, *ARCHIVES} <= set(calls[-1].split())
    assert "the-token" not in "".join(calls)


@pytest.mark.parametrize(
    ("tag", "registry", "message"),
    [
        ("v0.0.1", "registry.example", f"use the tag {TAG}"),
        (TAG, "", "Set the repository variable REGISTRY"),
        (TAG, "https://registry.example", "Set the repository variable REGISTRY"),
    ],
)
def test_a_wrong_tag_or_registry_publishes_nothing(folder: Path, tag: str, registry: str, message: str) -> None:
    result, calls = publish(folder, tag, REGISTRY=registry)
    assert result.returncode == 1
    assert message in result.stderr
    assert calls == []


@pytest.mark.parametrize("missing", [*WHEELS, *ARCHIVES])
def test_a_missing_file_publishes_nothing(folder: Path, missing: str) -> None:
    (folder / missing).unlink()
    result, calls = publish(folder)
    assert result.returncode != 0
    assert calls == []


def test_no_release_is_created_if_a_push_fails(folder: Path) -> None:
    result, calls = publish(folder, FAILING="helm push")
    assert result.returncode != 0
    assert calls[-1].startswith("helm push ")


def test_only_the_job_after_ci_can_write() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
    assert workflow["permissions"] == {"contents": "read"}
    assert [name for name, job in workflow["jobs"].items() if "permissions" in job] == ["publish"]
    assert "ci" in workflow["jobs"]["publish"]["needs"]
