"""Decodes Protobuf messages with descriptors that are built from a registry's schemas.

Schemas can import Google's common types, such as `google/type/date.proto`. Serializers disagree on the number of a
nested message that follows a `map` field. If the registry returns `.proto` text, only the declared messages count, as
with a normalizing serializer. If it returns descriptors, each map counts too. If that finds no message, the other way
of counting is tried.
"""

from __future__ import annotations

import binascii
import re
import subprocess
import sys
from base64 import b64decode
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from importlib.resources import files
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

from finality.core.errors import Rejected, Retry
from finality.features.topics.registry.client import Schema

_ROOT = "finality-root.proto"
_FILE_NAME = re.compile(r"(?:\w[\w.-]*/)*\w[\w.-]*", re.ASCII)
_COMPILE_S = 30.0
_MAX_INDEXES = 32
# Registries know these files, so producers do not register them as references.
_BUILT_IN = {
    "confluent/meta.proto": """syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
        message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }""",
    "confluent/type/decimal.proto": """syntax = "proto3"; package confluent.type;
        message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }""",
}


def protobuf_decoder(schema: Schema) -> Callable[[list[int], bytes], object]:
    """Build a function that decodes the message type at given indexes.

    Both steps raise library errors or `Rejected`.
    """
    texts = {**schema.references, _ROOT: schema.text}
    if not all(map(_FILE_NAME.fullmatch, texts)):
        raise Rejected("BAD_SCHEMA", "the name of a referenced schema is not a relative path")
    given = {name: found for name, text in texts.items() if (found := _serialized(name, text)) is not None}
    sources = {name: text for name, text in texts.items() if name not in given}
    wanted = [*sources, *(name for file in given.values() for name in file.dependency if name not in texts)]
    if not all(map(_FILE_NAME.fullmatch, wanted)):
        raise Rejected("BAD_SCHEMA", "the name of an imported file is not a relative path")
    known = {**{file.name: file for file in _compiled(sources, wanted)}, **given}
    pool = descriptor_pool.DescriptorPool()
    for name in _in_order(_ROOT, known, set()):
        pool.Add(known[name])

    def decode(indexes: list[int], data: bytes) -> object:
        # A serialized descriptor counts map entry types as its producer did. In `.proto` text, a map declares no type.
        file = known[_ROOT]
        counts_entries = _ROOT in given
        name = _type_at(file, indexes, counts_entries) or _type_at(file, indexes, not counts_entries)
        if not name:
            raise Rejected("BAD_ENCODING", "the record names a message type that its schema lacks; check spec.registry")
        descriptor = pool.FindMessageTypeByName(name)
        return _plain(message_factory.GetMessageClass(descriptor).FromString(data))

    return decode


def _type_at(file: Any, indexes: list[int], counts_entries: bool) -> str:
    """The full name of the message type at the indexes, or "". The entry of a map is never a record's type."""
    types = file.message_type
    names = [file.package]
    for index in indexes:
        counted = [one for one in types if counts_entries or not one.options.map_entry]
        if index >= len(counted) or counted[index].options.map_entry:
            return ""
        names.append(counted[index].name)
        types = counted[index].nested_type
    return ".".join(filter(None, names))


def message_indexes(data: bytes) -> tuple[list[int], bytes]:
    """The path to a message type within its file, and the bytes that follow it."""
    numbers = _varints(data)
    count, end = next(numbers)
    if not 0 <= count <= _MAX_INDEXES:
        raise ValueError("the message indexes are invalid")
    indexes = []
    for _ in range(count):
        index, end = next(numbers)
        if index < 0:
            raise ValueError("a message index is negative")
        indexes.append(index)
    return indexes or [0], data[end:]


def _varints(data: bytes) -> Iterator[tuple[int, int]]:
    value = shift = 0
    for end, byte in enumerate(data[: 5 * (_MAX_INDEXES + 1)], 1):
        value = value | (byte & 0x7F) << shift
        shift = shift + 7
        if byte < 0x80:
            yield (value >> 1) ^ -(value & 1), end
            value = shift = 0
    raise ValueError("the message indexes are incomplete")


def _serialized(name: str, text: str) -> Any:
    """The descriptor in a schema that is not `.proto` text, or None."""
    try:
        file = descriptor_pb2.FileDescriptorProto.FromString(b64decode(text, validate=True))
    except binascii.Error, ValueError:
        return None
    file.name = name
    return file


def _compiled(sources: Mapping[str, str], wanted: list[str]) -> list[Any]:
    """The descriptors of the wanted files and of their imports. The compiler runs in a process of its own."""
    if not wanted:
        return []
    common = find_spec("google.type")
    roots = [str(Path(path).parents[1]) for path in (common and common.submodule_search_locations) or ()]
    try:
        with TemporaryDirectory(prefix="finality-proto-") as folder:
            for name, text in {**_BUILT_IN, **sources}.items():
                Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
                Path(folder, name).write_text(text, "utf-8")
            includes = [f"-I{path}" for path in (".", files("grpc_tools") / "_proto", *roots)]
            options = [*includes, "--include_imports", "--descriptor_set_out=.compiled", *sorted(set(wanted))]
            command = [sys.executable, "-P", "-m", "grpc_tools.protoc", *options]
            done = subprocess.run(command, cwd=folder, capture_output=True, timeout=_COMPILE_S, check=False)
            if done.returncode == 0:
                return list(descriptor_pb2.FileDescriptorSet.FromString(Path(folder, ".compiled").read_bytes()).file)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Retry(f"a Protobuf schema could not be compiled ({error}); check the temporary folder") from None
    if done.returncode < 0:
        raise Retry(f"the Protobuf compiler was ended by signal {-done.returncode}; check the memory limit")
    raise Rejected("BAD_SCHEMA", done.stderr.decode(errors="replace").partition("\n")[0][:200])


def _in_order(name: str, known: Mapping[str, Any], seen: set[str]) -> Iterator[str]:
    if name not in seen:
        seen.add(name)
        for dependency in known[name].dependency:
            yield from _in_order(dependency, known, seen)
        yield name


def _plain(message: Any) -> object:
    """A message as plain values. Unlike in Protobuf's JSON form, 64-bit integers stay numbers."""
    descriptor = message.DESCRIPTOR
    if descriptor.file.name == "google/protobuf/wrappers.proto":
        return message.value
    if descriptor.full_name == "confluent.type.Decimal" and len(message.value) <= 64:
        return Decimal(int.from_bytes(message.value, "big", signed=True)).scaleb(-message.scale)
    if descriptor.file.package == "google.protobuf" and descriptor.name != "Any":
        return json_format.MessageToDict(message)
    found: dict[str, object] = {}
    for field in descriptor.fields:
        value = getattr(message, field.name)
        if field.message_type is not None and field.message_type.GetOptions().map_entry:
            inner = field.message_type.fields_by_name["value"]
            found[field.name] = {str(key): _value(inner, value[key]) for key in sorted(value)}
        elif field.is_repeated:
            found[field.name] = [_value(field, item) for item in value]
        elif not field.has_presence or message.HasField(field.name):
            found[field.name] = _value(field, value)
    return found


def _value(field: Any, value: Any) -> object:
    if field.message_type is not None:
        return _plain(value)
    if field.enum_type is not None and value in field.enum_type.values_by_number:
        return field.enum_type.values_by_number[value].name
    return value
