"""The rights that the page names are all that a drill needs; Kafka's and Redis's own rules judge."""

from __future__ import annotations

import json
import re
from collections.abc import Callable

import pytest
from redis import Redis

from clusters.secured import Secured
from finality.kafka.setup.acls import Grant, add_missing
from finality.kafka.setup.permissions import Right
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.tree import ROOT
from support.waiting import until

pytestmark = pytest.mark.release
SCENARIO = """title: Killed, and back in new topics
partitions: 2
rate: 100
steps:
  - {wait: 8s, do: kill, what: first}
  - {do: takeover, kind: forced}
  - {wait: 3s, do: start, what: first}
  - {do: failback}
"""


def test_drill_runs_and_cleans_up_with_documented_permissions(secured: Secured, sites: Callable[..., SiteCase]) -> None:
    here = sites()
    page = (ROOT / "docs/recover/DRILLS.md").read_text().replace("NAMESPACE", here.namespace)
    grants = [
        Grant("User:d", Right(resource, prefix, True, operation))
        for operation, resources, prefix in re.findall(r"^\| ([A-Z]+) \| (.+) \| `(.+)` \|$", page, re.M)
        for resource in resources.split(", ")
    ]
    (user,) = re.findall(r"`(ACL SETUSER .+)`", page)
    lines = [f'namespace = "{here.namespace}"']
    for site in (here.site, here.dr):
        assert add_missing(site.kafka, grants)
        url = secured.stack.redis_urls[site.name]
        Redis.from_url(url).execute_command(*user.split())
        login = ", ".join(f'"{name}" = "{value}"' for name, value in secured.login("d", site=site.name).items())
        own = url.replace("://", "://drill:PASSWORD@")
        lines += [f"[sites.{site.name}]", f"kafka = {{{login}}}", f'redis = {{url = "{own}"}}']
    config, scenario, out = (here.folder / name for name in ("drill.toml", "killed.yaml", "drills"))
    config.write_text("\n".join(lines) + "\n")
    scenario.write_text(SCENARIO)
    load = here.feed_load(Workload(borg_rows(2_000)), each=1)  # the real input grows, so the drill must read it

    drill = here.finality("drills", "run", str(scenario), "--out", str(out), config=config)
    until(lambda: drill.code is not None, lambda: f"the end of {drill}", load.step, 900)

    assert drill.code == 0, str(drill)
    (path,) = out.glob("*/report.json")
    report = json.loads(path.read_bytes())
    assert (report["verdict"], report["untouched"], report["clean"]) == ("met", True, True)
    for url in secured.stack.redis_urls.values():
        assert Redis.from_url(url).keys(f"{{{here.namespace}-drill-*") == []
