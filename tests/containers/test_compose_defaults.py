"""What the Compose files publish and keep, as Compose itself resolves them. This starts no engine."""

import json
import subprocess
from functools import cache
from pathlib import PurePosixPath

import pytest

from support.engine.installing import compose_home
from support.tree import ROOT

SMALL = ("deploy/compose/small.yaml",)
DRILLS = ("compose.yaml",)
SECURED = (*DRILLS, "deploy/compose/secured/compose.yaml")
WITH_INDEX = {"serve", "api", "validator", "scaler", "placer"}


@cache
def services(files):
    command = [compose_home() / "cli-plugins" / "docker-compose", *(f"--file={name}" for name in files), "--profile=*"]
    return json.loads(subprocess.check_output([*command, "config", "--format=json"], cwd=ROOT))["services"]


def test_the_small_setup_publishes_only_its_dashboard():
    assert [name for name, own in services(SMALL).items() if own.get("ports")] == ["finality"]


def test_the_file_for_drills_publishes_the_addresses_that_its_guides_use():
    settings = (ROOT / "deploy/compose/host.toml").read_text()
    for name in ("kafka-primary", "kafka-dr", "valkey-primary", "valkey-dr"):
        (port,) = services(DRILLS)[name]["ports"]
        assert f"{port['host_ip']}:{port['published']}" in settings


@pytest.mark.parametrize("files", [SMALL, DRILLS, SECURED])
def test_every_broker_flushes_every_record(files):
    brokers = [own["environment"] for name, own in services(files).items() if name.startswith("kafka")]
    assert {own.get("KAFKA_LOG_FLUSH_INTERVAL_MESSAGES") for own in brokers} == {"1"}


@pytest.mark.parametrize(("files", "count"), [(SMALL, 1), (DRILLS, 6), (SECURED, 6)])
def test_each_job_index_is_a_file_of_its_own_on_a_volume(files, count):
    places = set()
    for own in services(files).values():
        words = own.get("command") or []
        if WITH_INDEX.intersection(words[:2]):
            file = PurePosixPath(words[words.index("--index") + 1])
            volumes = {row["target"]: row["source"] for row in own["volumes"] if row["type"] == "volume"}
            places.add((volumes[str(file.parent)], file.name))
    assert len(places) == count
