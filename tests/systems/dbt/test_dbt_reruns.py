"""`dbt retry` in a real project, whose JSON log is piped to `finality serve`."""

from __future__ import annotations

import json
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

from serve.conftest import serve
from support.servers.environments import clean_variables, programs_of
from support.systems.acting_site import ActingSite
from support.tree import ROOT

__all__ = ["serve"]

# This model fails, except in a retry.
MODEL = "select {{ 1 if env_var('DBT_ENV_CUSTOM_ENV_FINALITY_ORDER', '') else 'no_such_column' }} as id"


def test_a_retry_is_the_next_attempt_within_one_budget(serve, stack1, tmp_path: Path) -> None:
    project = tmp_path / "shop"
    program = str(programs_of("dbt") / "dbt")
    shutil.copytree(ROOT / "tests" / "producers" / "shop", project)
    log = project / "logs" / "dbt.log"
    log.parent.mkdir()
    log.touch()
    (tmp_path / "format").write_text("json")
    env = {"DBT_LOG_FORMAT_FILE": {"file": str(tmp_path / "format")}}
    actions = {"retry": {"dbt": {"project": str(project), "program": program, "env": env}}}

    def build() -> str:
        """Run a build that fails. Returns its key."""
        variables = clean_variables() | {"DBT_LOG_FORMAT_FILE": "json"}
        done = subprocess.run([program, "build"], cwd=project, env=variables, capture_output=True, check=False)
        assert done.returncode == 1, done.stdout
        lines = [json.loads(line)["info"] for line in log.read_text().splitlines() if line.startswith("{")]
        return f"default/dbt/default/invocation/{[row for row in lines if not row['extra']][-1]['invocation_id']}"

    def retries() -> int:
        lines = [json.loads(line)["info"] for line in log.read_text().splitlines() if line.startswith("{")]
        return len({row["invocation_id"] for row in lines if row["extra"]})

    with closing(ActingSite(stack1, tmp_path, f'[actions]\ncommands = ["{program}"]\n', actions)) as site:
        site.start(serve)
        site.contract("shop", {"source": "dbt", "kind": "invocation"}, "retry")
        site.feed("dbt", f"tail -n +1 -F '{log}' | grep --line-buffered '^{{'")

        hopeless = build()
        site.wait_for_outcome(hopeless, "VIOLATED", 3, 180)
        site.has_requests(hopeless, "failed", "failed")
        assert retries() == 2

        (project / "models" / "refunds.sql").write_text(MODEL)
        repaired = build()
        site.wait_for_outcome(repaired, "SATISFIED", 2)
        site.has_requests(repaired, "done")
        assert retries() == 3
