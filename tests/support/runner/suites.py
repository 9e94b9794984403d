"""The suites that need a heavy outside system or much CPU time, and which of them a CI run includes.

A suite is due if its tests or its code differ from its last recorded pass. The suite with the oldest pass is
due as well, because a change elsewhere can break it too. Only a new pass in `suites.json` ends either (ADR 38).
"""

from __future__ import annotations

import json
import os
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from support.runner.file_digest import file_digest
from support.runner.groups import Group, pytest

__all__ = [
    "SERVERLESS_SUITES",
    "SUITES",
    "UNITS",
    "WITHOUT_ACCELERATOR",
    "chosen_suites",
    "digest_of",
    "record_failure",
    "record_pass",
    "suite_groups",
]

VARIABLE = "FINALITY_SUITES"
RECORD = Path(__file__).with_name("suites.json")
UNITS = ("tests/unit", "tests/property")
WITHOUT_ACCELERATOR = ("env", "FINALITY_FAST=off")


class Suite(NamedTuple):
    """tests: files and folders. code: what they are mainly about, below `services/finality`.

    A suite with `markers` shares its folders with `make test`, and runs the tests that this expression selects.
    `prefix` is a command that starts pytest.
    """

    tests: tuple[str, ...]
    code: tuple[str, ...]
    markers: str = ""
    prefix: tuple[str, ...] = ()


_STACK = tuple(f"tests/stack/test_stack{part}.py" for part in ("", "_failures", "_jars", "_servers"))
_AIRFLOW = tuple(f"tests/producers/test_{name}.py" for name in ("airflow_actions", "airflow_sensor", "real_clients"))
_REGRESSIONS = tuple(
    f"tests/promises/test_{name}.py" for name in ("regressions", "company_coverage", "judge", "replays")
)
_PROMISES = sorted(f"tests/promises/{path.name}" for path in Path(__file__).parents[2].glob("promises/test_*.py"))
_COMPANY = (".", "../../tests/promises", "../../schemas")
_RELAYS = ("client/relaying.py", "client/dagster_relay.py", "client/prefect_relay.py")
_LOGINS = ("connection_check", "errors", "logins", "msk_login", "oidc_login", "shared_token", "token_client")
# These suites only compute, and any change to the source makes them due.
SERVERLESS_SUITES = {
    "regressions": Suite(_REGRESSIONS, _COMPANY),
    "slow": Suite(UNITS, (".", "../finality-fast/src", "../../schemas"), "slow and not chaos"),
    "stories": Suite(
        tuple(path for path in _PROMISES if path not in _REGRESSIONS),
        (*_COMPANY, "features/redaction", "features/run_timeline"),
    ),
    "simulation": Suite(("tests/simulation",), (".", "lab/simulation/failures")),
    "python-alone": Suite(
        ("tests/property", "tests/unit/core/quorum", "tests/unit/core/log"),
        (".",),
        "not chaos and (not slow or slow(also_in_python=True))",
        WITHOUT_ACCELERATOR,
    ),
}
SUITES = SERVERLESS_SUITES | {
    "agent": Suite(
        ("tests/systems/agent",),
        ("features/agent", "features/agent/ebpf", "api/nodes", "features/kubernetes/guard", "features/scripts"),
    ),
    "airflow": Suite(
        _AIRFLOW, ("features/actions/targets", "client/airflow.py", "sources/openlineage.py", "sources/dbt")
    ),
    "alertmanager": Suite(
        ("tests/systems/alertmanager",), ("features/alerts/receivers", "features/alerts/try_receivers.py", "outbound")
    ),
    "browser": Suite(
        tuple(f"tests/dashboard/test_{name}.py" for name in ("dashboard", "changing_jobs_in_browser", "drill_page")),
        ("api/pages", "api/routes", "index", "features/drills/page"),
    ),
    "celery": Suite(("tests/systems/celery",), ("data/presets", "client/celery_relay.py", "client/relaying.py")),
    "contracts": Suite(
        ("tests/systems/contracts",),
        ("features/across_runs", "features/contracts", "features/schedules", "features/folders"),
    ),
    "cron": Suite(
        ("tests/systems/cron",),
        (
            "features/contracts/crontabs",
            "features/contracts/healthchecks.py",
            "features/scripts",
            "api/intake/ping_names.py",
            "api/intake/script_routes.py",
            "../../docs/sources/SCRIPTS.md",
        ),
    ),
    "dbt": Suite(("tests/systems/dbt",), ("features/actions/targets", "sources/dbt")),
    "game-day": Suite(("tests/systems/game_day",), ("features/alerts", "features/actions", "components/serve")),
    "guest": Suite(
        ("tests/systems/guest",),
        (
            "features/agent",
            "features/scripts",
            "components/serve",
            "../../deploy/systemd",
            "../../deploy/systemd/user",
            "../../docs/operate/ONE-MACHINE.md",
        ),
    ),
    "keycloak": Suite(("tests/systems/keycloak",), ("api/access", "api/http/path_prefix.py", "api/pages")),
    "kubelet": Suite(
        ("tests/systems/kubelet",), ("features/kubernetes", "../../deploy/helm/templates", "../../docs/operate/HELM.md")
    ),
    "kubernetes": Suite(
        ("tests/systems/kubernetes",), ("features/kubernetes", "sources/kubernetes", "../../deploy/helm/templates")
    ),
    "kubernetes-actions": Suite(("tests/systems/kubernetes_actions",), ("features/actions", "sources/kubernetes")),
    "managed": Suite(
        ("tests/systems/managed",),
        (
            *(f"kafka/client/{name}.py" for name in _LOGINS),
            "kafka/setup/cluster_topics.py",
            "kafka/setup/refused_settings.py",
            "kafka/setup/topic_plan.py",
            "runtime/login_watch.py",
            "redis/server_connection.py",
            "redis/redis_service.py",
            "index/postgres/connection.py",
        ),
    ),
    "nemesis": Suite(
        ("tests/systems/nemesis",),
        ("host", "runtime/stages.py", "kafka/client", "redis", "features/self_monitoring", "api/intake"),
    ),
    "notifications": Suite(
        ("tests/systems/notifications",),
        (
            *(f"features/alerts/{name}.py" for name in ("apprise_post", "http_post", "smtp_post")),
            "features/alerts/receivers",
            "features/series_metrics",
            "../../deploy/monitoring",
        ),
    ),
    "old-airflow": Suite(("tests/systems/old_airflow",), ("client/airflow.py", "sources/reading/cleared_dag_runs.py")),
    "one-machine": Suite(
        ("tests/systems/one_machine",), ("components/serve", "lab/stack", "features/archive", "cli/backup.py")
    ),
    "orchestrators": Suite(
        ("tests/systems/orchestrators",),
        ("data/presets", "sources/openlineage.py", "sources/reading/lineage_facets.py", *_RELAYS),
    ),
    "placer": Suite(("tests/systems/placer",), ("features/placement", "features/placer", "api/placement")),
    "postgres": Suite(("tests/systems/postgres",), ("index", "index/postgres", "components/indexer.py")),
    "profiles": Suite(
        ("tests/systems/profiles",),
        ("../../compose.yaml", "../../deploy/compose", "../../deploy/image", "../../deploy/local-images"),
    ),
    "registry": Suite(("tests/systems/registry",), ("features/topics",)),
    "rollouts": Suite(
        ("tests/systems/rollouts",),
        ("features/rollouts", "api/rollouts", "site/audit", "features/alerts/audit_notifications.py"),
    ),
    "schedules": Suite(("tests/systems/schedules",), ("calendar",)),
    "settings": Suite(("tests/systems/settings",), ("components/reloading", "host", "plugins")),
    "slurm": Suite(("tests/systems/slurm",), ("features/collectors", "sources/slurm", "features/actions/targets")),
    "spark": Suite(
        ("tests/systems/spark",),
        (
            "features/scripts",
            "api/intake/spark_failure_events.py",
            "sources/openlineage.py",
            "sources/reading/spark_facets.py",
            "../../docs/sources/SPARK.md",
        ),
    ),
    "stack": Suite(_STACK, ("lab/stack", "lab/stack/install", "cli/stack.py")),
    "temporal": Suite(
        ("tests/systems/temporal",),
        ("features/collectors", "sources/temporal.py", "features/collectors/collector_lag.py"),
    ),
}
# These start first.
LONG_SUITES = ("game-day", "regressions", "nemesis", "kubelet", "guest", "browser", "stack", "airflow", "kubernetes")
# The agent's tests measure the machine's load, so they run alone. The other two also change the machine's cgroups.
HOLDS = {"agent": tuple(SUITES), "kubelet": ("cgroups",), "slurm": ("cgroups",)}


def suite_groups() -> list[Group]:
    """One group for each suite. A suite that needs servers starts its own."""
    return [_group_of(name) for name in dict.fromkeys((*LONG_SUITES, *SUITES))]


def _group_of(name: str) -> Group:
    suite = SUITES[name]
    is_serverless = name in SERVERLESS_SUITES  # One of their tests can play all saved cases, or all seeds.
    command = [*suite.prefix, *pytest(suite.markers or "not chaos", hung_s=3_000 if is_serverless else 1_500)]
    return Group(name, command, 55 if is_serverless else 40, tests=suite.tests, holds=(name, *HOLDS.get(name, ())))


def digest_of(root: Path, name: str) -> str:
    """A hash of the names and contents of a suite's files. Tidying a Python file does not change it."""
    suite = SUITES[name]
    digest = sha256()
    for place in (*suite.tests, *(f"services/finality/{path}" for path in suite.code)):
        for file in sorted([root / place, *(root / place).rglob("*")]):
            if file.is_file() and "__pycache__" not in file.parts:
                path = file.relative_to(root)
                digest.update(f"{path}\0".encode() + file_digest(path, file.read_bytes()))
    return digest.hexdigest()[:16]


def chosen_suites(root: Path, record: Path = RECORD) -> dict[str, str]:
    """The suites for this commit, each with the reason. Raises `SystemExit` if the environment names a wrong one."""
    if wanted := os.environ.get(VARIABLE):
        names = {"all": list(SUITES), "none": []}.get(wanted, wanted.split(","))
        if unknown := set(names) - set(SUITES):
            raise SystemExit(f"{VARIABLE}: {min(unknown)!r} is not a suite: use all, none or {','.join(SUITES)}")
        return dict.fromkeys(names, "requested")
    passed = json.loads(record.read_text("utf-8"))
    due = {name: "changed" for name in SUITES if passed.get(name, {}).get("digest") != digest_of(root, name)}
    oldest = min(SUITES, key=lambda name: passed.get(name, {}).get("passed", "never"))  # Dates sort first.
    return {oldest: "oldest pass"} | due


def record_pass(name: str, digest: str, record: Path = RECORD) -> None:
    """Note that a suite has just passed with these files."""
    _update(record, name, digest=digest, passed=datetime.now(UTC).isoformat(timespec="microseconds"))


def record_failure(name: str, record: Path = RECORD) -> None:
    """Make a suite due. It keeps its place in the order, so that it cannot take the turn of another one."""
    _update(record, name, digest="failed")


def _update(record: Path, name: str, **fields: str) -> None:
    passed = json.loads(record.read_text("utf-8"))
    passed[name] = passed.get(name, {}) | fields
    record.write_text(json.dumps(passed, indent=1, sort_keys=True) + "\n", "utf-8")
