"""A site on a Kafka with logins and ACLs and on a Redis with passwords, under a steady load."""

import pytest

from clusters.secured import secured_stack
from systems.settings.loaded_site import LoadedSite


@pytest.fixture(scope="session")
def secured():
    with secured_stack() as running:
        yield running


@pytest.fixture
def site(secured, tmp_path):
    with LoadedSite(secured, tmp_path) as made:
        yield made
