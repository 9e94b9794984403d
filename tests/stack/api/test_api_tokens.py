"""Tokens by command, on real brokers: both sites' APIs let them in, and turn them out within seconds."""

from __future__ import annotations

import json
from pathlib import Path

from finality.api.access import access_of
from finality.lab.stack import Stack
from finality.settings import load_context
from support.api.gate_case import signed_in
from support.command import faults_of, finality
from support.servers.kafka_case import fresh_name
from support.waiting import until


def test_token_is_valid_at_both_sites_until_it_is_removed(stack1: Stack, tmp_path: Path) -> None:
    config = tmp_path / "finality.toml"
    sites = "".join(
        f'[sites.{site}.kafka]\n"bootstrap.servers" = "{stack1.cluster(site).bootstrap}"\n'
        for site in ("primary", "dr")
    )
    config.write_text(f'namespace = "{fresh_name()}"\n{sites}')

    def command(*words: str) -> str:
        done = finality("--config", config, *words, folder=tmp_path)
        assert done.code == 0, done.err
        return done.out.strip()

    refused = finality("--config", config, "api", "token", "list", folder=tmp_path)
    assert refused.code == 2
    assert refused.out == ""
    assert "is missing: run 'finality setup apply'" in refused.err
    command("setup", "apply", "--partitions", "1")
    context = load_context(str(config))
    gates = [access_of(context, site, is_local=True) for site in context.sites]
    assert all(gate.principal({"host": "localhost"}, {}) for gate in gates), "anonymous access before the first token"
    text = command("api", "token", "add", "--name", "grafana", "--role", "reader", "--tenant", "acme")
    headers = {"authorization": f"Bearer {text}"}
    until(lambda: all(gate.principal(headers, {}) for gate in gates), "the token at both sites")
    session = signed_in(gates[0], text)
    cookies = {"finality_session": session.text}
    until(lambda: gates[1].principal({}, cookies) == session.principal, "the session at the other site")
    until(lambda: '"used": "2' in command("api", "token", "list", "--json"), "its last use")
    assert faults_of("api-token-list", json.loads(command("api", "token", "list", "--json"))) == []
    other = command("api", "token", "add", "--name", "ci", "--role", "producer", "--tenant", "*", "--json")
    assert faults_of("api-token-add", json.loads(other)) == []
    assert text not in command("api", "token", "list"), "it is shown once"
    command("api", "token", "remove", "grafana")
    until(lambda: not any(gate.principal(headers, {}) or gate.principal({}, cookies) for gate in gates), "its end")
    command("api", "token", "remove", "ci")
    gates += [access_of(context, site, is_local=True) for site in context.sites]
    assert [gate.principal({"host": "localhost"}, {}) for gate in gates] == [None] * 4, "anonymous access stays off"
    for gate in gates:
        gate.close()
