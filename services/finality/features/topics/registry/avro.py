"""Decodes Avro data with the schema that it was written with.

Only what determines the bytes matters in a schema, so an invalid default has no effect. A value that does not fit its
logical type, such as an empty `uuid`, keeps its raw form. A topic with several event types can use a union of
references as its schema.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import partial
from io import BytesIO
from typing import Any

from fastavro import parse_schema, schemaless_reader
from fastavro.read import LOGICAL_READERS

from finality.core.errors import Rejected
from finality.features.topics.registry.client import Schema

MAX_RECURSIVE_BYTES = 2_048  # Each level of nesting takes at least one byte, and the library has no limit on depth.
_Named = dict[str, Any]
_LENIENT = "lenient-"
# Defaults, aliases and all other attributes have no effect on the bytes, and registries accept invalid ones.
_NEEDED = ("type", "name", "namespace", "fields", "symbols", "items", "values", "size", "precision", "scale")


def _convert(read: Callable[..., object], raw: object, *schemas: object) -> object:
    try:
        return read(raw, *schemas)
    except ArithmeticError, LookupError, OSError, TypeError, ValueError:
        return raw


# The library's table is global, so these variants have names of their own.
LOGICAL_READERS.update(
    {name.replace("-", f"-{_LENIENT}", 1): partial(_convert, read) for name, read in LOGICAL_READERS.items()}
)


def avro_decoder(schema: Schema) -> Callable[[bytes], object]:
    """Build a function that decodes one datum. Building and decoding raise the library's errors or `Rejected`."""
    named: _Named = {}
    for text in schema.references.values():
        parse_schema(_essential(_loaded(text)), named)
    written = _essential(_loaded(schema.text))
    # The library resolves references only below a record. A record with one field has the bytes of that field.
    wrapped = {"type": "record", "name": "FinalityRoot", "fields": [{"name": "value", "type": written}]}
    parsed = parse_schema(wrapped, named)
    for node in (node for root in (parsed, *named.values()) for node in _nodes(root)):
        if isinstance(node, dict) and node["type"] == "array" and _is_empty(node["items"], named, set()):
            raise Rejected("BAD_SCHEMA", "the schema has an array of items without content, whose size has no limit")
    is_recursive = any(name in _reachable(name, named) for name in named)

    def decode(data: bytes) -> object:
        if is_recursive and len(data) > MAX_RECURSIVE_BYTES:
            raise Rejected("TOO_LARGE", f"a record with a recursive schema may have {MAX_RECURSIVE_BYTES} bytes")
        if written == "bytes":
            return data  # Confluent's serializers write these without a length.
        stream = BytesIO(data)
        record: Any = schemaless_reader(stream, parsed, None)
        if stream.read(1):
            raise Rejected("BAD_ENCODING", "the record is longer than its schema allows; check spec.registry")
        return record["value"]

    return decode


def _loaded(text: str) -> Any:
    return json.loads(text) if text.lstrip().startswith(("{", "[", '"')) else text.strip()


def _essential(node: Any) -> Any:
    """Strip a schema or field to what determines its encoding.

    A logical type that fails to convert gives the raw value.
    """
    if isinstance(node, list):
        return [_essential(inner) for inner in node]
    if not isinstance(node, dict):
        return node
    kept = {name: _essential(node[name]) for name in _NEEDED if name in node}
    if isinstance(node.get("logicalType"), str):
        kept["logicalType"] = _LENIENT + node["logicalType"]
    return kept


def _nodes(node: Any) -> Iterator[Any]:
    """A schema and all schemas written inside it. Names are not followed."""
    yield node
    if isinstance(node, dict):
        fields = [field["type"] for field in node.get("fields", ())]
        node = [*fields, *(node[name] for name in ("items", "values") if name in node)]
    for inner in node if isinstance(node, list) else ():
        yield from _nodes(inner)


def _reachable(name: str, named: _Named) -> set[str]:
    found: set[str] = set()
    todo = [name]
    while todo:
        new = {node for node in _nodes(named[todo.pop()]) if isinstance(node, str) and node in named} - found
        found |= new
        todo += new
    return found


def _is_empty(node: Any, named: _Named, seen: set[str]) -> bool:
    """Whether a value of this type takes no bytes, so that a short record can hold billions of them."""
    if isinstance(node, str):
        return node == "null" or node in seen or (node in named and _is_empty(named[node], named, {*seen, node}))
    if not isinstance(node, dict):
        return False
    if node["type"] in ("record", "error"):
        return all(_is_empty(field["type"], named, seen) for field in node["fields"])
    return node["type"] == "null" or (node["type"] == "fixed" and not node["size"])
