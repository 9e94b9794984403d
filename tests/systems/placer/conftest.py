"""The fixtures of this suite. All its tests share one real control plane."""

from __future__ import annotations

from contextlib import closing

import pytest

from serve.conftest import serve
from support.systems.kubernetes_cluster import running_cluster
from systems.placer.placed_site import PlacedSites

__all__ = ["serve"]


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """No controller would remove the taint that the API server otherwise gives to every new node."""
    with running_cluster(
        tmp_path_factory.mktemp("cluster"), "--disable-admission-plugins=TaintNodesByCondition"
    ) as made:
        yield made


@pytest.fixture
def placed(serve, stack1, tmp_path):
    with closing(PlacedSites(serve, stack1, tmp_path)) as sites:
        yield sites
