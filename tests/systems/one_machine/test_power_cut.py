"""A local site keeps every report that it has acknowledged through a power cut, and starts by itself afterwards."""

import os
import signal
import threading
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path

from serve.local_site import local_site, sign_in
from serve.served import request
from support.command import finality
from support.waiting import until

CUTS = 10


def processes_in(folder):
    found = []
    for link in Path("/proc").glob("[0-9]*/cwd"):
        with suppress(OSError):
            found += [int(link.parent.name)] if link.readlink().is_relative_to(folder) else []
    return found


def report_until_cut(site, disk, prefix, least):
    """Cut the power while reports arrive, and return the outcome of each run that was acknowledged."""
    acknowledged = {}
    url = f"{site.url}/api/v1/events/canonical"

    def report():
        with suppress(OSError, HTTPException):
            for number in range(10_000):
                phase, outcome = ("FAILED", "VIOLATED") if number % 5 == 0 else ("SUCCEEDED", "SATISFIED")
                job = f"acme/canonical/prod/{prefix}/{number}"
                if request(url, {"job": job, "phase": phase}, site.token)[0] == 202:
                    acknowledged[job] = outcome

    reporter = threading.Thread(target=report)
    reporter.start()
    until(lambda: len(acknowledged) >= least, "acknowledged reports")
    victims = processes_in(disk.folder)
    for pid in victims:
        os.kill(pid, signal.SIGSTOP)

    def kill():
        for pid in victims:
            os.kill(pid, signal.SIGKILL)
        until(lambda: site.process.code is not None and not processes_in(disk.folder), "the processes to end")

    disk.cut_power(kill)
    reporter.join()
    return acknowledged


def await_runs(site, wanted):
    def missing():
        page = site.get("jobs?tenant=acme&limit=1000") or {"jobs": []}
        return wanted.items() - {(row["key"], row["outcome"]) for row in page["jobs"]}

    until(lambda: not missing(), lambda: f"{len(missing())} of {len(wanted)} runs: {site.process}")


def test_no_acknowledged_report_is_lost(disk, tmp_path):
    acknowledged = {}
    token = ""
    for cut in range(CUTS + 1):
        with local_site(disk.folder, tmp_path, "--private") as site:
            if not token:
                sign_in(site, disk.folder)
                token = site.token
            site.token = token
            await_runs(site, acknowledged)
            if cut == CUTS:
                assert finality("verify", folder=disk.folder).code == 0
            else:  # The cuts come at different stages of certifying and saving.
                acknowledged |= report_until_cut(site, disk, f"cut-{cut}", 5 + 37 * cut % 90)
