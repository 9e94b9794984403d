"""The check behind `shows_working`. Each module has a fixture `node` of its own."""

from __future__ import annotations

import pytest


@pytest.fixture
def workloads_have_run(request, node):
    """Events outlast the Pods of hooks. Each container has the name of its workload."""
    yield
    events = node.request("GET", "/api/v1/events?fieldSelector=reason=Started")["items"]
    started = {row["involvedObject"]["fieldPath"] for row in events if row["involvedObject"]["name"][:9] == "finality-"}
    assert {name for name in request.function.workloads if f"spec.containers{{{name}}}" not in started} == set()
