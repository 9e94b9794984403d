"""Real Celery tasks, through the relay, HTTP intake and the preset, as docs/sources/RELAYS.md describes it."""

from __future__ import annotations

import json
import subprocess
import time
from pathlib import Path

from finality.lab.stack.stack import Stack
from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables, programs_of
from support.systems.collecting_site import collecting_site
from support.systems.daemons import Daemons
from support.tree import PACKAGE
from support.waiting import until

HERE = Path(__file__).parent
ENDINGS = {
    "succeed": ("SATISFIED", "SUCCEEDED", ""),
    "fail": ("VIOLATED", "FAILED", "ERROR"),
    "soft_limit": ("VIOLATED", "FAILED", "TIMEOUT"),
    "hard_limit": ("VIOLATED", "FAILED", "TIMEOUT"),
    "recovers": ("SATISFIED", "SUCCEEDED", ""),
    "gives_up": ("VIOLATED", "FAILED", "ERROR"),
    "crash": ("VIOLATED", "FAILED", "WORKER_LOST"),
    "expired": ("CANCELLED", "CANCELLED", "EXPIRED"),
}


def test_tasks_get_their_outcomes_although_the_api_starts_late(stack1: Stack, tmp_path: Path) -> None:
    python = programs_of("celery") / "python"
    (port,) = choose_ports(1)
    with collecting_site(stack1, tmp_path, "") as site:
        site.finality.command("sources", "apply", str(PACKAGE / "data" / "presets" / "celery.yaml"))
        added = site.finality.command("api", "token", "add", "--name=relay", "--role=producer", "--tenant=default")
        environment = clean_variables() | {
            "BROKER": stack1.redis_urls["dr"],
            "FINALITY_URL": f"http://127.0.0.1:{port}",
            "FINALITY_TOKEN": added.strip(),
            "PYTHONPATH": f"{PACKAGE.parent}:{HERE}",
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        celery = Daemons(tmp_path, environment)
        try:
            relay = ["env", "TZ=JST-9", python, "-m", "finality.client.celery_relay", "--app", "celery_shop"]
            celery.start("relay", relay, lambda: "receiving events" in celery.log("relay"))
            worker = [python, "-m", "celery", "--app", "celery_shop", "worker", "--task-events", "--concurrency=2"]
            celery.start("worker", [*worker, "--without-mingle"])
            script = [python, "-c", "import celery_shop; celery_shop.submit()"]
            ids = json.loads(subprocess.run(script, env=environment, capture_output=True, check=True).stdout)
            keys = {name: f"default/celery/default/task/{ident}" for name, ident in ids.items()}
            until(lambda: "events are waiting" in celery.log("relay"), celery.logs)
            site.start("api", "--listen", f"127.0.0.1:{port}")
            site.expect_endings({keys[name]: ending for name, ending in ENDINGS.items()})
        finally:
            celery.close()
        assert site.jobs().keys() == set(keys.values())
        recovered = site.job(keys["recovers"])
        failed = site.job(keys["fail"])
        assert recovered["name"] == "celery_shop.flaky"
        assert recovered["history"][-1]["attempts"] == 3
        assert "the ledger does not balance" in failed["message"]
        assert abs(int(failed["history"][-1]["start"]) / 10**9 - time.time()) < 1_800, "time zones shift nothing"
