"""KEDA's own client, in Go, asks the scaler what KEDA asks; and KEDA's own schema takes what the manual shows."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import jsonschema_rs
import pytest
import yaml

from finality.features.scaling.keda_server import KedaServer
from finality.runtime.telemetry.http_endpoints import Address
from support.tree import ROOT

pytestmark = pytest.mark.release  # its module has 200 MB
PROGRAM = Path(__file__).parent / "keda"


def go(*words: str) -> str:
    """What a command of Go says."""
    done = subprocess.run(["go", *words], cwd=PROGRAM, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, done.stderr[-2000:]
    return done.stdout.strip()


def test_kedas_client_gets_the_size(tmp_path: Path) -> None:
    go("build", "-o", str(tmp_path / "client"), ".")
    server = KedaServer({"etl": 7}.get, str, Address("127.0.0.1", 0), "", "")
    try:
        done = subprocess.run(
            [tmp_path / "client", str(server.address), "etl"], capture_output=True, check=True, timeout=60
        )
    finally:
        server.close()
    answer = json.loads(done.stdout)
    assert answer == {
        "active": True,
        "streamed": True,
        "metric": "finality-etl",
        "of": "finality-etl",
        "target": 1,
        "old target": 1,
        "value": 7,
        "old value": 7,
    }


def test_documented_scaled_object_matches_the_keda_schema() -> None:
    manual = (ROOT / "docs/capacity/SCALING.md").read_text("utf-8")
    (text,) = re.findall(r"^```yaml\n(apiVersion: keda.*?)^```$", manual, re.M | re.S)
    module = Path(go("list", "-m", "-f", "{{.Dir}}", "github.com/kedacore/keda/v2"))
    kinds = yaml.safe_load((module / "config" / "crd" / "bases" / "keda.sh_scaledobjects.yaml").read_text("utf-8"))
    schema = kinds["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    found = yaml.safe_load(text)
    jsonschema_rs.validate(schema, found)
    strict = json.loads(json.dumps(schema["properties"]["spec"]))
    assert found["spec"].keys() <= strict["properties"].keys()
    assert found["spec"]["triggers"][0].keys() <= strict["properties"]["triggers"]["items"]["properties"].keys()
