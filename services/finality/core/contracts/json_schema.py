"""Generates the JSON Schema and the Kubernetes CRDs for contracts from the structs in `document.py`.

The JSON Schema (2020-12) is for editors, and the CustomResourceDefinition lets a Kubernetes API server store the same
documents. Both are checked in under `schemas/`, and a test compares them with this module's output.

A CRD's schema must be *structural*: it has no references, no alternatives with null, and no `additionalProperties:
false` next to properties (the API server prunes or rejects unknown keys itself). Its `metadata` belongs to Kubernetes,
so the namespace gives the tenant. Neither schema can express relations between fields, such as job lease times or
unique stages. `finality contracts check` validates those.
"""

from __future__ import annotations

import json
from typing import Any

import msgspec
import yaml

from finality.core.contracts.document import API_VERSION, DURATION, KIND, Document
from finality.core.contracts.kubernetes_resources import add_resource_fields
from finality.core.contracts.parse_durations import SPELLINGS

_ID = "https://finality.dev/schemas/contract.schema.json"
_DROPPED = frozenset({"title", "additionalProperties"})
_TEXT = {"type": "string"}
_GENERATION = {"type": "integer", "format": "int64"}
_CONDITION = {
    "type": "object",
    "required": ["type", "status"],
    "properties": {
        **dict.fromkeys(("type", "status", "reason", "message"), _TEXT),
        "observedGeneration": _GENERATION,
        "lastTransitionTime": {"type": "string", "format": "date-time"},
    },
}
_STATUS = {
    "conditions": {
        "description": "The condition Ready has the reason Applied, Invalid or Conflict.",
        "type": "array",
        "items": _CONDITION,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
    },
    "observedGeneration": {"description": "The generation that this status describes.", **_GENERATION},
    "tenant": {"description": "The tenant of this namespace.", **_TEXT},
    "version": {"description": "The version that is in force.", **_TEXT},
}
_RUNS = {
    "lastOutcome": "The outcome of the latest finished run.",
    "lastRun": "The name of the latest finished run.",
    "successRate": "The share of the last 30 days' runs that met the contract, without cancelled runs.",
    "nextRun": "The time of the next expected run.",
}


def contract_schemas() -> dict[str, bytes]:
    """Return the content of each generated file, by its name under `schemas/`."""
    return {
        "contract.schema.json": (json.dumps(_json_schema(), indent=2, ensure_ascii=False) + "\n").encode(),
        "statefuljob.crd.yaml": _contract_crd(),
        "source.crd.yaml": _source_crd(),
    }


def _json_schema() -> dict[str, Any]:
    made = msgspec.json.schema(Document)
    add_resource_fields(made["$defs"], "Document")
    rule = made["$defs"]["CompensationRule"]
    rule["required"].remove("on")
    rule["patternProperties"] = {"^(when|true)$": rule["properties"]["on"]}
    rule["oneOf"] = [{"required": [name]} for name in ("on", "when", "true")]
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$id": _ID,
        "title": f"{KIND} {API_VERSION}",
        "$ref": made["$ref"],
        "$defs": _pruned(made["$defs"]),
    }


def _pruned(value: Any) -> Any:
    """Remove null from a schema, because a document omits a key that has no value."""
    if isinstance(value, list):
        return [_pruned(item) for item in value]
    if not isinstance(value, dict):
        return value
    if isinstance(value.get("pattern"), str):
        value = {**value, "pattern": value["pattern"].replace(DURATION, SPELLINGS)}
    options = value.get("anyOf")
    if options is not None and {"type": "null"} in options:
        (kept,) = [option for option in options if option != {"type": "null"}]
        rest = {key: item for key, item in value.items() if key not in ("anyOf", "default")}
        return _pruned({**kept, **rest})
    return {key: _pruned(item) for key, item in value.items() if item is not None}


def _contract_crd() -> bytes:
    definitions = _pruned(msgspec.json.schema(Document)["$defs"])
    _add_spellings_of_on(definitions["CompensationRule"])
    status = _STATUS | {name: {"description": text, **_TEXT} for name, text in _RUNS.items()}
    columns = {"Last outcome": "lastOutcome", "Success rate": "successRate", "Next run": "nextRun"}
    spec = _structural(definitions["Spec"], definitions)
    return _crd(KIND, definitions["Document"]["description"], spec, status, columns)


def _source_crd() -> bytes:
    """Return the Source CRD. A structural schema cannot express its fields' union types, so the webhook checks them."""
    spec = {
        "description": "Which records to read, and how they become events.",
        "type": "object",
        "x-kubernetes-preserve-unknown-fields": True,
    }
    return _crd("Source", "One declared source of job events.", spec, _STATUS, {})


def _add_spellings_of_on(rule: dict[str, Any]) -> None:
    outcome = rule["properties"]["on"]
    rule["required"].remove("on")
    rule["properties"] |= {
        "when": {"description": "The same as on, and safe in YAML 1.1. Set one of them.", **outcome},
        "true": {"description": "What kubectl makes of an unquoted on. Write when instead.", **outcome},
    }


def _crd(kind: str, description: str, spec: dict[str, Any], status: dict[str, Any], columns: dict[str, str]) -> bytes:
    group, version = API_VERSION.split("/")
    plural = f"{kind.lower()}s"
    schema = {
        "type": "object",
        "description": description,
        "required": ["spec"],
        "properties": {
            "apiVersion": _TEXT,
            "kind": _TEXT,
            "metadata": {"type": "object"},
            "spec": spec,
            "status": {"type": "object", "properties": status},
        },
    }
    document = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "listKind": f"{kind}List", "plural": plural, "singular": kind.lower()},
            "versions": [
                {
                    "name": version,
                    "served": True,
                    "storage": True,
                    "subresources": {"status": {}},
                    "additionalPrinterColumns": [
                        {"name": "Ready", **_TEXT, "jsonPath": '.status.conditions[?(@.type=="Ready")].status'},
                        *({"name": name, **_TEXT, "jsonPath": f".status.{key}"} for name, key in columns.items()),
                        {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"},
                    ],
                    "schema": {"openAPIV3Schema": schema},
                }
            ],
        },
    }
    text = yaml.dump(document, Dumper=_Plain, sort_keys=False, allow_unicode=True, width=120)
    return b"# Generated by services/finality/core/contracts/json_schema.py; do not edit.\n" + text.encode()


class _Plain(yaml.SafeDumper):
    """A YAML dumper that repeats equal objects instead of writing aliases."""

    def ignore_aliases(self, data: Any) -> bool:
        """Never write aliases, because the contract loader rejects them."""
        return True


def _structural(schema: dict[str, Any], definitions: dict[str, Any]) -> dict[str, Any]:
    """Convert a schema to the structural form of a CRD, with references inlined and a type on every node."""
    if "$ref" in schema:
        target = definitions[schema["$ref"].rsplit("/", 1)[1]]
        schema = {**target, **{key: value for key, value in schema.items() if key != "$ref"}}
    if "anyOf" in schema:  # A structural schema cannot allow two types, so the webhook checks the value.
        default = {"default": schema["default"]} if "default" in schema else {}
        return default | {"x-kubernetes-preserve-unknown-fields": True}
    made: dict[str, Any] = {}
    for key, value in schema.items():
        if key == "properties":
            made[key] = {name: _structural(item, definitions) for name, item in value.items()}
        elif key == "items" or (key == "additionalProperties" and isinstance(value, dict)):
            made[key] = _structural(value, definitions)
        elif key == "propertyNames" or key in _DROPPED or (key == "required" and not value):
            continue
        else:
            made[key] = value
    made.setdefault("type", "string" if "enum" in made else "object")
    return made
