"""Fetches a schema, with all schemas that it refers to, from a registry's REST API."""

from __future__ import annotations

import re
from base64 import b64encode
from typing import NamedTuple
from urllib.parse import quote, urlencode

import msgspec

from finality.core.errors import Rejected, Retry, UsageError
from finality.formats.text_files import read_text_file
from finality.options import RegistryOptions
from finality.outbound.http_messages import Request, RequestFailed, Response
from finality.outbound.proxy_and_tls import Route
from finality.outbound.request import send

_TIMEOUT_S = 5.0
_MAX_BYTES = 2_000_000  # the maximum size of one response
_MAX_REFERENCES = 100
_MAX_ID = 2**31 - 1  # A registry stores its numbers as signed 32-bit integers.
_NOT_FOUND = (40401, 40402, 40403)  # no such subject, version or schema
_REFUSALS = (400, 404, 405, 422)
_ACCEPT = "application/vnd.schemaregistry.v1+json, application/json"


class Schema(NamedTuple):
    """A fetched schema. `kind` is AVRO, PROTOBUF or JSON. `references` maps names to texts, dependencies first."""

    kind: str
    text: str
    references: dict[str, str]


class _Reference(msgspec.Struct):
    name: str
    subject: str
    version: int


class _Answer(msgspec.Struct, rename={"kind": "schemaType"}):
    schema: str
    kind: str | None = None
    references: list[_Reference] | None = None
    subject: str | None = None


class _Version(msgspec.Struct):
    subject: str


class _Error(msgspec.Struct):
    error_code: int


class RegistryClient:
    """A client for one schema registry. A missing schema raises `Rejected`, and an outage raises `Retry`."""

    def __init__(self, name: str, options: RegistryOptions) -> None:
        self._name = name
        self._options = options
        self._route = Route(options.proxy, options.ca_file, cert_file=options.cert_file, key_file=options.key_file)

    def schema(self, ident: int | str, serialized: bool = False, subject: str = "") -> Schema:
        """Fetch a schema by numeric ID or GUID. With `serialized`, request Protobuf descriptors instead of text.

        `subject` is the record's subject. Numeric IDs are unique only within a context, which the registry finds from
        the subject.
        """
        form = {"format": "serialized"} if serialized else {}
        hint = {"subject": subject} if subject and isinstance(ident, int) else {}
        path = f"schemas/{'ids' if isinstance(ident, int) else 'guids'}/{ident}"
        root = None
        if isinstance(ident, str) or ident <= _MAX_ID:
            root = self._get(path, form | hint)
            if root is None and hint:  # The producer may name its subjects in another way.
                root = self._get(path, form)
        if root is None:
            raise Rejected("UNKNOWN_SCHEMA", f"registry {self._name} has no schema {ident}; check spec.registry")
        context = _context_of(root.subject or "")
        if root.references and root.subject is None and hint:
            context = self._context_with(path, subject)
        found: dict[str, str] = {}
        self._follow(root, context, form, found, set())
        return Schema(root.kind or "AVRO", root.schema, found)

    def _context_with(self, path: str, subject: str) -> str:
        """The context in which a schema has this subject, for registries that do not send the subject with it."""
        response = self._send(f"{path}/versions", {"subject": subject})
        if response.status >= 500 and response.status != 501:
            raise self._away(f"it answered with status {response.status}")
        names = [row.subject for row in _decoded(response, list[_Version]) or ()]
        return next((_context_of(name) for name in names if name == _context_of(name) + subject), "")

    def _follow(
        self, answer: _Answer, context: str, form: dict[str, str], found: dict[str, str], seen: set[str]
    ) -> None:
        for reference in answer.references or ():
            if reference.name in seen:
                continue
            seen.add(reference.name)
            if len(seen) > _MAX_REFERENCES:
                raise Rejected("BAD_SCHEMA", f"the schema has more than {_MAX_REFERENCES} references")
            # A reference without a context is in the context of the schema that has it.
            subject = reference.subject if _context_of(reference.subject) else context + reference.subject
            path = f"subjects/{quote(subject, safe='')}/versions/{reference.version}"
            inner = self._get(path, {"deleted": "true"} | form)
            if inner is None:
                raise Rejected(
                    "BAD_SCHEMA",
                    f"registry {self._name} lacks the referenced schema {reference.name[:80]!r}; restore it",
                )
            self._follow(inner, _context_of(subject), form, found, seen)
            found[reference.name] = inner.schema

    def _get(self, path: str, query: dict[str, str]) -> _Answer | None:
        """Fetch one schema. Return None if the registry works but has no such schema."""
        response = self._send(path, query)
        if response.is_success:
            if len(response.body) >= _MAX_BYTES:
                raise Rejected("BAD_SCHEMA", f"the schema has more than {_MAX_BYTES} bytes; split it into references")
            if (answer := _decoded(response, _Answer)) is not None:
                return answer
        elif response.status in _REFUSALS:
            error = _decoded(response, _Error)
            if (error is not None and error.error_code in _NOT_FOUND) or self._works():
                return None
        raise self._away(f"it answered with status {response.status} and no schema")

    def _works(self) -> bool:
        """Probe the registry, to distinguish an unsupported route (such as GUIDs) from a wrong URL or a
        failing proxy.
        """
        response = self._send("schemas/types", {})
        return response.is_success and bool(_decoded(response, list[str]))

    def _send(self, path: str, query: dict[str, str]) -> Response:
        url = f"{self._options.url.rstrip('/')}/{path}?{urlencode(query)}".removesuffix("?")
        try:
            return send(Request("GET", url, self._headers()), self._route, _TIMEOUT_S, _MAX_BYTES)
        except (RequestFailed, OSError, UsageError) as error:
            raise self._away(str(error)) from None

    def _headers(self) -> dict[str, str]:
        options = self._options
        headers = {"Accept": _ACCEPT}
        if options.token_file:  # It is read each time, so that a rotated token needs no restart.
            headers["Authorization"] = f"Bearer {read_text_file(options.token_file).strip()}"
        elif options.username:
            headers["Authorization"] = f"Basic {b64encode(f'{options.username}:{options.password}'.encode()).decode()}"
        return headers

    def _away(self, reason: str) -> Retry:
        return Retry(
            f"schema registry {self._name} at {self._options.url} cannot be used ({reason}); check the registry and "
            f"topics.registries.{self._name}"
        )


def _decoded[T](response: Response, kind: type[T]) -> T | None:
    try:
        return msgspec.json.decode(response.body, type=kind)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return None


def _context_of(subject: str) -> str:
    """The prefix of a subject such as `:.team:runs-value`, or "" in the default context."""
    found = re.match(r":\.[^:]*:", subject)
    return found[0] if found else ""
