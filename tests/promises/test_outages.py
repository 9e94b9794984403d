"""Finality reports each of its own outages once, and sends no alert during routine operations."""

import json
import os
import subprocess
import sys
from itertools import pairwise

import pytest

from promises.virtual.outages import OUTAGE_S
from support.tree import ROOT

pytestmark = pytest.mark.release
ROUTINE = ("none", "restart serve", "switchover", "second-validator")
OUTAGES = {  # the alert's group, its name in the site's status, and whether the heartbeat stops
    "kafka": ("primary/outcomes", "KAFKA_UNREACHABLE", True),
    "redis": ("primary/outcomes", "LOG_TIME_HELD", True),
    "stop ingest": ("primary/outcomes", "LOG_TIME_HELD", True),
    "stop validator": ("primary/component/validator", "COMPONENT_STOPPED", True),
    "pause validator": ("primary/component/validator", "COMPONENT_STOPPED", True),
    "stop api": ("primary/component/api", "COMPONENT_STOPPED", False),
    "stop projector": ("primary/component/projector", "COMPONENT_STOPPED", False),
    "pause serve": ("dr/site/primary", "SITE_SILENT", True),
    "receiver 503": ("primary/receiver/", "RECEIVER_FAILING", True),
    "url 404": ("primary/heartbeat_failing", "HEARTBEAT_FAILING", False),
}


@pytest.fixture(scope="module")
def seen():
    arguments = [sys.executable, "-m", "promises.virtual.outages", *ROUTINE, *OUTAGES, "receiver 410"]
    variables = os.environ | {"PYTHONPATH": str(ROOT / "tests"), "PYTHONHASHSEED": "0"}
    done = subprocess.run(arguments, env=variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return json.loads(done.stdout)


@pytest.mark.parametrize("name", ROUTINE)
def test_routine_operations_send_only_a_takeover_notice_and_keep_heartbeat(seen, name):
    notices = [("opened", "dr/takeover/2")] if name == "switchover" else []
    assert [(row["type"], row["contract"]) for row in seen[name]["alerts"]] == notices
    assert seen[name]["status"] == []
    gaps = [after - before for before, after in pairwise(seen[name]["beats"])]
    assert len(gaps) >= 7
    assert max(gaps) < (70 if name == "none" else 180)


def test_the_probe_is_neither_indexed_nor_published(seen):
    assert seen["none"]["indexed"] == 0
    assert seen["none"]["published"] == []
    assert seen["receiver 503"]["indexed"] == 1
    assert len(seen["receiver 503"]["published"]) == 1


@pytest.mark.parametrize("name", OUTAGES)
def test_outage_opens_and_resolves_one_alert(seen, name):
    group, status, stops_heartbeat = OUTAGES[name]
    assert [row["type"] for row in seen[name]["alerts"]] == ["opened", "resolved"]
    opening, ending = seen[name]["alerts"]
    assert opening["cause"] == "SYSTEM"
    assert opening["alert"] == ending["alert"]
    assert opening["contract"].startswith(group)
    assert 60 <= opening["at"] <= 240 < OUTAGE_S < ending["at"]
    assert seen[name]["status"] == [status]
    assert any(30 < at < OUTAGE_S for at in seen[name]["beats"]) != stops_heartbeat
    assert seen[name]["beats"][-1] > OUTAGE_S


def test_disabled_receiver_alerts_immediately_and_stops_heartbeat(seen):
    (opening,) = seen["receiver 410"]["alerts"]
    assert opening["at"] < 60
    assert seen["receiver 410"]["status"] == ["RECEIVER_DISABLED"]
    assert seen["receiver 410"]["beats"][-1] < 30
