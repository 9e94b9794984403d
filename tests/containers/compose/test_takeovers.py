"""`compose.yaml`, without any override, goes through every runbook under load."""

from __future__ import annotations

import pytest

from support.engine.project import Project, running
from support.engine.two_sites import ComposeSites
from support.runbooks import operating
from support.workloads.network import inside_network

pytestmark = pytest.mark.release


def test_switchover_failover_and_both_failbacks_need_only_the_runbooks(engine, tmp_path):
    with inside_network(engine.network), running(Project(engine, is_patient=False)) as project:
        with operating(ComposeSites(project), tmp_path) as operator:
            operator.switch_over_and_back()
            operator.fail_over_and_back()
            operator.verify("outcomes.g2")
        restarts = engine.sh("docker inspect --format '{{.Name}} {{.RestartCount}}' $(docker ps -aq)")
        assert [row for row in restarts.splitlines() if not row.endswith(" 0")] == []
