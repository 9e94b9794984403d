"""Runs the consumers that the manual shows. Each keeps its table in an SQLite file."""

from __future__ import annotations

import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

from manual.pages import fenced
from support.cases.running import Running
from support.tree import ROOT

PAGE = "recover/CONSUMERS.md"


class _Example:
    def __init__(self, name, command, database):
        self._name = name
        self._command = command
        self._database = database
        self.process = self._start()

    def crash(self):
        """Kill the process, and start another."""
        self.close()
        self.process = self._start()

    def close(self):
        self.process.kill()

    def jobs(self):
        """The job of each row that is an outcome, sorted."""
        assert self.process.code is None, self.process
        with closing(sqlite3.connect(self._database, timeout=30)) as db:
            has_table = db.execute("SELECT 1 FROM sqlite_master WHERE name = 'outcomes'").fetchall()
            rows = db.execute("SELECT job FROM outcomes WHERE kind = 'outcome'") if has_table else ()
            return sorted(job for (job,) in rows)

    def _start(self):
        folder = self._database.parent
        return Running(self._name, self._command, folder / f"{self._name}.log", folder)


class PythonExample(_Example):
    """The program on the manual's page, with only its sites and its namespace replaced."""

    def __init__(self, folder, sites, namespace, name="example", python=sys.executable):
        text = fenced(PAGE, "python")[0].replace('namespace="finality"', f'namespace="{namespace}"')
        lines = [f"sites = {sites!r}" if line.startswith("sites = ") else line for line in text.splitlines()]
        super().__init__(name, [str(python), "-c", "\n".join(lines)], folder / "outcomes.db")


class JavaExample(_Example):
    """The program in `deploy/example-consumer`, which Maven builds in `folder`. It reads at one site at a time."""

    def __init__(self, folder, settings, namespace, name="java"):
        project = folder / "example-consumer"
        if not project.exists():
            shutil.copytree(ROOT / "deploy" / "example-consumer", project, ignore=shutil.ignore_patterns("target"))
            built = subprocess.run(["mvn", "-B", "-q", "package"], cwd=project, capture_output=True, check=False)
            assert built.returncode == 0, built.stdout.decode()
        self._settings = folder / "kafka.properties"
        self._point_at(settings)
        jar = project / "target" / "outcome-table.jar"
        command = ["java", "-jar", str(jar), str(self._settings), "jdbc:sqlite:java.db", namespace]
        super().__init__(name, command, folder / "java.db")

    def move(self, settings):
        """Restart it at another site."""
        self._point_at(settings)
        self.crash()

    def _point_at(self, settings):
        self._settings.write_text(f"bootstrap.servers={settings['bootstrap.servers']}\n")
