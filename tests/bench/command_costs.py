"""What the daily commands cost in the folder of a filled site."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time

from bench.filled_site import Cost, FilledSite
from serve.served import request
from support.waiting import until

# The commands that change something get another series or another value in each round.
COMMANDS = {
    "--version": "--version",
    "--help": "--help",
    "exec -- true": "exec --name tiny -- true",
    "jobs list": "jobs list",
    "jobs list --name": "jobs list --name load-7",
    "jobs show": "jobs show {failed}",
    "jobs explain": "jobs explain {failed}",
    "series list": "series list",
    "series show": "series show load-0",
    "series monitor": "series monitor load-1 --update --deadline {unique}s --yes",
    "series pause": "series pause load-{healthy} --for 1h",
    "series rename": "series rename {renamed} renamed-{unique} --tenant t0",
    "alerts list": "alerts list",
    "alerts why": "alerts why {failed}",
    "contracts list": "contracts list",
    "contracts expected": "contracts expected",
    "contracts check, all": "contracts check contracts.yaml",
    "contracts apply, one": "contracts apply one.yaml",
    "contracts dry-run, one": "contracts dry-run one.yaml --history 30d",
    "contracts suggest": "contracts suggest --history 30d",
    "diff, all": "diff -f contracts.yaml",
    "report": "report",
    "causes": "causes --since 7d",
    "audit": "audit",
    "site status": "site status",
    "verify": "verify",
    "backup, again": "backup backup",
}
_REPORTS_FINDINGS = ("diff", "site status")  # These exit with 1 for a difference or a system alert.


def command_cost(site: FilledSite, name: str) -> Cost:
    """Run one of `COMMANDS`. Its workers count towards the client."""
    unique = 10_000 + time.time_ns() // 10**8 % 10**6
    words = COMMANDS[name].format(
        failed=site.failed_run(), unique=unique, healthy=site.series // 2, renamed=_current_name(site)
    )
    contract = json.loads((site.folder / "contracts.yaml").read_text().partition("\n")[0])
    contract["spec"]["deadline"] = f"{unique}s"
    (site.folder / "one.yaml").write_text(json.dumps(contract))
    if name.startswith("backup") and not (site.folder / "backup").exists():
        _client_s(site, words)
    return Cost(*site.charge(lambda: _client_s(site, words)))


def _current_name(site: FilledSite) -> str:
    """The page of a series is missing for a moment after a rename, until the job index has applied that."""
    url = f"{site.url}/api/v1/series/detail?tenant=t0&name=load-4"
    text = until(lambda: (answer := request(url))[0] == 200 and answer[1], "the renamed series")
    return str(json.loads(text)["series"]["name"])


def _client_s(site: FilledSite, words: str) -> float:
    command = [sys.executable, "-m", "finality", *words.split()]
    variables = site.build.variables | {"FINALITY_URL": site.url}  # Only `exec` prefers it to the folder's site.
    with tempfile.TemporaryFile() as output:
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        with subprocess.Popen(command, cwd=site.folder, env=variables, **streams) as child:
            _, status, used = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        assert child.returncode in (0, int(words.startswith(_REPORTS_FINDINGS))), (words, output.read()[-800:])
    return used.ru_utime + used.ru_stime
