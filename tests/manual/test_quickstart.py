"""The quickstart and the README's example work as written, starting from an empty folder."""

from __future__ import annotations

import json
import shlex
import time
from contextlib import closing

import pytest

from finality.core.contracts.read_yaml import load_contract
from finality.lab.stack.tcp_ports import choose_ports
from manual.pages import Quickstart, user_shell
from serve.served import request
from support.readme import CONTRACT, SERVE, block_with, checkout, cron_command
from support.waiting import until
from support.web.slack_api import TOKEN, SlackApiServer

pytestmark = pytest.mark.release


def test_the_quickstart_prints_what_the_page_shows(tmp_path):
    with user_shell(tmp_path) as shell:
        quickstart = Quickstart(shell)
        quickstart.follow(7)
        jobs = json.loads(request(f"{quickstart.url}/api/v1/jobs")[1])["jobs"]
        outcomes = {job["name"]: job["outcome"] for job in jobs if job["contract"] == "nightly"}
        assert outcomes == {"monday": "VIOLATED", "tuesday": "SATISFIED"}
        assert [job["phase"] for job in jobs if job["contract"] == "backup"] == ["SUCCEEDED"]
        until(lambda: json.loads(request(f"{quickstart.url}/api/v1/job-alerts")[1]) == [], "the series' recovery")
        quickstart.follow(8)
    assert list((tmp_path / "quickstart/.finality/stack/local/run").iterdir()) == []


def test_the_steps_of_the_readme_monitor_a_cron_job_and_an_empty_backup_reaches_slack(tmp_path):
    """Only the port, the folder and Slack's address and token differ from the page. The job has cron's shell."""
    address = f"127.0.0.1:{choose_ports(1)[0]}"
    job = cron_command(checkout(tmp_path), f"http://{address}")
    (tmp_path / "empty").mkdir()
    empty_job = cron_command(tmp_path, f"http://{address}", "empty")
    slack = SlackApiServer(lambda: time.time_ns() // 10**6, "#data-oncall")
    channel = slack.channels["#data-oncall"]

    def get(path):
        return json.loads(request(f"http://{address}/api/v1/{path}")[1])

    with closing(slack), user_shell(tmp_path) as shell:
        shell.run(f"export TZ=UTC; {SERVE} --listen {address} & serve=$!")
        until(lambda: "The dashboard is at" in shell.output(), shell.output)
        for line in block_with("series monitor").lines:
            typed = line.replace('"xoxb-YOUR-TOKEN"', f'"{TOKEN}", url = "{slack.url}"')
            assert shell.run(typed) == 0, shell.output()
        assert "using the settings in finality.toml" in shell.output()
        listing = f"finality series list --api http://{address} | grep 'backup .* no run yet'"
        until(lambda: shell.run(listing) == 0, shell.output)
        assert shell.run("finality contracts show backup --json > applied.json") == 0, shell.output()
        applied = json.loads((tmp_path / "applied.json").read_text())
        assert applied["version"] == load_contract(CONTRACT, "README.md")[0].version

        cron = f"env -i HOME={tmp_path} PATH=/usr/bin:/bin /bin/sh -c"
        assert shell.run(f"{cron} {shlex.quote(job)}") == 0, shell.output()
        assert shell.run(f"{cron} {shlex.quote(empty_job)}") == 0, shell.output()
        until(lambda: any("bytes was" in message.text for message in channel), shell.output)
        assert [(alert["contract"], alert["cause"]) for alert in get("job-alerts")] == [("backup", "VIOLATED")]
        until(lambda: sorted(row["outcome"] for row in get("jobs")["jobs"]) == ["SATISFIED", "VIOLATED"], "outcomes")

        time.sleep(2)  # Slack takes one message a second in a channel, and the alert has just arrived.
        assert shell.run("finality alerts test '#data-oncall'") == 0, shell.output()
        assert f"testing through the server at http://{address}" in shell.output()
        assert shell.run("kill $serve && wait $serve") == 0
