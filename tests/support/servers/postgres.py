"""Debian's PostgreSQL for a test, which can stop, freeze and restart it."""

from __future__ import annotations

import os
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
from contextlib import contextmanager, suppress
from pathlib import Path

import psycopg

from support.engine.installing import install_packages
from support.systems.daemons import Daemons

_INSTALLED = Path("/usr/lib/postgresql")
# The server refuses to run as root.
_USER = ("--reuid=65534", "--regid=65534", "--clear-groups") if os.geteuid() == 0 else ()
_TIED = ("setpriv", *_USER, "--pdeathsig=KILL")


class Postgres:
    """`url` names an empty database without its `password`. Its collation differs from SQLite's, as is usual."""

    def __init__(self, host="127.0.0.1", *options):
        if not any(_INSTALLED.glob("*/bin/initdb")):
            install_packages(["postgresql"])
        self._programs = max(_INSTALLED.glob("*/bin/initdb")).parent
        self._folder = folder = Path(tempfile.mkdtemp(prefix="finality-database-"))
        self._daemons = Daemons(folder, {"PATH": os.defpath, "LC_ALL": "C"})
        self._data = folder / "data"
        with socket.create_server((host, 0)) as probe:
            port = probe.getsockname()[1]
        self.url = f"postgresql://finality@{host}:{port}/postgres"
        self.password = secrets.token_hex(12)
        self._options = ("-h", host, "-p", str(port), "-k", folder, *options)
        if _USER:
            os.chown(folder, 65534, 65534)
        (folder / "password").write_text(self.password)
        login = ("--username=finality", f"--pwfile={folder}/password", "--auth=scram-sha-256")
        locale = ("--encoding=UTF8", "--locale=C.UTF-8", "--locale-provider=icu", "--icu-locale=en")
        command = [*_TIED, self._programs / "initdb", *login, *locale, "--no-sync", self._data]
        subprocess.run(command, cwd=folder, check=True, capture_output=True, timeout=300)
        (self._data / "pg_hba.conf").write_text("host all all all scram-sha-256\n")
        self.start()

    def start(self):
        def answers():
            with suppress(psycopg.OperationalError):
                return self.sql("select 1")

        self._daemons.start(
            "postgres", [*_TIED, self._programs / "postgres", "-D", self._data, *self._options], answers
        )

    def crash(self):
        self._daemons.stop("postgres", signal.SIGQUIT)

    @contextmanager
    def frozen(self):
        """Suspend the server, which keeps its connections open but does not respond."""
        pids = [int((self._data / "postmaster.pid").read_text().split()[0])]
        os.kill(pids[0], signal.SIGSTOP)
        pids += map(int, Path(f"/proc/{pids[0]}/task/{pids[0]}/children").read_text().split())
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            yield
        finally:
            for pid in reversed(pids):
                os.kill(pid, signal.SIGCONT)

    def sql(self, statement):
        with psycopg.connect(self.url, password=self.password, autocommit=True) as connection:
            result = connection.execute(statement)
            return result.fetchall() if result.description else []

    def close(self):
        with suppress(KeyError):  # A test has left it stopped.
            self.crash()
        shutil.rmtree(self._folder)
