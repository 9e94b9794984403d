"""Each line holds one assignment or one asserted fact, wherever splitting it keeps the behaviour."""

from __future__ import annotations

from support.packed_statements import find_packed
from support.runner.suites import SUITES
from support.tree import PACKAGE, ROOT, name_of, python_files, text_of, tree_of

# Splitting a suite's files makes the suite due. A suite leaves this list when its files have been split.
UNSPLIT_SUITES = (
    "alertmanager",
    "browser",
    "celery",
    "contracts",
    "cron",
    "dbt",
    "game-day",
    "keycloak",
    "kubelet",
    "kubernetes",
    "kubernetes-actions",
    "notifications",
    "one-machine",
    "placer",
    "postgres",
    "profiles",
    "registry",
    "rollouts",
    "schedules",
    "settings",
    "slurm",
    "stack",
    "temporal",
)


def test_no_statement_is_packed_if_it_can_be_split() -> None:
    exempt = {ROOT / place for name in UNSPLIT_SUITES for place in SUITES[name].tests}
    exempt |= {(PACKAGE / place).resolve() for name in UNSPLIT_SUITES for place in SUITES[name].code}
    found = [
        (name_of(path), packed.statement.lineno)
        for path in python_files()
        if exempt.isdisjoint((path, *path.parents))
        for packed in find_packed(text_of(path), tree_of(path))
        if not packed.obstacle
    ]
    places = "\n".join(f"{name}:{line}" for name, line in found)
    names = " ".join(dict.fromkeys(name for name, _ in found))
    assert not found, f"{places}\nSplit them: PYTHONPATH=tests .venv/bin/python -m support.packed_statements {names}"
