"""Contract rollouts, the build check and the audit trail on real sites."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import closing
from itertools import count
from urllib.request import Request, urlopen

from finality.settings import load_context
from finality.site.log_reader import PartitionScan
from finality.site.open_site import open_site
from serve.served import request, write_config
from support.across_runs.dependent_runs import MINUTE, document, run
from support.command import faults_of, finality
from support.tree import PACKAGE
from support.waiting import until
from support.web.alert_receivers import SECRET, Receiver

RERUN = [{"on": outcome, "action": "rerun"} for outcome in ("VIOLATED", "EXPIRED")]


class Hook(Receiver):
    def take(self, body, headers):
        pass


class Operator:
    """Runs commands against a configuration, and sends runs to `site`."""

    def __init__(self, config, site):
        self.config = config
        self.site = site
        self._numbers = count()

    def run(self, *words, code=0):
        done = finality("--config", self.config, *words, folder=self.config.parent, FINALITY_ACTOR="ops")
        assert done.code == code, done
        return done

    def file(self, spec):
        (self.config.parent / "c.yaml").write_text(json.dumps(document("load", spec)))
        return "c.yaml"

    def send(self, runs):
        """runs: the start, the end and the phase of each."""
        lines = [json.dumps(event) for row in runs for event in run("load", next(self._numbers), *row)]
        asked = Request(f"{self.site.url}/api/v1/events/canonical", "\n".join(lines).encode())
        asked.add_header("Content-Type", "application/x-ndjson")
        with urlopen(asked, timeout=60) as answer:
            assert answer.status == 202

    def send_now(self, total=100, failed=5):
        now = time.time_ns()
        self.send([(now - MINUTE, now, "FAILED" if number < failed else "SUCCEEDED") for number in range(total)])
        time.sleep(0.5)

    def rollout(self):
        return ((self.site.get("rollouts") or {}).get("rollouts") or [{"state": "", "percent": 0, "ended_ms": None}])[0]

    def entries(self, site="primary"):
        opened = open_site(load_context(str(self.config)), site)
        return [row.decoded() for partition in range(2) for row in PartitionScan(opened, partition).entries()]


def zone_where_it_is(hour):
    offset = (hour - time.gmtime().tm_hour + 11) % 24 - 11
    return f"Etc/GMT{-offset:+d}"


def test_a_wrong_time_zone_is_rolled_back_at_the_first_step_and_nothing_pages_or_runs(serve, stack1, tmp_path):
    """The runs are due by 06:00. It is about 02:30 in the right zone, and about 06:30 in the wrong one."""
    with closing(Hook(lambda: 0)) as hook:
        receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}"\nkey = "{SECRET}"\n'
        config = write_config(tmp_path, stack1, more=receiver + 'causes = ["CHANGE", "VIOLATED", "EXPIRED"]\n')
        ops = Operator(config, serve(config))
        ops.site.logs("alerts_begin")
        now = time.time_ns()
        right = zone_where_it_is(2)
        wrong = zone_where_it_is(6)
        spec = {"settle": "10s", "compensations": RERUN}
        expect = {"cron": "0 0 * * *", "finishBy": "06:00"}
        ops.run("contracts", "apply", ops.file({**spec, "expect": {**expect, "zone": right}}))
        started = ops.run("rollouts", "start", ops.file({**spec, "expect": {**expect, "zone": wrong}}))
        assert "backtest: no run has ended" in started.out
        batch = [(now - 80 * MINUTE, now - (0 if n % 1_000 * 127 % 1_000 < 127 else 70) * MINUTE) for n in range(1_000)]
        ops.send(batch)
        rollout = until(lambda: (row := ops.rollout())["ended_ms"] and row, ops.rollout, lambda: time.sleep(0.5))
        assert rollout["state"] == "rolled-back"
        assert rollout["percent"] == 5
        assert rollout["ended_ms"] - rollout["plan"]["started_ms"] < 300_000

        until(lambda: sum(row["kind"] == "outcome" for row in ops.entries()) == 1_000, "all outcomes")
        assert {row.get("outcome", row["kind"]) for row in ops.entries()} <= {"control", "delta", "digest", "SATISFIED"}
        until(lambda: len(hook.bodies) == 3, lambda: hook.bodies)
        assert [body["data"]["summary"][:57] for body in hook.bodies] == [
            "ops (unverified) created contract default/load",
            "ops (unverified) created rollout default/load",
            "finality validator removed rollout default/load: rolled b",
        ]
        assert ops.site.metric("finality_rollout_rolled_back")
    status = ops.run("rollouts", "status")
    assert "rolled-back  [5%]" in status.out
    assert f"finishBy 06:00 {wrong}, got" in status.out
    assert faults_of("rollouts-status", ops.run("rollouts", "status", "--json").document) == []
    for more in ((), ("--api", ops.site.url)):
        again = ops.run("rollouts", "start", "c.yaml", *more, code=1)
        assert "the new version missed 127 (12.7%) and the stable version 0" in again.out


def test_a_harmless_change_reaches_every_run_through_a_restart_and_a_forced_failover(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    ops = Operator(config, serve(config))
    standby = serve(config, site="dr")
    ops.site.logs("alerts_begin")
    ops.run("contracts", "apply", ops.file({"settle": "none"}))
    ops.send_now()
    ops.run("rollouts", "start", ops.file({"settle": "none", "deadline": "1h"}), "--step-runs", "100")

    def passes(percent):
        ops.send_now()
        until(lambda: ops.rollout()["percent"] == percent, ops.rollout, lambda: time.sleep(0.3), 240)

    passes(20)
    ops.site.process.kill()
    ops.site = serve(config)
    ops.site.logs("alerts_begin")
    passes(50)
    until(lambda: ops.entries("dr") == ops.entries(), "the copy")
    ops.site.process.kill()
    ops.run("site", "takeover", "--forced", "--accept-fork")
    ops.site = standby
    standby.logs("alerts_begin")
    assert ops.run("rollouts", "status", "--json").document["rollouts"][0]["percent"] == 50
    passes(100)
    ops.send_now()
    until(lambda: ops.rollout()["state"] == "promoted", ops.rollout, lambda: time.sleep(0.3), 240)

    rollout = ops.rollout()
    outcomes = [row for row in ops.entries("dr") if row["kind"] == "outcome"]
    found = rollout["measurement"] or until(lambda: ops.rollout()["measurement"], "the measurement")
    assert found["stable_missed"] == found["new_missed"] >= 15
    canaries = [row for row in outcomes if "CANARY" in row.get("marks", ())]
    assert {row["contract"][1] for row in canaries} == {rollout["stable_version"]}
    assert [row["version"] for row in ops.run("contracts", "list", "--json").document["contracts"]] == [
        rollout["new_version"]
    ]
    ops.run("verify", "--site", "dr")


def test_a_build_with_a_fold_bug_fails_the_check_and_this_one_passes(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    ops = Operator(config, serve(config, "--partitions", "2"))
    ops.site.logs("alerts_begin")
    ops.run("contracts", "apply", ops.file({"settle": "none", "limits": {"runTime": "5m"}}))
    ops.send_now(400, failed=40)
    until(lambda: sum(row["kind"] == "outcome" for row in ops.entries()) == 400, "all outcomes")
    found = ops.run("rollouts", "check-build", "--json").document
    assert faults_of("rollouts-check-build", found) == []
    assert (found["ok"], sum(row["compared"] for row in found["partitions"])) == (True, len(ops.entries()))

    def planted(old, new):
        shutil.copytree(PACKAGE, tmp_path / "build" / "finality", dirs_exist_ok=True)
        file = tmp_path / "build/finality/core/jobs/outcome.py"
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))
        words = [sys.executable, "-B", "-m", "finality", "--config", config, "rollouts", "check-build"]
        alone = {**os.environ, "FINALITY_FAST": "off"}  # The bug is in the rules of Python.
        done = subprocess.run(
            words, cwd=tmp_path / "build", env=alone, capture_output=True, text=True, timeout=120, check=False
        )
        assert done.returncode == 1, done
        assert "100%" not in done.stderr, done
        return done.stdout

    heat_map = planted('return "VIOLATED" if', 'return "CANCELLED" if')
    assert heat_map.splitlines()[0].split() == ["partition", "compared", "A"]
    assert "A: outcome: outcome (first in partition 0" in heat_map
    assert "CRASH" in planted("    if not delta:", "    if not delta or 1 // 0:")


def test_the_audit_trail_names_who_changed_what(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    ops = Operator(config, serve(config))
    ops.site.logs("alerts_begin")
    source = {"id": "id", "phase": {"from": "status", "map": {"done": "SUCCEEDED"}}}
    (tmp_path / "s.yaml").write_text(json.dumps({**document("shop", {}), "kind": "Source", "spec": source}))
    ops.run("sources", "apply", "s.yaml")
    ops.run("contracts", "apply", ops.file({"deadline": "1h"}))
    token = ops.run("api", "token", "add", "--name", "deploy", "--role", "operator", "--tenant", "*").out.strip()
    silence = {"tenant": "default", "contract": "load", "reason": "migration", "minutes": 5}
    until(lambda: request(f"{ops.site.url}/api/v1/jobs")[0] == 401, "the token")
    assert request(f"{ops.site.url}/api/v1/silences", silence, token)[0] == 201
    body = json.dumps({"text": json.dumps(document("load", {"deadline": "2h"}))}).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    urlopen(Request(f"{ops.site.url}/api/v1/contracts", body, headers, method="PUT"), timeout=60).close()
    ops.run("rollouts", "start", ops.file({"deadline": "3h"}), "--history", "none")
    assert "20% of new runs" in ops.run("rollouts", "promote", "load").out
    ops.run("rollouts", "abort", "load", "--reason", "not today")
    ops.run("api", "token", "remove", "deploy")

    trail = ops.run("audit", "--json")
    assert faults_of("audit", trail.document) == []
    assert token[-20:] not in trail.out
    rows = [row for row in reversed(trail.document["changes"]) if row["kind"] != "setting"]
    assert [f"{row['by']} {row['action']} {row['kind']}" for row in rows] == [
        *("ops created source", "ops created contract", "ops created token"),
        *("deploy created silence", "deploy changed contract"),
        *("ops created rollout", "ops changed rollout", "ops removed rollout", "ops removed token"),
    ]
    assert ops.run("audit", "--kind", "contract", "--by", "deploy").out.endswith("    spec.deadline: 1h -> 2h\n")
