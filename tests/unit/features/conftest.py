"""Fixtures that the tests of several features share."""

from __future__ import annotations

import pytest

from finality.core.log.genesis import FOLD_VERSION
from support.across_runs.dependent_runs import contract
from support.across_runs.watched_site import WatchedSite


@pytest.fixture
def fold():
    """The site's fold version. A test module can override it."""
    return FOLD_VERSION


@pytest.fixture
def watched(tmp_path, monkeypatch, fold):
    """Makes a `WatchedSite` from the specs of its contracts, by name."""
    made = []

    def make(**specs):
        contracts = [contract(name, {"settle": "none", **spec}) for name, spec in specs.items()]
        made.append(WatchedSite(tmp_path, monkeypatch, contracts, fold))
        return made[0]

    yield make
    made[0].close()
