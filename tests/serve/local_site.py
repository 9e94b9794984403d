"""Runs `finality serve --local` in a folder."""

from __future__ import annotations

import os
import sys
from contextlib import contextmanager
from itertools import count

from finality.lab.stack.server_process import recorded
from serve.served import OPTIONS, Served
from support.cases.running import Running
from support.command import finality
from support.forking.product import COMMAND
from support.servers.environments import clean_variables
from support.waiting import until

_STARTS = count()
_START_S = 300


def home_of(folder):
    return folder / ".finality/stack/local"


@contextmanager
def local_site(folder, logs, *words, source=None):
    """Yield the site once its API listens, and stop it afterwards. `source` is that of an earlier release."""
    variables = clean_variables()
    command = COMMAND
    if source is not None:
        variables["PYTHONPATH"] = os.fspath(source / "services")
        command = [sys.executable, "-m", "finality"]
    log = logs / f"serve-{next(_STARTS)}.log"
    words = [*command, "serve", "--local", *OPTIONS, *words]
    site = Served(Running("serve", words, log, folder, variables, fresh=source is not None))
    try:
        # On a busy machine, the first start of a source that is not compiled yet can take minutes.
        until(lambda: site.events("listening") or site.process.code is not None, "the API", timeout_s=_START_S)
        site.logs("listening", service="api")
        yield site
    finally:
        site.process.stop()
        until(lambda: all(server.pid is None for server in recorded(home_of(folder))), "Kafka and Redis to stop")


def sign_in(site, folder):
    """Give the site's test client a new token of an admin."""
    added = finality(
        "api", "token", "add", "--name", "test", "--role", "admin", "--tenant", "*", "--json", folder=folder
    )
    assert added.code == 0, added
    site.token = added.document["token"]
    until(lambda: site.status("jobs") == 200, "the API to know the token")
