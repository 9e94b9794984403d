"""A voter with the accelerator beside one without it. Both votes are needed, so any difference stops the site."""

from __future__ import annotations

import os
import sys
from collections import Counter
from contextlib import ExitStack

from confluent_kafka import Producer

from bench.workloads import write_workload
from finality.kafka.alerts_topic import read_alerts
from support.cases.running import Running
from support.waiting import until

RUNS = 2_400


def test_mixed_voters_agree_through_kills_and_share_checkpoints(case, tmp_path):
    here = case(voters=("r1", "r2"), sources=("canonical",), digest_every=200, partitions=1)
    work = write_workload("realistic", tmp_path, RUNS)
    producer = Producer({"bootstrap.servers": here.kafka.servers})
    events = work.events.read_bytes().splitlines()
    running = {}

    def start(name, is_fast, number):
        words = ("--config", str(here.config), "run", "reconciler", "--replica", name)
        variables = {**os.environ, "FINALITY_FAST": "on" if is_fast else "off"}
        log = tmp_path / f"{name}-{number}.log"
        running[name] = Running(name, [sys.executable, "-m", "finality", *words], log, variables=variables, fresh=True)
        started.callback(running[name].kill)

    def outcomes():
        here.watch.read()
        return Counter(outcome for _, outcome in here.watch.latest_outcomes.values() if outcome)

    def send(part):
        position = here.marker(0)
        for event in events[part * len(events) // 4 : (part + 1) * len(events) // 4]:
            producer.produce(here.site.names.raw("canonical"), event, b"one partition")
        assert producer.flush(60) == 0
        return position

    with ExitStack() as started:
        start("r1", True, 0)
        start("r2", False, 0)
        here.finality("run", "ingest")
        here.finality("contracts", "apply", *map(str, work.contracts), "--wait", "120").assert_exits(0)
        for part, (victim, is_fast) in enumerate((("r1", False), ("r2", True), ("r1", True))):
            before = send(part)
            until(lambda before=before: here.marker(0) not in (None, before), "a newer checkpoint", timeout_s=180)
            running[victim].kill()
            start(victim, is_fast, part + 1)
            until(lambda victim=victim: "1 from the state" in running[victim].output, lambda: str(running))
        running["r2"].kill()
        start("r2", False, 4)
        send(3)
        until(lambda: outcomes() == work.outcomes, lambda: f"{work.outcomes}, not {outcomes()}", timeout_s=180)
        alerts = read_alerts(here.kafka, here.site.names).values()
        assert not [told for told in alerts if told.alert.name == "QUARANTINED"]
        here.finality("verify").assert_exits(0)
