"""Checks StatefulJob and Source resources. Their tenant always comes from their namespace."""

from __future__ import annotations

from collections.abc import Sequence

import orjson

from finality.core.contracts.contract import Contract, contract_of_tree
from finality.core.errors import UsageError
from finality.features.contracts.admission import faults_alone, faults_beside
from finality.features.contracts.circles import circle_faults
from finality.features.kubernetes.client import JsonObject
from finality.options import KubernetesOptions
from finality.sources.declared.document import SourceDocument, decode_document

_SHOWN = 5  # faults in one message


def tree_of_resource(resource: JsonObject, options: KubernetesOptions) -> JsonObject:
    """The resource as the document that `finality` would read."""
    metadata = resource["metadata"]
    head = {"name": metadata.get("name", ""), "tenant": options.tenant_of(metadata["namespace"])}
    return {
        "apiVersion": "finality.dev/v1alpha1",
        "kind": resource["kind"],
        "metadata": head,
        "spec": resource.get("spec"),
    }


def checked_contract(tree: JsonObject, others: Sequence[Contract]) -> tuple[Contract, list[str]]:
    """The contract and its warnings, as `finality contracts check` finds them. Raises `UsageError` with its faults."""
    contract, faults = contract_of_tree(tree, limit_cost=True)
    if contract is not None:
        faults = [*faults, *faults_alone(contract), *faults_beside(contract, others), *circle_faults(contract, others)]
    errors = [fault.render() for fault in faults if not fault.warning]
    if errors or contract is None:
        raise UsageError(" | ".join(errors[:_SHOWN]))
    return contract, [fault.render() for fault in faults]


def source_of(tree: JsonObject) -> SourceDocument:
    """The Source document. Raises `UsageError` with its faults."""
    return decode_document(orjson.dumps(tree))
