"""The package, the accelerator, the chart and the installation guides name one version."""

from __future__ import annotations

import re
import tomllib

import yaml

from finality import __version__
from support.tree import ROOT

PAGES = ("docs/QUICKSTART.md", "docs/operate/INSTALL.md")


def test_every_manifest_has_the_version_of_the_package() -> None:
    names = ("pyproject.toml", "services/finality-fast/pyproject.toml", "services/finality-fast/Cargo.toml")
    package, wheel, crate = (tomllib.loads((ROOT / name).read_text("utf-8")) for name in names)
    chart = yaml.safe_load((ROOT / "deploy/helm/Chart.yaml").read_text("utf-8"))
    found = {package["project"]["version"], wheel["project"]["version"], crate["package"]["version"]}
    assert found | {chart["version"], chart["appVersion"]} == {__version__}
    assert package["project"]["optional-dependencies"]["fast"] == [f"finality-fast=={__version__}"]


def test_the_installation_guides_name_that_version() -> None:
    for page in PAGES:
        named = re.findall(r"finality(?:_fast)?[- ](\d+\.\d+\.\d+)", (ROOT / page).read_text("utf-8"))
        assert set(named) == {__version__}, page
