"""A team works for a day with a URL and a token, from a network that has no route to Kafka."""

from __future__ import annotations

import shlex
import socket

import pytest

from serve.closed_network import only_port
from support.command import finality
from support.waiting import until

pytestmark = pytest.mark.release


def test_a_teams_day_needs_only_a_url_and_a_token(teams, stack1):
    token = teams.token("acme-ci", "operator", "acme")
    variables = {"FINALITY_URL": teams.url, "FINALITY_TOKEN": token, "FINALITY_SPOOL": str(teams.home / "spool")}
    with only_port(int(teams.url.rpartition(":")[2])) as inside:
        broker = inside.submit(socket.create_connection, stack1.primary.bootstrap.split(":"))
        assert isinstance(broker.exception(), ConnectionRefusedError)

        def run(line, code=0):
            done = inside.submit(finality, *shlex.split(line), folder=teams.home, fresh=True, **variables).result()
            assert done.code == code, (line, done)
            return done

        assert "+ contract acme/payroll" in run("diff -f acme", 1).out
        run("apply -f acme --prune")
        run("diff -f acme --prune")

        run("exec --name payroll -- sh -c 'echo the disk is full >&2; exit 7'", 7)
        until(lambda: teams.receiver.notifications, "the notification")
        (alert,) = run("alerts list --json").document["alerts"]
        assert alert["contract"] == "payroll"
        assert "the disk is full" in alert["error"]
        (job,) = (row["key"] for row in run("jobs list --outcome VIOLATED --json").document["jobs"])

        run(f"jobs rerun {job} --action restart")
        until(lambda: any(row["ended"] for row in teams.root.action_requests()["orders"]), "the action")
        (request,) = run("actions list --json").document["orders"]
        assert request["job"] == job
        assert request["requested_by"] == "acme-ci"

        run(f"jobs excuse {job} --reason 'the disk was replaced'")
        until(lambda: not teams.root.alerts(), "the alert to close")
        assert run(f"jobs show {job} --json").document["outcome"] == "VIOLATED"

        assert "payroll" in run("series list").out
        run("series retire payroll --reason 'it was switched off'")
        assert "payroll" not in run("series list").out

        (row,) = run("report --contract payroll --html day.html --json").document["contracts"]
        assert row["met"] == 0
        assert row["missed"] == 1
        assert "payroll" in (teams.home / "day.html").read_text()
        changes = {(row["by"], row["kind"]) for row in run("audit --json").document["changes"]}
        assert changes == {("acme-ci", kind) for kind in ("contract", "source", "excuse", "series", "rerun")}
