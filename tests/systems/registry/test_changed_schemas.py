"""Interfaces in a site's notes, and a schema in a real registry that lacks a field of the mapping."""

from __future__ import annotations

import json

from serve.own_topics import apply_source, command, records_of
from serve.served import write_config
from support.servers.kafka_case import fresh_name
from support.waiting import until

CONTRACT = """apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: zoned, tenant: acme}
spec: {selector: {labels: {zone: z9}}}
"""


def test_a_removed_field_fails_the_gate_and_is_reported_by_ingest(registry, serve, stack1, kafka, tmp_path):
    topic = kafka.create(f"jobs-{fresh_name()}", 1, {})
    more = f'[topics.allow]\nacme = ["jobs-*"]\n[topics.registries.default]\nurl = "{registry.url}"\n'
    config = write_config(tmp_path, stack1, more=more)
    site = serve(config)
    site.runs("ingest", "reconciler", "projector", "api", "validator")
    apply_source(config, "pay", f"topics: [{topic}], format: avro, labels: {{zone: zone}}")
    old = tmp_path / "old.avsc"
    new = tmp_path / "new.avsc"
    contract = tmp_path / "contract.yaml"
    fields = [{"name": name, "type": "string"} for name in ("job_id", "status", "ts", "zone")]
    for path, kept in ((old, fields), (new, fields[:-1])):
        path.write_text(json.dumps({"type": "record", "name": "Run", "fields": kept}))
    contract.write_text(CONTRACT)
    command(config, "contracts", "apply", contract)

    command(config, "interfaces", "add", old, "--source", "pay", "--tenant", "acme")
    command(config, "interfaces", "impact", old)
    gate = command(config, "interfaces", "impact", new, code=1).out
    assert "contract acme/zoned: selector.labels.zone: zone was removed" in gate
    files = ("--old", old, "--mapping", config.with_name("pay.yaml"), "--contracts", contract)
    assert command(config, "interfaces", "impact", new, *files, code=1).out == gate
    assert command(config, "interfaces", "show", "pay", "--tenant", "acme").document["fields"] == fields
    command(config, "interfaces", "remove", "pay", "--tenant", "acme")
    assert command(config, "interfaces", "list", "--json").document == {"interfaces": []}

    registry.produce(stack1.primary.bootstrap, topic, "avro", records_of(0, 1))
    site.shows("acme/pay/default/job/r0", "SATISFIED")
    assert "labels.zone: zone is not in the schema" in site.logs("schema_breaks_mapping", topic=topic)["message"]
    until(lambda: [count for _, count in site.metric("finality_topic_schema_breaks")] == [1], "the metric")
