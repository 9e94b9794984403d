"""The recipes of CONTRIBUTING.md work when they are applied to a copy of the code exactly as the page shows them.

A Python block is a new file, which the step above it names. A diff block has hunks without line numbers.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from contextlib import closing

import pytest
import yaml

from containers.helm_renderer import documents
from manual.pages import DOCS, blocks, fenced
from support.servers.environments import clean_variables
from support.tree import ROOT
from support.web.raw_servers import RawServer, response

pytestmark = pytest.mark.release
PAGE = "internals/CONTRIBUTING.md"
TEXT = (DOCS / PAGE).read_text("utf-8")
NEW_FILE = re.compile(r"Create `(\w+\.py)` in `([\w/]+)`.*?^```python\n(.*?)^```$", re.M | re.S)
RUN_COMPONENT = """
from prometheus_client import generate_latest
from finality.components.table import COMPONENTS
from finality.runtime.telemetry.simple_metrics import plain_registry

loop = COMPONENTS["pulse"].build(None)
loop.step()
print(generate_latest(plain_registry({}, loop.metrics)).decode())
loop.close()
"""


def apply_diff(folder, diff):
    """Apply each hunk at the only place that has its unchanged lines. Return the paths of the files."""
    sections = re.findall(r"^--- (\S+)\n((?:[ +@].*\n)+)", diff, re.M)
    assert "".join(f"--- {name}\n{body}" for name, body in sections) == diff
    for name, body in sections:
        text = (folder / name).read_text("utf-8")
        for hunk in body.split("@@\n"):
            lines = hunk.splitlines(keepends=True)
            before = "\n" + "".join(line[1:] for line in lines if line[0] == " ")
            after = "\n" + "".join(line[1:] for line in lines)
            assert text.count(before) == 1, f"{name} must have these lines once:{before}"
            text = text.replace(before, after)
        (folder / name).write_text(text, "utf-8")
    return [name for name, _ in sections]


def run(folder, command):
    """The output of a shell command that uses the code in `folder`."""
    variables = clean_variables() | {"PYTHONPATH": str(folder / "services")}
    done = subprocess.run(
        ["bash", "-c", command], cwd=folder, env=variables, capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    folder = tmp_path_factory.mktemp("recipes")
    for name in ("services/finality", "deploy"):
        shutil.copytree(ROOT / name, folder / name, symlinks=True)
    for name in ("compose.yaml", "pyproject.toml"):
        shutil.copy(ROOT / name, folder)
    (folder / ".venv").symlink_to(sys.prefix)
    return folder


@pytest.fixture(scope="module", autouse=True)
def changed_files(copy):
    created = {place + name: code for name, place, code in NEW_FILE.findall(TEXT)}
    assert list(created.values()) == fenced(PAGE, "python")
    for name, code in created.items():
        assert not (copy / name).exists()
        (copy / name).write_text(code, "utf-8")
    edited = [name for diff in fenced(PAGE, "diff") for name in apply_diff(copy, diff)]
    (regenerate_plan,) = re.findall(r"`(\S+finality .* setup plan .*)`", TEXT)
    run(copy, regenerate_plan)
    return [*created, *edited]


def test_the_new_code_passes_the_linter_and_the_formatter(copy, changed_files):
    modules = " ".join(name for name in changed_files if name.endswith(".py"))
    run(copy, f".venv/bin/ruff check {modules} && .venv/bin/ruff format --diff {modules}")


def test_the_new_source_maps_its_record_and_has_a_topic(copy):
    (block,) = [block for block in blocks(PAGE) if block.heading == "Add a source"]
    key, phase = re.search(r"The output lists `(\S+)` as `(\w+)`", TEXT).groups()
    assert re.search(rf"^{key} .* {phase} ", run(copy, block.text), re.M)
    assert "raw.backups" in (copy / "deploy/helm/files/plan.json").read_text("utf-8")


def test_a_trial_of_the_new_target_reads_the_backup_and_only_shows_the_restart(copy):
    (spec,) = re.findall(r"`(spec: \{backup: .*?)`", TEXT)
    with closing(RawServer()) as server:
        server.reply = lambda request: response(200, b'{"status": "error"}', "Content-Type: application/json")
        head = "apiVersion: finality.dev/v1alpha1\nkind: Action\nmetadata: {name: restart}\n"
        (copy / "actions").mkdir()
        (copy / "actions/restart.yaml").write_text(head + spec.replace("URL", json.dumps(server.url)))
        site = f'sites.primary.kafka = {{"bootstrap.servers" = "127.0.0.1:{server.port}"}}\n'  # It is never used.
        (copy / "trial.toml").write_text(f'{site}actions = {{folder = "actions", targets = ["{server.url}"]}}\n')
        shown = run(copy, ".venv/bin/finality --config trial.toml actions try restart --job default/backups/a/run/1")
    assert [(request.method, request.target) for request in server.received] == [("GET", "/backups/db-17")]
    assert f"POST {server.url}/backups/db-17/restart" in shown


def test_the_new_component_has_a_command_and_exports_its_metric(copy):
    (copy / "run_component.py").write_text(RUN_COMPONENT)
    assert "\nfinality_pulse_steps_total 1.0\n" in run(copy, ".venv/bin/python run_component.py")
    assert "pulse" in run(copy, ".venv/bin/finality run --help")


def test_the_new_component_is_deployed_with_its_permissions(copy):
    assert yaml.safe_load((copy / "compose.yaml").read_text("utf-8"))["services"]["pulse"]["command"][1] == "pulse"
    assert "pulse" in (copy / "deploy/helm/files/plan.json").read_text("utf-8")
    values = {"kafka": {"servers": "kafka:9092"}, "redis": {"url": "redis://redis:6379/0"}, "pulse": {"enabled": True}}
    rendered = documents(copy / "deploy/helm", pulse=values)["pulse"]
    names = [document["metadata"]["name"] for document in rendered if document["kind"] == "Deployment"]
    assert [name for name in names if name.endswith("-pulse")]
