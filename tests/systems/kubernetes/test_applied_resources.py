"""StatefulJobs and Sources applied with a real kubectl: admission, status, ownership and removal."""

from __future__ import annotations

import json
import time
from base64 import b64encode

from finality.lab.stack.tcp_ports import choose_ports
from serve.own_topics import command
from support.waiting import until
from systems.kubernetes.watched_site import SITE, config_for, create_job, shows

SPEC = {"selector": {"source": "kubernetes", "job": "nightly-*"}, "targetState": {"phase": "SUCCEEDED"}, "settle": "1s"}


def resource(namespace, name, spec, kind="StatefulJob"):
    metadata = {"name": name, "namespace": namespace}
    return json.dumps({"apiVersion": "finality.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})


def register_webhook(cluster, port):
    rule = {"apiGroups": ["finality.dev"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": ["*"]}
    address = {"url": f"https://127.0.0.1:{port}/", "caBundle": b64encode(cluster.ca_file.read_bytes()).decode()}
    hook = {"name": "check.finality.dev", "clientConfig": address, "rules": [rule], "failurePolicy": "Ignore"}
    hook |= {"sideEffects": "None", "admissionReviewVersions": ["v1"]}
    body = {"metadata": {"name": "finality-test"}, "webhooks": [hook]}
    cluster.request("POST", "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", body)


def has_status(cluster, namespace, name, reason, plural="statefuljobs", **fields):
    def status():
        found = cluster.request("GET", f"/apis/finality.dev/v1alpha1/namespaces/{namespace}/{plural}/{name}")
        seen = found.get("status", {})
        return seen if seen.get("observedGeneration") == found["metadata"]["generation"] else {}

    def is_so():
        seen = status()
        return seen and seen["conditions"][0]["reason"] == reason and fields.items() <= seen.items() and seen

    return until(is_so, lambda: f"{name} to be {reason} with {fields}, not {status()}")


def contracts(config):
    rows = command(config, "contracts", "list", "--json").document["contracts"]
    return sorted(f"{row['tenant']}/{row['name']}" for row in rows)


def test_resources_become_contracts_and_sources_of_their_namespaces_tenant(cluster, serve, stack1, tmp_path):
    ours = cluster.namespace("ours")
    theirs = cluster.namespace("theirs")
    (port,), (cert, key) = choose_ports(1), cluster.authority.issue("webhook")
    more = f'tenants = {{ours = "acme"}}\nwebhook_listen = "127.0.0.1:{port}"\n'
    more += f'webhook_cert = "{cert}"\nwebhook_key = "{key}"\n'
    config = config_for(tmp_path, stack1, cluster.kubeconfig, [ours, theirs], more)
    register_webhook(cluster, port)

    def apply(*given, code=0, **named):
        return cluster.kubectl("apply", "-f", "-", given=resource(*given, **named), code=code)

    broken = SPEC | {"expect": {"cron": "99 5 * * *"}}
    apply(ours, "broken", broken)  # The webhook is still down.
    site = serve(config)
    site.runs(*SITE, "kubernetes")
    assert "not a valid schedule" in has_status(cluster, ours, "broken", "Invalid")["conditions"][0]["message"]
    assert "not a valid schedule" in apply(ours, "refused", broken, code=1)

    (tmp_path / "by-hand.json").write_text(resource("acme", "by-hand", {**SPEC, "selector": {"job": "other"}}))
    command(config, "contracts", "apply", "by-hand.json")
    apply(ours, "by-hand", {**SPEC, "selector": {"job": "taken"}})
    apply(ours, "nightly", SPEC | {"expect": {"cron": "0 5 1 1 *"}})
    apply(theirs, "nightly", SPEC)
    assert "left alone" in has_status(cluster, ours, "by-hand", "Conflict")["conditions"][0]["message"]
    assert has_status(cluster, ours, "nightly", "Applied", tenant="acme")["nextRun"].endswith("-01-01T05:00:00Z")
    has_status(cluster, theirs, "nightly", "Applied", tenant="theirs")
    until(lambda: "is the same as that of 'nightly'" in cluster.kubectl(
        "apply", "--dry-run=server", "-f", "-", given=resource(ours, "twin", SPEC)), "the warning")  # fmt: skip

    for number in range(2):
        create_job(cluster, ours, f"nightly-{number}")
        cluster.end_pod(cluster.open_pods(ours, f"nightly-{number}")[0], number)
        shows(site, "acme", "outcome", {f"nightly-{number}": ("SATISFIED", "VIOLATED")[number]})
        time.sleep(1)  # Kubernetes gives times in whole seconds.
    has_status(cluster, ours, "nightly", "Applied", lastOutcome="VIOLATED", lastRun="nightly-1", successRate="50%")
    assert {"VIOLATED", "50%", "True"} <= set(cluster.kubectl("get", "statefuljob", "nightly", "-n", ours).split())
    assert "successRate" not in has_status(cluster, theirs, "nightly", "Applied")
    writes = site.metric("finality_kubernetes_status_writes_total")
    time.sleep(12)
    assert site.metric("finality_kubernetes_status_writes_total") == writes

    check_sources(cluster, config, apply)
    cluster.kubectl("delete", "statefuljobs", "--all", "-n", ours)
    until(lambda: contracts(config) == ["acme/by-hand", "theirs/nightly"], lambda: f"removal: {contracts(config)}")


def check_sources(cluster, config, apply):
    mapping = {"id": "job_id", "phase": {"from": "status", "map": {"ok": "SUCCEEDED"}}}
    assert "phase" in apply(
        "ours", "wrong", mapping | {"phase": {"from": "s", "map": {"ok": "FINE"}}}, "Source", code=1
    )
    apply("ours", "payments", mapping, "Source")
    apply("theirs", "spy", mapping | {"topics": ["acme.salaries"]}, "Source")
    has_status(cluster, "ours", "payments", "Applied", "sources")
    assert "may not read" in has_status(cluster, "theirs", "spy", "Invalid", "sources")["conditions"][0]["message"]

    def applied():
        return [
            (row["tenant"], row["name"]) for row in command(config, "sources", "show", "--json").document["sources"]
        ]

    assert applied() == [("acme", "payments")]
    cluster.kubectl("delete", "sources", "payments", "-n", "ours")
    until(lambda: applied() == [], "the removal of the Source")
