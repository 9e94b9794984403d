"""`finality.testing`, as the tests of another project use it."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from finality.core.errors import Failed, UsageError
from finality.lab.stack import Stack
from finality.testing import running_finality, servers_of
from support.servers.environments import STRICT, clean_variables, install
from support.tree import ROOT, files

CONTRACT = """
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: nightly}
spec:
  selector: {source: canonical}
  targetState: {phase: SUCCEEDED, metrics: {rows: ">= 10"}}
  settle: none
"""


def run(number: int, rows: int) -> dict[str, object]:
    """The end of a run."""
    return {"job": f"default/canonical/default/nightly/{number}", "phase": "SUCCEEDED", "metrics": {"rows": rows}}


def check(**where: str) -> None:
    """Outcomes under a contract of its own."""
    with running_finality(**where) as site:  # type: ignore[arg-type]
        site.apply(CONTRACT)
        site.send(run(1, 12), run(2, 9))
        assert site.outcome("default/canonical/default/nightly/1") == "SATISFIED"
        assert site.outcome("default/canonical/default/nightly/2") == "VIOLATED"
        site.end("ingest")
        with pytest.raises(Failed, match="ingest exited with"):
            site.outcome("default/canonical/default/nightly/3")


def test_testing_module_works_with_existing_servers(stack1: Stack) -> None:
    check(kafka=stack1.primary.bootstrap, redis=stack1.redis_url)


def test_testing_module_works_with_its_own_stack() -> None:
    """This is the real job that `make test` runs."""
    check(where="stack")


def test_kafka_address_without_redis_address_is_rejected() -> None:
    with pytest.raises(UsageError, match="of both"), servers_of(kafka="127.0.0.1:9092"):
        pass


def example() -> str:
    """The test that the page about installation shows."""
    blocks = re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/operate/INSTALL.md").read_text("utf-8"), re.M | re.S)
    (found,) = [block for block in blocks if "finality.testing" in block]
    return found


@pytest.mark.release
def test_documented_example_works_from_a_wheel_in_another_project(stack1: Stack, tmp_path: Path) -> None:
    """The page's example passes there, and with a wrong expectation it fails."""
    source = tmp_path / "source"  # without what earlier builds left in ours
    for path in files():
        (source / path.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, source / path.relative_to(ROOT))
    build = [sys.executable, "-m", "pip", "wheel", "--quiet", "--no-deps", "--no-build-isolation", "-w", tmp_path]
    subprocess.run([*build, source], env=clean_variables(), check=True, timeout=300)
    (wheel,) = tmp_path.glob("finality-*.whl")
    known = re.findall(r"^\S+==[^\\]+", (ROOT / "deploy" / "locks" / "dev.txt").read_text("utf-8"), re.M)
    (tmp_path / "known.txt").write_text("\n".join(known))
    venv.create(tmp_path / "venv", symlinks=True)
    python = tmp_path / "venv" / "bin" / "python"
    install(python, *STRICT, "-c", str(tmp_path / "known.txt"), "pytest", f"finality[testing] @ {wheel.as_uri()}")

    project = tmp_path / "project"
    project.mkdir()
    (project / "test_right.py").write_text(example())
    (project / "test_wrong.py").write_text(example().replace('"SATISFIED"', '"VIOLATED"'))
    servers = {"FINALITY_TEST_KAFKA": stack1.primary.bootstrap, "FINALITY_TEST_REDIS": stack1.redis_url}
    done = subprocess.run(
        [python, "-m", "pytest", "-rA", "--tb=line"],
        cwd=project,
        env={**clean_variables(), **servers},
        check=False,
        capture_output=True,
        text=True,
        timeout=600,
    )
    said = done.stdout + done.stderr
    assert "PASSED test_right.py" in said, said
    assert "AssertionError: assert 'SATISFIED' == 'VIOLATED'" in said, said
    assert done.returncode == 1
