"""Each documented way to install Finality works outside the checkout, includes the accelerator and runs the quickstart.

pip resolves the dependencies as it does for a user, without our locks. The git URL and the clone hold the last commit.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import tarfile
import zipfile
from contextlib import closing

import pytest
import yaml

from finality import __version__
from manual.pages import Quickstart, blocks
from support.servers.environments import conda_programs
from support.shell import Shell
from support.tree import PACKAGE, ROOT, files

WAYS = {  # the page, and the heading above its installation commands
    "files": ("operate/INSTALL.md", "Steps"),
    "git": ("operate/INSTALL.md", "Install from git"),
    "clone": ("QUICKSTART.md", "1. Install"),
}


@pytest.fixture(scope="module")
def dist():
    subprocess.run(["make", "dist"], cwd=ROOT, check=True, timeout=1_200)
    return ROOT / "dist"


def test_the_wheel_holds_exactly_the_files_of_the_package(dist):
    with zipfile.ZipFile(dist / f"finality-{__version__}-py3-none-any.whl") as wheel:
        packed = {name for name in wheel.namelist() if ".dist-info/" not in name}
    assert packed == {path.relative_to(PACKAGE.parent).as_posix() for path in files() if path.is_relative_to(PACKAGE)}


def test_the_accelerator_is_built_for_the_stable_abi(dist):
    (wheel,) = dist.glob("finality_fast-*")
    assert wheel.name.startswith(f"finality_fast-{__version__}-cp314-abi3-")


def test_the_manual_is_packaged_as_a_website(dist):
    with tarfile.open(dist / f"finality-manual-{__version__}.tar.gz") as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    assert names >= {"index.html", "search.js", "docs/CONCEPTS.html"}


def test_the_packaged_chart_renders_like_its_folder(dist):
    def helm(*words):
        said = subprocess.check_output([conda_programs("kubernetes-helm", "4.2") / "helm", *words], text=True)
        return re.sub(r"\bLS0tLS1CRUdJTi\S+", "PEM", said)  # Each rendering makes a new certificate for the webhook.

    chart = dist / f"finality-{__version__}.tgz"
    assert yaml.safe_load(helm("show", "chart", chart))["appVersion"] == __version__
    values = ("--include-crds", "--set", "kafka.servers=kafka:9092,redis.url=redis://redis:6379/0")
    assert helm("template", "finality", chart, *values) == helm("template", "finality", ROOT / "deploy/helm", *values)


@pytest.mark.parametrize("way", WAYS)
def test_an_installation_runs_the_quickstart(way, request, tmp_path):
    page, heading = WAYS[way]
    folder = tmp_path / "work"
    home = tmp_path / "installed"
    if way == "clone":
        subprocess.run(["git", "clone", "--quiet", ROOT, folder], check=True)
    elif way == "files":
        shutil.copytree(request.getfixturevalue("dist"), folder / "dist")
    else:
        folder.mkdir()
    with closing(Shell(folder)) as shell:
        shell.run(f"unset PYTHONPATH; REPOSITORY=file://localhost{ROOT}")
        shell.run(f"export CARGO_TARGET_DIR={ROOT}/build/cargo")  # It holds the accelerator's compiled dependencies.
        for line in next(block for block in blocks(page) if block.heading == heading).lines:
            line = line.replace("/opt/finality", str(home)).replace("~/finality-site", str(home))
            line = line.replace("make install", f"make install SITE={home}")
            line = line.replace("[api]", "[api,stack]")  # The quickstart needs the local Kafka and Redis.
            assert shell.run(line) == 0, f"{line}\n{shell.output()}"
        assert shell.output().endswith(f"finality {__version__}\naccelerator: in use\n"), shell.output()
        shell.run("command -v finality; python -c 'import finality; print(finality.__file__)'")
        assert all(line.startswith(f"{home}/") for line in shell.output().splitlines()[-2:]), shell.output()
        Quickstart(shell).follow(7)
