"""`finality serve` of the previous release and of this one continue each other's job index and job alerts."""

import sqlite3
import time
from contextlib import closing

from serve.served import write_config
from serve.test_series_at_a_site import Team
from support.released_source import LAST_RELEASE, unpack_source
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer


def fail_a_run(team, hook, series):
    """Return the failed job and the ID of its alert."""
    team.served.logs("alerts_begin")
    team.apply("acme", series)
    job = team.run("acme", series, "FAILED", "VIOLATED")

    def openings():
        return [body for body in hook.bodies if body["type"] == "finality.alert.opened" and job in str(body)]

    return job, until(openings, lambda: f"the alert of {series}: {hook.notifications}")[0]["data"]["alert"]


def excuse(team, hook, job, alert):
    team.served.shows(job, "VIOLATED")
    team.command("jobs", "excuse", job, "--reason", "planned work")
    until(lambda: ("resolved", alert) in hook.notifications, lambda: f"the end of {alert}: {hook.notifications}")


def stop(team):
    team.served.process.stop()
    assert team.served.process.code == 0, team.served.process


def test_an_upgrade_and_a_rollback_keep_the_index_and_the_open_alerts(serve, stack1, tmp_path):
    released = unpack_source(LAST_RELEASE, tmp_path)
    index = tmp_path / "primary.sqlite"
    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as hook:
        receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
        config = write_config(tmp_path, stack1, more=receiver)
        team = Team(serve(config, source=released), config)
        first_job, first = fail_a_run(team, hook, "before")
        stop(team)
        with closing(sqlite3.connect(index)) as tables, tables:  # A rebuild would drop this row.
            tables.execute("insert into facts values ('test', 'kept')")

        team.served = serve(config, "--postpone-fold-switch")
        second_job, second = fail_a_run(team, hook, "upgraded")
        excuse(team, hook, first_job, first)
        stop(team)

        team.served = serve(config, source=released)
        _, third = fail_a_run(team, hook, "rolled-back")
        excuse(team, hook, second_job, second)
        stop(team)

    assert hook.notifications == [
        ("opened", first),
        ("opened", second),
        ("resolved", first),
        ("opened", third),
        ("resolved", second),
    ]
    with closing(sqlite3.connect(index)) as tables:
        assert tables.execute("select text from facts where name = 'test'").fetchall() == [("kept",)]
    team.command("verify")
