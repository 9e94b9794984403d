"""The document of the health checks."""

from __future__ import annotations

import msgspec


class Health(msgspec.Struct, frozen=True):
    """What an API can do at this moment.

    `accepting` is whether it can store reports. `active` is whether its own site is active, backed and reachable.
    `epoch` is the newest that it knows. If two APIs both claim to be active, the one with the greater epoch is right.
    """

    accepting: bool
    active: bool
    epoch: int


class Delay(msgspec.Struct, kw_only=True):
    """`reason` says why the active site certifies nothing. It is "" if the site works, or if its status is unknown."""

    reason: str
