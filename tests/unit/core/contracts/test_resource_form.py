"""One file works for both kubectl and finality, and gives the same version with both."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest
import yaml
from typer.testing import CliRunner

from finality.cli.main import command_line
from finality.core.contracts.contract import ContractError, compile_contract, contract_of_tree
from finality.core.contracts.json_schema import contract_schemas
from finality.core.contracts.read_yaml import load_contract, load_contracts
from finality.sources.declared.document import encode_document, load_source_documents
from support.source_schema import source_schema

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: StatefulJob\n"
OLD = HEAD + "metadata: {name: etl, tenant: batch}\nspec:\n  compensations:\n    - {on: VIOLATED, action: rerun}\n"
NEW = OLD.replace("tenant:", "namespace:").replace("{on:", "{when:")
SOURCE = HEAD.replace("StatefulJob", "Source") + "metadata: {name: pay, tenant: batch}\nspec: {id: id, phase: state}\n"
SERVER = {
    "namespace": "batch",
    "uid": "0c5e",
    "generation": 2,
    "resourceVersion": "812",
    "creationTimestamp": "2026-01-05T03:00:00Z",
    "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}\n"},
    "managedFields": [{"fieldsV1": {"f:spec": {".": {}}}}],
}


def printed(text: str) -> dict[str, Any]:
    """The resource as the API server returns it. PyYAML reads `on` as kubectl does."""
    tree = json.loads(json.dumps(yaml.safe_load(text)))
    return tree | {"metadata": {"name": tree["metadata"]["name"], **SERVER}, "status": {"tenant": "batch"}}


def listed(*items: dict[str, Any]) -> str:
    return yaml.safe_dump({"apiVersion": "v1", "items": [*json.loads(json.dumps(items))], "kind": "List"})


@pytest.mark.parametrize(
    "text",
    [
        NEW,
        OLD.replace("tenant:", "namespace: other, labels: {paged: yes}, tenant:"),
        yaml.safe_dump(printed(OLD)),
        listed(printed(NEW)),
    ],
    ids=["written", "tenant wins", "printed", "list"],
)
def test_every_spelling_gives_the_same_document(text: str) -> None:
    found, faults = load_contract(text, "file")
    assert found is not None, faults
    assert found.document == load_contract(OLD, "file")[0].document


def test_the_schemas_accept_what_kubectl_prints_and_the_crd_keeps_every_spelling() -> None:
    made = contract_schemas()
    validator = jsonschema_rs.validator_for(made["contract.schema.json"].decode())
    spec = yaml.safe_load(made["statefuljob.crd.yaml"])["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    rule = spec["properties"]["spec"]["properties"]["compensations"]["items"]
    for text in (OLD, NEW):
        assert validator.is_valid(printed(text))
        assert set(rule["required"]) <= printed(text)["spec"]["compensations"][0].keys() <= rule["properties"].keys()
    assert jsonschema_rs.validator_for(source_schema().decode()).is_valid(printed(SOURCE))


def test_the_controller_accepts_new_spellings_but_the_fold_does_not() -> None:
    tree = {key: value for key, value in printed(OLD).items() if key != "status"} | {"metadata": {"name": "etl"}}
    assert b'"on":"VIOLATED"' in contract_of_tree(tree)[0].document
    with pytest.raises(ContractError):
        compile_contract(json.dumps(tree).encode())


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (NEW.replace("VIOLATED", "LATE"), "file:6: spec.compensations[0].when: 'LATE' is not allowed"),
        (NEW.replace("{when:", "{on: EXPIRED, when:"), "file:6: spec.compensations[0].when: means the same as 'on'"),
        (NEW.replace("batch", "A_b"), "file:3: metadata.namespace: is not the name of a Kubernetes namespace"),
        (NEW.replace("namespace", "namespaec"), "file:3: metadata.namespaec: is not a known key"),
        (listed(), "is a list without resources"),
        (listed(printed(OLD), printed(NEW)), "is a list of several resources"),
    ],
    ids=["value", "both", "namespace", "typo", "empty", "several"],
)
def test_a_fault_names_what_was_written(text: str, said: str) -> None:
    found, faults = load_contract(text, "file")
    assert found is None
    assert said in faults[0].render()


@pytest.mark.slow
def test_a_long_mixed_list_gives_each_reader_its_kind_and_each_fault_its_line() -> None:
    broken = printed(NEW) | {"spec": {"deadline": "soon"}}
    text = listed(*[printed(OLD)] * 600, printed(SOURCE), broken)
    assert len(text) > 262_144
    *sound, (none, (fault,)) = load_contracts(text, "file", skip_kind="Source")
    assert [contract.tenant for contract, _ in sound] == ["batch"] * 600
    assert none is None
    assert text.splitlines()[fault.line - 1].strip() == "deadline: soon"
    (source,) = load_source_documents(text, "file")
    assert encode_document(source) == encode_document(load_source_documents(SOURCE, "file")[0])
    assert load_source_documents(text, "file", {"batch": "acme"}.__getitem__)[0].metadata.tenant == "acme"


@pytest.mark.parametrize("sites", ["", '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:1"}\n'])
def test_commands_map_namespaces_as_the_configuration_does(tmp_path: Path, sites: str) -> None:
    (tmp_path / "etl.yaml").write_text(NEW)
    (tmp_path / "own.toml").write_text(sites + '[kubernetes]\ntenants = {batch = "acme"}\n')
    words = ["--config", str(tmp_path / "own.toml"), "contracts", "check", str(tmp_path / "etl.yaml"), "--json"]
    done = CliRunner().invoke(command_line(), words)
    assert json.loads(done.stdout)["files"][0]["contract"]["tenant"] == "acme"
