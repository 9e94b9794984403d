"""The sensor in real installations of the first two Airflow 3 releases, whose SDK lacks some of today's names."""

from __future__ import annotations

from contextlib import closing

import pytest

from producers.test_airflow_sensor import Airflow, held


@pytest.mark.parametrize("release", ["3.0", "3.1"])
def test_a_dag_continues_only_after_a_task_that_met_its_contract(tmp_path, release):
    with closing(Airflow(tmp_path, f"airflow-{release}")) as airflow:
        running = airflow.run("dags", "test", "checked")
        airflow.waits()
        airflow.tell()
        airflow.assert_exits(running, 1)
        airflow.assert_exits(airflow.run("dags", "reserialize"), 0)  # In 3.0, `dags test` does not register the DAGs.
        held(airflow)
