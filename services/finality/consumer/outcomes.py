"""The values that a consumer receives. Times are nanoseconds since 1970, or None if they are unknown."""

from __future__ import annotations

import msgspec
from msgspec import field


class Attempt(msgspec.Struct, gc=False):
    """One attempt of a run that has several. `result` is the outcome that it would have had alone."""

    number: int
    phase: str
    result: str = ""
    decides: bool = False
    message: str = ""
    start_ns: int | None = field(name="start", default=None)
    end_ns: int | None = field(name="end", default=None)


class Outcome(msgspec.Struct, gc=False):
    """How a run ended, or an amendment that corrects the outcome with the index `amends`.

    `kind` is `outcome` or `amendment`. `index` and `id` are the record's `fn-index` and `ce_id`, and `value` is its
    JSON document, which may have further fields.
    """

    kind: str
    job: str
    outcome: str
    phase: str
    attempts: int
    contract: tuple[str, str]
    expected: dict[str, str]
    actual: dict[str, str]
    delta: dict[str, str]
    amends: int | None = None
    marks: tuple[str, ...] = ()
    reason: str = ""
    name: str = ""
    series: str = ""
    message: str = ""
    url: str = ""
    parent: str = ""
    labels: dict[str, str] = field(default_factory=dict)
    metrics: dict[str, str] = field(default_factory=dict)
    attempt_history: tuple[Attempt, ...] = ()
    created_ns: int | None = field(name="created", default=None)
    start_ns: int | None = field(name="start", default=None)
    end_ns: int | None = field(name="end", default=None)
    slot_ns: int | None = field(name="slot", default=None)
    time_ns: int | None = field(name="time", default=None)
    index: int = 0
    id: str = ""
    value: bytes = b""


class Batch(msgspec.Struct, frozen=True):
    """The next changes of one partition, which the caller applies in one transaction.

    If `undo_after` is set, a failover or a restore has withdrawn the partition's entries after that index, and the
    caller must undo them. It then applies `outcomes`, which may be empty, and stores `position`. `is_withdrawable` is
    true if no standby is known to have these entries, so that a failover could still withdraw them.
    """

    partition: int
    position: str
    outcomes: list[Outcome] = field(default_factory=list)
    undo_after: int | None = None
    is_withdrawable: bool = False


decode_outcome = msgspec.json.Decoder(Outcome, strict=False).decode  # Entries write their times as strings.
