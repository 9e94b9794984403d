"""A collector under `finality serve` at two sites, with a real Temporal server and a forced failover."""

from __future__ import annotations

import time
from pathlib import Path

from serve.conftest import serve
from serve.served import write_config
from support.command import finality
from support.waiting import until

__all__ = ["serve"]

TABLES = """
[collectors.workflows]
kind = "temporal"
url = "{url}"
tenant = "acme"
interval = "1s"
overlap = "2s"
backfill = "1s"
"""


def test_the_second_site_continues_from_the_position_of_the_first(serve, stack1, temporal, tmp_path: Path) -> None:
    config = write_config(tmp_path, stack1, ("primary", "dr"), TABLES.format(url=temporal.url))
    primary = serve(config)
    dr = serve(config, site="dr")
    primary.logs("collector_starts")
    before = temporal.start("before", "succeed")
    dr.shows(f"acme/temporal/default/workflow/{before}", "SATISFIED")
    assert dr.events("collector_starts") == [], "only the active site polls"

    primary.process.kill()
    during = temporal.start("during", "fail")
    time.sleep(6)  # A collector without the position would not look back this far.
    takeover = finality("--config", config, "site", "takeover", "--forced", "--accept-fork", folder=tmp_path)
    assert takeover.code == 0, takeover.err
    dr.shows(f"acme/temporal/default/workflow/{during}", "VIOLATED")
    dr.shows(f"acme/temporal/default/workflow/{before}", "SATISFIED")

    def behind() -> dict[str, float]:
        return {labels["service"]: value for labels, value in dr.metric("finality_collector_behind")}

    until(lambda: behind() == {"collector": 0, "validator": 0}, lambda: f"both to report it, not {behind()}")
