"""An SQLite that cannot hold the job index is named before anything starts."""

import sqlite3
import subprocess
import sys

import pytest

from finality.components.table import COMPONENTS
from finality.core.errors import UsageError
from finality.index.tables import open_tables
from finality.settings import Context, Site
from support.tree import ROOT

CONTEXT = Context(sites={"primary": Site({"bootstrap.servers": "unused"})})


class WithoutTrigrams(sqlite3.Connection):
    """Answers as SQLite 3.26 does."""

    def execute(self, statement, *values):
        return super().execute(statement.replace("trigram", "absent"), *values)


def test_what_needs_the_index_names_the_remedy_and_the_engine_still_runs(monkeypatch, tmp_path):
    connect = sqlite3.connect
    monkeypatch.setattr(sqlite3, "connect", lambda path: connect(path, factory=WithoutTrigrams))
    for name in ("api", "validator"):
        with pytest.raises(UsageError, match=r"SQLite 3\.34 or newer.*uv or conda"):
            COMPONENTS[name].require_usable(CONTEXT)
    with pytest.raises(UsageError, match=r"SQLite 3\.34"):
        open_tables(tmp_path / "index.sqlite", "history")
    COMPONENTS["ingest"].require_usable(CONTEXT)


def test_make_finds_a_supported_python_or_names_the_version(tmp_path):
    newer = tmp_path / "python3"
    pretence = "import sys; sys.version_info = (3, 15, 1); sys.version = sys.argv[2]; exec(sys.argv[1])"
    newer.write_text(f'#!/bin/sh\nexec {sys.executable} -c "{pretence}" "$2" 3.15.1\n')
    newer.chmod(0o755)

    def find():
        path = {"PATH": str(tmp_path)}
        return subprocess.run([ROOT / "deploy/find-python"], env=path, capture_output=True, text=True, check=False)

    assert find().returncode == 1
    assert "needs Python 3.14" in find().stderr
    assert "python3 is Python 3.15.1" in find().stderr
    (tmp_path / "python3.14").symlink_to(sys.executable)
    assert find().stdout == "python3.14\n"
