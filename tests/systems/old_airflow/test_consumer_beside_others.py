"""The manual's commands install the consumer beside Airflow 2 on Python 3.11, and beside Celery."""

import shutil
import subprocess
import sys
from contextlib import closing

import pytest

from manual.pages import fenced
from support.cases.consumer_examples import PAGE, PythonExample
from support.cases.written_outcomes import WrittenOutcomes
from support.servers.environments import LOCKED, LOCKS, WITHOUT_WHEELS, clean_variables, conda_programs, install
from support.servers.kafka_case import fresh_name
from support.tree import ROOT
from support.waiting import until


@pytest.mark.parametrize(("lock", "module"), [("airflow-2.10", "airflow"), ("celery", "celery")])
def test_the_light_installation_changes_no_other_package_and_reads_outcomes(kafka, tmp_path, lock, module):
    base = conda_programs("python", "3.11") / "python" if module == "airflow" else sys.executable
    subprocess.run([base, "-m", "venv", tmp_path / "venv"], check=True)
    python = tmp_path / "venv" / "bin" / "python"
    install(python, *LOCKED, str(LOCKS / f"{lock}.txt"), *WITHOUT_WHEELS.get(lock, ()))
    clone = tmp_path / "clone"
    shutil.copytree(ROOT / "services" / "finality", clone / "services" / "finality")
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, clone)
    variables = clean_variables() | {"AIRFLOW_HOME": str(tmp_path / "airflow")}
    variables["PATH"] = f"{python.parent}:{variables['PATH']}"

    def shell(script):
        done = subprocess.run(
            ["sh", "-ec", script], cwd=clone, env=variables, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    before = set(shell("pip list --format freeze").split())
    shell(fenced(PAGE, "sh")[0])
    after = set(shell("pip list --format freeze").split())
    assert before < after
    added = {line.partition("==")[0].replace("_", "-") for line in after - before}
    assert added <= {"finality", "confluent-kafka", "msgspec"}
    assert shell(f"python -c 'import {module}, finality.consumer as c; print(c.__file__)'").startswith(str(tmp_path))

    topic = WrittenOutcomes(kafka, fresh_name(), partitions=2)
    topic.write(range(1, 6))
    with closing(PythonExample(tmp_path, topic.sites, topic.namespace, python=python)) as example:
        until(lambda: len(example.jobs()) == 10, lambda: f"the outcomes of {example.process}")
