"""Every page on real servers: two sites, the 54,042 Borg jobs, alerts, a fleet, a dead letter and a drill.

Pictures of the pages stay in the test's folder; name it with `--basetemp` to look at them.
"""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path

import pytest

from finality.lab.demo import packaged
from finality.lab.stack import Stack
from support.api.served_site import ServedSite
from support.command import finality
from support.waiting import until
from support.web.visits import visited

pytestmark = pytest.mark.release
VIOLATED = 1_619 + 1_657  # The trace's violated jobs, and those that were killed after more than their hour.
MORE = """
[sites.dr]
kafka = {{"bootstrap.servers" = "{kafka}"}}
redis = {{url = "{redis}"}}
[fleets.trainers]
max_workers = 5
contracts = ["nightly-models"]
"""


def test_every_page_shows_what_the_sites_hold(stack1: Stack, tmp_path: Path) -> None:
    drill = finality("drills", "run", "quick", "--stack", "--out", "reports", folder=tmp_path, seconds=600)
    assert drill.code == 0, drill
    more = MORE.format(kafka=stack1.cluster("dr").bootstrap, redis=stack1.redis_url)
    with closing(ServedSite(stack1, tmp_path, more)) as site:
        site.services += [site.run(name) for name in ("copier", "standby", "projector")]
        site.services += [site.run("scaler", "--listen", "127.0.0.1:0")]
        site.start_validator()
        site.command("contracts", "apply", str(packaged("contracts/borg.yaml")))
        site.replay_model_runs()
        site.command("replay", "--source", "google-borg", str(packaged("borg-jobs.csv.gz")))
        (tmp_path / "bad.ndjson").write_text('{"job": "acme/canonical/nightly/run/1", "phase": "SUCCESS"}\n')
        site.command("replay", "--source", "canonical", "bad.ndjson")

        def figures() -> tuple[int, int]:
            summary = site.request("summary")
            return (summary["open"], sum(row["more"] for row in summary["broken"])) if summary else (0, 0)

        def alerted() -> dict[str, int]:
            return {row["cause"]: row["jobs"] for row in site.request("job-alerts") if row["contract"] == "borg"}

        wanted = (4_009, VIOLATED + 5)  # The last five belong to the contract of the models.
        until(lambda: figures() == wanted, lambda: f"all jobs; open and broken: {figures()}", timeout_s=300)
        in_alerts = {"VIOLATED": VIOLATED, "UNPROVEN": 75}
        until(lambda: alerted() == in_alerts, lambda: f"all in alerts, not {alerted()}", timeout_s=300)
        for path in ("fleets", "dead-letters"):
            until(lambda path=path: site.request(path), path)
        listed = json.loads(site.command("series", "list", "--json"))["series"]
        assert listed
        assert [row["last_run"] for row in listed] == [row["last_run"] for row in site.request("series")["series"]]
        assert visited("whole", site.address, tmp_path) == []
