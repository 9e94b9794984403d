"""The state machine of a fleet's mode, as a table from the current mode and the load signal to the next mode.

| Signal | Observation |
| --- | --- |
| `BLIND` | There is no current data on the fleet. |
| `QUIET` | There are no jobs. |
| `CALM` | At most 70 % of the workers are busy, and no job is waiting. |
| `DISTURBED` | More are busy or jobs are waiting, and no workers have been requested. |
| `ANSWERED` | The same, but more workers are starting. |
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple

CALM_LOAD = 0.7


class Mode(StrEnum):
    """The mode of a fleet.

    - IDLE: there are no jobs.
    - STEADY: there are enough workers.
    - DISTURB_DETECTED: there are too few workers, and more are being requested.
    - RECOVERING: new workers are starting, or their effect is observed for one step.
    - SAFETY_LOCK: the size is frozen.
    """

    IDLE = "IDLE"
    STEADY = "STEADY"
    DISTURB_DETECTED = "DISTURB_DETECTED"
    RECOVERING = "RECOVERING"
    SAFETY_LOCK = "SAFETY_LOCK"


class Sign(StrEnum):
    """The load signal, as defined in the module's docstring."""

    BLIND = "BLIND"
    QUIET = "QUIET"
    CALM = "CALM"
    DISTURBED = "DISTURBED"
    ANSWERED = "ANSWERED"


class Load(NamedTuple):
    """A fleet's load. All workers can run `capacity` jobs at once, and `coming` means that the fleet will grow."""

    busy: int
    waiting: int
    capacity: int
    coming: bool = False

    @property
    def share(self) -> float:
        """The share of job slots in use. Without workers, it is 1 if there is any job."""
        return self.busy / self.capacity if self.capacity else float(self.busy + self.waiting > 0)


_ALIKE = {
    Sign.BLIND: Mode.SAFETY_LOCK,
    Sign.QUIET: Mode.IDLE,
    Sign.DISTURBED: Mode.DISTURB_DETECTED,
    Sign.ANSWERED: Mode.RECOVERING,
}
TABLE: Mapping[Mode, Mapping[Sign, Mode]] = {
    Mode.IDLE: {**_ALIKE, Sign.CALM: Mode.STEADY},
    Mode.STEADY: {**_ALIKE, Sign.CALM: Mode.STEADY},
    Mode.DISTURB_DETECTED: {**_ALIKE, Sign.CALM: Mode.RECOVERING},
    Mode.RECOVERING: {**_ALIKE, Sign.CALM: Mode.STEADY},
    Mode.SAFETY_LOCK: {**_ALIKE, Sign.CALM: Mode.RECOVERING},
}


def sign_of(load: Load | None) -> Sign:
    """Classify a load, which is None if it is unknown."""
    if load is None:
        return Sign.BLIND
    if not load.busy and not load.waiting:
        return Sign.QUIET
    if load.share <= CALM_LOAD and not load.waiting:
        return Sign.CALM
    return Sign.ANSWERED if load.coming else Sign.DISTURBED


def next_mode(mode: Mode, load: Load | None) -> Mode:
    """Return the next mode for this load."""
    return TABLE[mode][sign_of(load)]
