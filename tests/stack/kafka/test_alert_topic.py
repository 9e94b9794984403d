"""Alerts in their topic: told once while they last, and over when they are, also by the next process of a replica."""

from __future__ import annotations

from confluent_kafka.admin import (  # type: ignore[attr-defined]
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ResourceType,
)

from finality.core.alerts import Alert
from finality.core.names import Names
from finality.kafka.alerts_topic import KafkaAlerts, read_alerts
from finality.kafka.client.connection import open_admin
from finality.kafka.client.read_to_end import end_offsets
from finality.runtime.service_log import ServiceLog, plain_lines
from support.servers.kafka_case import KafkaCase, fresh_name
from support.waiting import until

STALL = Alert("STALLED", "primary", "r1", 3, "VOTERS", "STALLED: start r2", 7, 9)
OTHER = Alert("STALLED", "primary", "r2", 3, "VOTERS", "STALLED: start r1", 7, 9)


def test_alert_is_written_once_and_resolved_by_the_next_process(kafka: KafkaCase) -> None:
    names = Names.of(fresh_name())
    kafka.create(names.alerts, 1, {"cleanup.policy": "compact"})
    said: list[str] = []

    def records() -> int:
        return end_offsets(kafka.settings, names.alerts)[0]

    first = KafkaAlerts(kafka.settings, names, "r1", ServiceLog(plain_lines(said.append)))
    for _ in range(5):
        first.show([STALL], ())
    until(lambda: records() == 1, "the alert")
    assert said == [STALL.text]
    neighbour = KafkaAlerts(kafka.settings, names, "r2", ServiceLog(plain_lines(said.append)))
    neighbour.show([OTHER], {3})
    until(lambda: records() == 2, "the neighbour's")
    second = KafkaAlerts(kafka.settings, names, "r1", ServiceLog(plain_lines(said.append)))
    second.show([], {0, 1})
    second.show([], ())
    assert records() == 2, "it has not read partition 3 yet, and knows nothing"
    second.show([], {3})
    until(lambda: records() == 3, "the end of it")
    told = read_alerts(kafka.settings, names)
    assert {key: row.open for key, row in told.items()} == {STALL.key: False, OTHER.key: True}
    assert said[2:] == ["system alert STALLED is resolved: primary partition 3, r1"]


def test_shutdown_resolves_stall_alerts_but_keeps_quarantine_alerts(kafka: KafkaCase) -> None:
    names = Names.of(fresh_name())
    kafka.create(names.alerts, 1, {"cleanup.policy": "compact"})
    alerts = KafkaAlerts(kafka.settings, names, "r1", ServiceLog(plain_lines(lambda line: None)))
    wrong = Alert("QUARANTINED", "primary", "r1", 3, "FOLD", "QUARANTINED: compare builds", 7, 9)
    alerts.show([STALL, wrong], ())

    def told() -> dict[str, bool]:
        return {key: row.open for key, row in read_alerts(kafka.settings, names).items()}

    until(lambda: told() == {STALL.key: True, wrong.key: True}, "both alerts")  # who ends waits a second at most
    alerts.close()
    until(lambda: told() == {STALL.key: False, wrong.key: True}, "the end of the stall")


def test_alerts_rejected_by_the_broker_are_retried(kafka: KafkaCase) -> None:
    names = Names.of(fresh_name())
    kafka.create(names.alerts, 1, {"cleanup.policy": "compact", "max.message.bytes": "100"})
    said: list[str] = []
    alerts = KafkaAlerts(kafka.settings, names, "r1", ServiceLog(plain_lines(said.append)))
    second = Alert("STALLED", "primary", "r1", 4, "VOTERS", "STALLED: start r3", 7, 9)
    for _ in range(50):
        alerts.show([STALL, second], ())
    assert end_offsets(kafka.settings, names.alerts)[0] == 0
    larger = ConfigEntry("max.message.bytes", "100000", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ResourceType.TOPIC, names.alerts, incremental_configs=[larger])
    client = open_admin(kafka.settings, "test")  # kept until it has answered
    for future in client.incremental_alter_configs([resource]).values():
        future.result(30)

    def told() -> bool:
        alerts.show([STALL, second], ())
        return read_alerts(kafka.settings, names).keys() == {STALL.key, second.key}

    until(told, "both alerts")
    assert said == [STALL.text, second.text]
