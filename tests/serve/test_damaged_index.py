"""`finality serve` sets a damaged job index aside and rebuilds it, and every failure is notified once."""

from __future__ import annotations

import os
import sqlite3
import time
from contextlib import closing

import pytest

from serve.served import write_config
from support.command import finality
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

pytestmark = pytest.mark.release
PREFIX = "default/canonical/prod/run/"


def zero_all_tables(index):
    """Move the write-ahead log into the file first, so that no page survives there."""
    with closing(sqlite3.connect(index, timeout=30)) as base:
        until(lambda: not base.execute("pragma wal_checkpoint(truncate)").fetchone()[0], "a complete checkpoint")
    with index.open("r+b") as file:
        file.seek(4_096)
        file.write(bytes(index.stat().st_size - 4_096))


def test_a_damaged_index_is_rebuilt_at_the_start_and_while_running(serve, stack1, tmp_path):
    index = tmp_path / "primary.sqlite"

    def fails(served, name, *earlier):
        """`Served.shows` accepts 503 from the API, but not 500."""
        served.send(PREFIX + name, "FAILED", series=name)
        for one in (*earlier, name):
            served.shows(PREFIX + one, "VIOLATED")
        until(lambda: notified() == sorted((*earlier, name)), notified)

    def notified():
        return sorted(body["data"]["series"] for body in hook.bodies)

    def has_alert_about(kept):
        alerts = finality("--config", config, "site", "status", "--json", folder=tmp_path).document["sites"][0][
            "alerts"
        ]
        return any(row["name"] == "ITEM_SET_ASIDE" and kept in row["text"] for row in alerts)

    with closing(WebhookServer(lambda: time.time_ns() // 10**6)) as hook:
        receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{hook.url}/hook"\nkey = "{SECRET}"\n'
        config = write_config(tmp_path, stack1, more=receiver)
        served = serve(config)
        served.logs("alerts_begin")
        fails(served, "before")
        served.process.stop()

        os.truncate(index, index.stat().st_size // 2)
        index.with_name(f"{index.name}-wal").unlink(missing_ok=True)
        served = serve(config)
        fails(served, "truncated", "before")
        assert "no history is lost" in str(served.logs("item_set_aside"))
        until(lambda: has_alert_about("primary.sqlite.damaged-1"), "the alert about the first file")

        zero_all_tables(index)
        fails(served, "zeroed", "before", "truncated")
        until(lambda: has_alert_about("primary.sqlite.damaged-2"), "the alert about the second file")
        assert served.process.code is None
        assert sorted(file.name[-1] for file in tmp_path.glob("primary.sqlite.damaged-?")) == ["1", "2"]
