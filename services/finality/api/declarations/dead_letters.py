"""The declarations of the operations on dead letters."""

from typing import Annotated, Any, TypedDict

import msgspec

from finality.api.declarations.operation import operation


class RecordPosition(TypedDict):
    """Where the record of a dead letter was in its source topic."""

    topic: str
    partition: int
    offset: int


class ListedDeadLetter(TypedDict):
    """A record that could not be processed. `origin` describes its `source` in words."""

    place: str
    code: str
    detail: str
    field: str
    found: str
    wanted: str
    job: str
    length: int
    position: int
    published: str
    origin: str
    source: RecordPosition | None


class Correction(TypedDict):
    """The source to which a corrected copy of a record is sent. Only an applied Source has a `tenant`."""

    source: str
    tenant: str


class ShownDeadLetter(ListedDeadLetter):
    """A dead letter with its raw `value` in Base64, and how to fix it.

    `correction` is null if `value` is not the record itself, but an event that was derived from it.
    """

    correction: Correction | None
    entry: dict[str, Any]
    remedy: str
    commands: list[str]
    value: str
    headers: list[list[str]]


class DeadLetters(msgspec.Struct):
    """`total` counts all matches."""

    letters: list[ListedDeadLetter]
    total: int


class ReplayedRecord(TypedDict):
    """What became of one source record. If it was not `sent`, `why` gives the reason."""

    letters: list[str]
    topic: str
    partition: int
    why: str
    sent: bool


@operation("/operations/dead-letters/list", "operator", is_heavy=True)
def list_dead_letters(code: str = "", topic: str = "", limit: Annotated[int, msgspec.Meta(ge=0)] = 50) -> DeadLetters:
    """Lists dead letters by position. A limit of 0 lists all."""


@operation("/operations/dead-letters/show", "operator")
def show_dead_letter(place: str) -> ShownDeadLetter:
    """Returns a dead letter with its raw bytes in Base64, and how to fix it."""


@operation("/operations/dead-letters/replay", "operator", is_heavy=True)
def replay_dead_letters(
    places: Annotated[tuple[str, ...], msgspec.Meta(max_length=1_000)] = (),
    code: str = "",
    topic: str = "",
    every: bool = False,
    to: str = "",
    source: str = "",
    again: bool = False,
) -> list[ReplayedRecord]:
    """Sends the records of dead letters again. The fields `to` and `source` need a token for all tenants."""
