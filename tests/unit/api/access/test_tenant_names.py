"""Every entrance rejects a tenant whose name has a control character."""

import json
from urllib.parse import quote

import pytest
from litestar.testing import TestClient

from finality.core.contracts.read_yaml import load_contract
from finality.core.errors import Rejected, UsageError
from finality.core.job_key import job_key
from finality.features.actions.action_file import read_action
from finality.settings import load_context
from finality.sources.base import SourceSettings
from finality.sources.canonical import Canonical
from finality.sources.declared.document import load_source_documents
from support.api.intake_case import IntakeCase

pytestmark = pytest.mark.parametrize("tenant", ["acme\r", "acme\n", "a\x1bb", "a\x85b"])


def test_events_reject_a_tenant_with_a_control_character(tenant):
    key = f"{quote(tenant)}/canonical/prod/run/1"
    good = "acme/canonical/prod/run/1"
    for event in ({"job": key}, {"job": {"tenant": tenant, "id": 1}}, {"job": good, "parent": key}):
        with pytest.raises(Rejected, match="control character"):
            Canonical(SourceSettings()).map(json.dumps(event).encode(), ())
    with pytest.raises(Rejected, match="control character"):
        job_key(tenant, "kubernetes", "prod", "job", "1")
    assert job_key("café 1", "a", "b", "c", tenant).startswith("caf%C3%A9%201/")


def test_http_requests_reject_a_tenant_with_a_control_character(tenant):
    case = IntakeCase(is_local=True)
    name = quote(tenant)
    with TestClient(case.app(), base_url="http://127.0.0.1/api/v1/") as client:
        answers = [
            client.get(f"ping/backup/start?tenant={name}"),
            client.post(f"script-runs?tenant={name}", json=[{"name": "backup", "id": "1", "phase": "FAILED"}]),
            client.post("events/canonical", json={"job": f"{name}/canonical/prod/run/1"}),
        ]
    case.close()
    assert [(row.status_code, "control character" in row.text) for row in answers] == [(400, True)] * 3
    assert case.events == []


@pytest.mark.parametrize("table", ["[sources.dbt]\ntenant = %s", "[tenants.%s]", "[topics.allow]\n%s = ['a']"])
def test_settings_reject_a_tenant_with_a_control_character(tenant, table, tmp_path):
    site = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\nredis = {url = "redis://127.0.0.1:1"}\n'
    (tmp_path / "finality.toml").write_text(site + table % json.dumps(tenant))
    with pytest.raises(UsageError, match="control character"):
        load_context(str(tmp_path / "finality.toml"))


def test_documents_reject_a_tenant_with_a_control_character(tenant):
    def document(kind, **spec):
        metadata = {"name": "a", "tenant": tenant}
        return json.dumps({"apiVersion": "finality.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})

    for parsed, faults in (
        load_contract(document("StatefulJob"), "a.yaml"),
        read_action(document("Action", command={"run": ["true"]}), "a.yaml"),
    ):
        assert parsed is None
        assert "tenant" in faults[0].render()
    with pytest.raises(UsageError, match="tenant"):
        load_source_documents(document("Source", id="id", phase={"from": "st", "map": {"OK": "SUCCEEDED"}}), "a.yaml")
