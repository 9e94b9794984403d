"""Reads the schema id in front of a record, or in its header, and decodes the record with that schema."""

from __future__ import annotations

from collections.abc import Callable
from time import monotonic
from uuid import UUID

from finality.core.errors import Rejected, Retry, UsageError
from finality.features.topics.registry.client import RegistryClient
from finality.options import RegistryOptions

try:
    from finality.features.topics.registry.avro import avro_decoder
    from finality.features.topics.registry.protobuf import message_indexes, protobuf_decoder
except ModuleNotFoundError as error:
    raise UsageError(f"Avro and Protobuf need the package {error.name}: install finality[registry]") from None


_KEPT = 1_000  # schemas
_REFUSED_S = 60.0  # how long an unknown or invalid schema is not requested again
_AWAY_S = 1.0
# Wait this multiple of a failed request's duration, so that a slow registry takes at most a fifth of ingest's time.
_SPARED = 4
_Decode = Callable[[bytes, bytes | None], object]


class Decoder:
    """Decodes the records of one registry, and keeps the schemas that it has fetched."""

    def __init__(self, name: str, options: RegistryOptions) -> None:
        self._client = RegistryClient(name, options)
        self._schemas: dict[tuple[int | str, str, str], _Decode | tuple[float, str, str]] = {}
        self._away = (0.0, "")

    def decode(self, form: str, data: bytes, header: bytes | None = None, subject: str = "") -> object:
        """Decode an `avro` or `protobuf` record.

        `header` is the header with the schema ID, if the record has one. `subject` selects the registry's context.
        Raises `Rejected` if the record is at fault, and `Retry` if the registry is.
        """
        framed = data if header is None else header
        if framed[:1] == b"\0" and len(framed) >= 5:
            ident: int | str = int.from_bytes(framed[1:5], "big")
            rest = framed[5:]
        elif framed[:1] == b"\1" and len(framed) >= 17:
            ident = str(UUID(bytes=framed[1:17]))
            rest = framed[17:]
        else:
            raise Rejected("BAD_ENCODING", "the record has no schema id of a schema registry; check spec.format")
        decode = self._decoder_of(ident, form, subject)
        try:
            return decode(rest, None if header is None else data)
        except Rejected:
            raise
        except Exception as error:  # The libraries raise many types for invalid data, including MemoryError.
            raise Rejected("BAD_ENCODING", f"the record does not fit schema {ident} ({type(error).__name__})") from None

    def _decoder_of(self, ident: int | str, form: str, subject: str) -> _Decode:
        known = self._schemas.get((ident, form, subject))
        if known is None or (isinstance(known, tuple) and known[0] < monotonic()):
            if (began := monotonic()) < self._away[0]:
                raise Retry(self._away[1])
            try:
                known = self._fetch(ident, form, subject)
            except Rejected as error:
                known = (monotonic() + _REFUSED_S, error.code, error.detail)
            except Retry as error:
                self._away = (monotonic() + _AWAY_S + _SPARED * (monotonic() - began), str(error))
                raise
            if len(self._schemas) >= _KEPT:
                # Evict cached errors first, so that records with random IDs cannot push out the schemas in use.
                refused = (key for key, value in self._schemas.items() if isinstance(value, tuple))
                del self._schemas[next(refused, next(iter(self._schemas)))]
            self._schemas[ident, form, subject] = known
        if isinstance(known, tuple):
            raise Rejected(known[1], known[2])
        return known

    def _fetch(self, ident: int | str, form: str, subject: str) -> _Decode:
        schema = self._client.schema(ident, serialized=form == "protobuf", subject=subject)
        if schema.kind != form.upper():
            raise Rejected("BAD_SCHEMA", f"schema {ident} is {schema.kind[:20]}, not {form}; check spec.format")
        try:
            if form == "avro":
                avro = avro_decoder(schema)
                return lambda rest, payload: avro(rest if payload is None else payload)
            protobuf = protobuf_decoder(schema)
        except Rejected, Retry:
            raise
        except Exception as error:  # The libraries raise many types for an invalid schema.
            raise Rejected("BAD_SCHEMA", f"schema {ident} is invalid ({type(error).__name__})") from None

        def decode(rest: bytes, payload: bytes | None) -> object:
            indexes, rest = message_indexes(rest)
            return protobuf(indexes, rest if payload is None else payload)

        return decode
