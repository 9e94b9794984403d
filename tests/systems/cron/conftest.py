"""A site with an API that requires a token."""

from typing import NamedTuple

import pytest

from finality.lab.stack.tcp_ports import choose_ports
from support.systems.collecting_site import CollectingSite, collecting_site
from support.tree import PACKAGE
from support.waiting import until


class Api(NamedTuple):
    site: CollectingSite
    url: str
    token: str

    def expect(self, outcomes):
        """Wait until the ended runs of each series have exactly these outcomes, and return the runs of all series."""

        def found():
            jobs = self.site.jobs().values()
            return {
                name: {job["outcome"] for job in jobs if job["series"] == name and job["outcome"]} for name in outcomes
            }

        until(lambda: found() == outcomes, lambda: f"{found()}: {self.site.daemons.logs()}")
        return list(self.site.jobs().values())


@pytest.fixture(scope="module")
def api(stack1, tmp_path_factory):
    with collecting_site(stack1, tmp_path_factory.mktemp("api"), "", PYTHONPATH=str(PACKAGE.parent)) as site:
        (port,) = choose_ports(1)
        token = site.finality.command("api", "token", "add", "--name=cron", "--role=producer", "--tenant=default")
        site.start("api", "--listen", f"127.0.0.1:{port}")
        until(lambda: "api at primary is running" in site.daemons.log("api"), site.daemons.logs)
        yield Api(site, f"http://127.0.0.1:{port}", token.strip())
