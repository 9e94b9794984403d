"""An API in the test's process, and real cgroups for the agent."""

from __future__ import annotations

import ctypes.util
from contextlib import closing

import pytest

from serve.conftest import serve
from support.agent.reported_site import ReportedSite
from support.agent.sandbox import Sandbox
from support.engine.installing import install_packages

__all__ = ["serve"]


@pytest.fixture
def site(tmp_path):
    with closing(ReportedSite(tmp_path)) as made:
        yield made


@pytest.fixture
def box(site, tmp_path_factory):
    with Sandbox(tmp_path_factory.mktemp("box"), site.url, site.token, cores=2) as made:
        yield made


@pytest.fixture
def traced(box):
    """The sandbox, with what eBPF needs."""
    if not ctypes.util.find_library("bpf"):
        install_packages(["libbpf1"])
    box.mount("tracefs", "tracefs")
    return box
