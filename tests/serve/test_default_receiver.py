"""The README's receiver, which has only `allow`, hears of a miss without a destination and of a rejected report."""

import time
import tomllib
from contextlib import closing

from confluent_kafka import Producer

from finality.features.self_monitoring.new_dead_letters import NewDeadLetters
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.local_site import home_of, local_site
from support.command import finality
from support.waiting import until
from support.web.slack_api import TOKEN, SlackApiServer


def test_the_first_channel_is_the_last_resort(tmp_path):
    folder = tmp_path / "site"
    folder.mkdir()
    slack = SlackApiServer(lambda: time.time_ns() // 10**6, "#data-oncall")
    channel = slack.channels["#data-oncall"]
    with closing(slack), local_site(folder, tmp_path) as site:
        assert "nobody would be told" in site.get("summary")["not_told"]
        until(lambda: "warning: nobody would be told" in finality("site", "status", folder=folder).out, "the warning")
        settings = folder / "finality.toml"
        settings.touch(0o600)
        receiver = f'kind = "slack", url = "{slack.url}", key = "{TOKEN}", allow.default = ["#data-oncall"]'
        settings.write_text(f"alerts.receivers.slack = {{{receiver}}}\n")
        assert finality("alerts", "test", "#data-oncall", folder=folder).code == 0

        producer = Producer(tomllib.loads((home_of(folder) / "context.toml").read_text())["sites"]["primary"]["kafka"])
        for _ in range(3):
            producer.produce("finality.raw.canonical", '{"job": "default/a/b/c/1", "phase": "FAILED", "error": "x"}')
        assert producer.flush(30) == 0
        site.send("default/canonical/prod/export/1", "FAILED")
        until(lambda: any("export" in message.text for message in channel), "the miss")
        until(lambda: any("were rejected" in message.text for message in channel), "the system alert", timeout_s=240)
        (alert,) = [message.text for message in channel if "were rejected" in message.text]
        assert "finality.raw.canonical" in alert
        assert site.get("summary")["not_told"] == ""

        context = load_context(str(home_of(folder) / "context.toml"))
        for minutes, names in ((30, ["DEAD_LETTERS"]), (70, [])):  # A monitor starts so much later.
            later_ms = time.time_ns() // 10**6 + minutes * 60_000
            found = NewDeadLetters(later_ms).check(open_site(context, "primary"), later_ms)
            assert [problem.name for problem in found] == names
