"""A real Prometheus scrapes the series of a virtual site with the manual's job, and runs the rules and the panels."""

import json
import re
from contextlib import closing, suppress

import httpx
import yaml

from finality.lab.stack.tcp_ports import choose_ports
from support.servers.environments import clean_variables
from support.servers.prometheus import hurried, tool
from support.systems.daemons import Daemons
from support.tree import ROOT
from support.waiting import until
from support.web.virtual_site import served_virtual_site

MONITORING = ROOT / "deploy/monitoring"
ODD_NAME = 'a "quoted" \\ name'


def report_runs(api, now):
    runs = [("load", "SUCCEEDED"), ("load", "FAILED"), (ODD_NAME, "SUCCEEDED"), ("paused", "FAILED"), ("old", "FAILED")]
    for number, (series, phase) in enumerate(runs):
        start = now - (100 - 10 * number) * 10**9
        event = {"job": f"acme/canonical/prod/run/{number}", "series": series, "phase": phase}
        api.post("/api/v1/events/canonical", json=event | {"start": str(start), "end": str(start + 5 * 10**9)})


def write_configuration(folder, site, token):
    (example,) = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/monitor/PROMETHEUS.md").read_text("utf-8"), re.S)
    (job,) = yaml.safe_load(example)["scrape_configs"]
    job |= {"scheme": "http", "scrape_interval": "2s", "static_configs": [{"targets": [site.partition("//")[2]]}]}
    job["authorization"]["credentials_file"] = "token"
    (folder / "token").write_text(f"{token}\n")
    (folder / "rules.yaml").write_text(hurried((MONITORING / "series-alerts.yaml").read_text()))
    settings = {"global": {"evaluation_interval": "1s"}, "rule_files": ["rules.yaml"], "scrape_configs": [job]}
    (folder / "prometheus.yaml").write_text(json.dumps(settings))


def test_the_rule_fires_for_the_failing_series_and_every_panel_has_data(tmp_path):
    address = f"127.0.0.1:{choose_ports(1)[0]}"

    def query(expression):
        with suppress(httpx.TransportError):
            answer = httpx.get(f"http://{address}/api/v1/query", params={"query": expression}, trust_env=False)
            assert answer.status_code in (200, 503), answer.text
            rows = answer.json()["data"]["result"] if answer.is_success else []
            return {row["metric"].get("series", ""): float(row["value"][1]) for row in rows}
        return {}

    hooks = {"response": [httpx.Response.raise_for_status]}
    (tmp_path / "site").mkdir()
    with (
        served_virtual_site(tmp_path / "site") as site,
        httpx.Client(base_url=site, trust_env=False, timeout=120, event_hooks=hooks) as api,
        closing(Daemons(tmp_path, clean_variables())) as daemons,
    ):
        state = api.post("/control", json={"wait": 0}).json()
        api.headers["Authorization"] = f"Bearer {state['tokens']['acme']}"
        report_runs(api, state["now"])
        api.post("/control", json={"wait": 120})
        api.post("/api/v1/series/pause", json={"tenant": "acme", "name": "paused", "duration": "1d"})
        api.post("/api/v1/series/retire", json={"tenant": "acme", "name": "old", "reason": "It is gone."})
        api.post("/control", json={"wait": 10})
        write_configuration(tmp_path, site, state["tokens"]["acme"])
        options = ["--config.file=prometheus.yaml", "--storage.tsdb.path=data", f"--web.listen-address={address}"]
        daemons.start("prometheus", [tool("prometheus"), *options])
        until(lambda: query('ALERTS{alertstate="firing"}'), daemons.logs)

        assert query('ALERTS{alertname="FinalitySeriesBroken"}') == {"load": 1}
        assert query("finality_series_paused") == {"load": 0, ODD_NAME: 0, "paused": 1}
        assert query("finality_series_recent_misses") == {"load": 1, ODD_NAME: 0, "paused": 1}
        assert query("finality_series_last_duration_seconds") == {"load": 5, ODD_NAME: 5, "paused": 5}
        for panel in json.loads((MONITORING / "series-dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                assert query(re.sub(r"\$tenant|\$series", ".*", target["expr"])), panel["title"]
