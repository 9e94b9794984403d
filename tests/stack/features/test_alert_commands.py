"""Alerts and silences by command, on real brokers: what one site's service says, the other site's commands know."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

from finality.clock import SystemClock
from finality.core.names import Names
from finality.features.alerts.service import Alerting
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import FollowedNotes
from finality.lab.stack import Stack
from finality.settings import load_context
from support.api.alert_case import problem
from support.command import faults_of, finality
from support.servers.kafka_case import fresh_name
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer


def test_silence_suppresses_an_alert_until_it_is_removed(stack1: Stack, tmp_path: Path) -> None:
    server = WebhookServer(lambda: time.time_ns() // 10**6)
    config = tmp_path / "finality.toml"
    sites = "".join(
        f'[sites.{site}.kafka]\n"bootstrap.servers" = "{stack1.cluster(site).bootstrap}"\n'
        for site in ("primary", "dr")
    )
    receiver = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{server.url}/hook"\nkey = "{SECRET}"\n'
    config.write_text(f'namespace = "{fresh_name()}"\n{sites}{receiver}')

    def command(*words: str, code: int = 0) -> Any:
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == code, done
        return done

    command("setup", "apply", "--partitions", "1")
    command("alerts", "silence", "--contract", "night*", "--reason", "new disks", "--for", "2h", "--owner", "me")
    found = command("alerts", "silences", "--json").document
    assert faults_of("alerts-silences", found) == []
    ((ident, is_on),) = [(row["id"], row["is_on"]) for row in found["silences"]]
    assert is_on

    context = load_context(str(config))
    clusters = {name: KafkaSettings.of(row.kafka) for name, row in context.sites.items()}
    followed = FollowedNotes(clusters, Names.of(context.namespace), "dr")
    alerting = Alerting(context.alerts, followed, SystemClock())
    alerting.broken(problem(1, time.time_ns() // 10**6))

    def listed() -> Any:
        alerting.step()
        return command("alerts", "list", "--json").document["alerts"]

    (row,) = until(listed, "the alert in the notes")
    assert faults_of("alerts-list", {"alerts": [row]}) == []
    assert row["contract"] == "nightly"
    assert row["jobs"] == 1
    assert row["silence"] == ident
    assert row["told"] == []
    assert server.requests == 0

    assert "silence 'x' does not exist" in command("alerts", "unsilence", "x", code=2).err
    command("alerts", "unsilence", ident)
    assert command("alerts", "silences", "--json").document == {"silences": []}
    until(lambda: server.notifications, "the alert", alerting.step)
    until(lambda: [row["told"] for row in listed()] == [["hook"]], "who was told")
    assert "VIOLATED" in command("alerts", "list").out
    command("alerts", "silence", "--alert", row["id"], "--reason", "known", "--for", "1h")
    command("alerts", "close", row["id"], "--comment", "switched off")
    until(lambda: server.bodies[-1]["data"].get("why") == "closed", "the ending", alerting.step)
    assert "no open job alert" in command("alerts", "close", row["id"], code=2).err
    alerting.close()
    server.close()
