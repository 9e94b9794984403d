"""A team follows an incident in its own Slack channel, on the real services in virtual time."""

import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.substitution import load_product
from support.web.slack_api import TOKEN, SlackWorkspace

BOT = f'[alerts.receivers.bot]\nkind = "slack"\nurl = "http://127.0.0.1:9/slack"\nkey = "{TOKEN}"\nallow.acme = '


class SlackTeams(Teams):
    def __init__(self, folder):
        self.slack = SlackWorkspace(lambda: self.site.wall_ns() // 10**6, "#data", "#all")
        setup = Setup([*usual_receivers(), system_receiver()], tables=BOT + '["#data", "#all"]\n')
        super().__init__(folder, [Fault("failover", "", 0, 0)], setup)

    def _serve(self, url, headers, body):
        if "/slack/" not in url:
            return super()._serve(url, headers, body)
        status, _, response = self.slack.call(url.rpartition("/")[2], headers, body)
        return status, response


def play(teams):
    site = teams.site
    teams.apply("acme", "load")
    assert teams.command("series", "set", "load", "--notify", "#data")["notify"] == ["#data"]
    teams.command("contracts", "set", "load", "--notify", "#all")
    assert site.command("series", "set", "load", "--notify", "#other")[0] == 2
    assert "#all, through the contract load" in site.command("series", "show", "load")[1]
    assert teams.command("alerts", "test", "#data", "--tenant", "acme")["answers"][0]["is_taken"]
    assert site.command("alerts", "test", "#data", "--tenant", "acme")[0] == 2
    job = teams.run("acme", "load", 1, "FAILED", message="login failed for hunter2")
    _, message = teams.slack.channels["#data"]
    (copy,) = teams.slack.channels["#all"]
    assert message.colour == "red"
    assert "hunter2" in message.text
    receipts = teams.request("acme", f"jobs/{job}/notifications")["notifications"]
    assert {row["receiver"]: row["state"] for row in receipts} == {"#all": "sent", "#data": "sent", "acme": "sent"}

    # The reload restarts the validator, and takes one channel away from the tenant.
    site.setup.tables = BOT + '["#data"]\n'
    site.reload(["bot"])
    site.wait(60)
    assert site.command("alerts", "acknowledge", receipts[0]["alert"])[0] == 0
    site.wait(20)
    assert message.colour == "blue"

    site.wait(60)
    site.begin_fault(loss := Fault("failover", "", 0, 0))
    site.end_fault(loss)
    site.run(teams.day.command("site", "failover", "--to", "dr", "--fenced", "powered off"))
    site.use_standby()
    site.wait(120)
    assert site.command("jobs", "redact", job, "--reason", "password")[0] == 0
    site.wait(20)
    assert message.colour == "blue"
    assert "hunter2" not in str(message.arguments)
    teams.run("acme", "load", 2)
    assert message.colour == "green"
    assert [reply.colour for reply in message.replies] == ["green"]
    teams.run("acme", "load", 3, "FAILED")
    assert [one.colour for one in teams.slack.channels["#data"]] == ["grey", "green", "red"]
    assert teams.slack.channels["#all"] == [copy]
    assert copy.edits == 1  # A channel that was taken away gets only the redaction.
    assert copy.colour == "red"
    assert "hunter2" not in str(copy.arguments)
    assert copy.replies == []
    assert [row for row in teams.sent("operations") if "#all of tenant acme" in row["data"]["summary"]]
    beats = sum(name == "heartbeat" for name, _ in teams.posts)
    site.wait(300)
    assert sum(name == "heartbeat" for name, _ in teams.posts) >= beats + 4


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        play(SlackTeams(Path(folder)))
