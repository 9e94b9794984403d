"""Generates the JSON Schema of a Source document from its structs."""

from __future__ import annotations

import json
from typing import Any

import msgspec

from finality.core.contracts.kubernetes_resources import add_resource_fields
from finality.sources.declared.schema import SourceDocument


def source_schema() -> bytes:
    """The content of `schemas/source.schema.json`."""
    made = msgspec.json.schema(SourceDocument)
    add_resource_fields(made["$defs"], "SourceDocument")
    schema = {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$id": "https://finality.dev/schemas/source.schema.json",
        "title": "Source finality.dev/v1alpha1",
        **_without_null(made),
    }
    return (json.dumps(schema, indent=2, ensure_ascii=False) + "\n").encode()


def _without_null(value: Any) -> Any:
    """Remove null from a JSON Schema, because a Source document omits a key that has no value."""
    if isinstance(value, list):
        return [_without_null(item) for item in value if item != {"type": "null"}]
    if isinstance(value, dict):
        return {key: _without_null(item) for key, item in value.items() if item is not None}
    return value
