"""Computes the number of workers to request, with a PID controller that compensates for dead time.

Requested workers arrive with a lag, and are observed after a delay. A Smith predictor models both, so that the
controller does not request again what is already on its way. The model uses the first-order Padé approximation of the
delay, (1 - s d/2) / (1 + s d/2). The gains fall as the delay grows, because the model is then less reliable.

To prevent windup at a size limit, the integral changes only in the direction that leads back within the limits.
"""

from __future__ import annotations

from itertools import pairwise
from typing import NamedTuple

_LOWERED = ((0.1, 1.0), (0.4, 0.65), (0.8, 0.38))  # pairs of a delay in seconds and the gain factor at that delay
_FILTERED_S = 0.8  # from this delay on, the derivative is smoothed
_STEPS_A_LAG = 20  # simulation steps of the model in one lag


class Gains(NamedTuple):
    """The PID gains for a lag of one second. The integral and derivative gains are scaled for longer lags."""

    now: float = 1.0
    integral: float = 1.0
    derivative: float = 0.0


def lowered(delay_s: float) -> float:
    """Return the factor by which the gains are reduced at this delay."""
    if delay_s <= _LOWERED[0][0]:
        return 1.0
    for (early, more), (late, less) in pairwise(_LOWERED):
        if delay_s <= late:
            return more + (less - more) * (delay_s - early) / (late - early)
    last, gain = _LOWERED[-1]
    return gain * last / delay_s


class Controller:
    """The PID controller.

    `lag_s` is the time until most requested workers have arrived. `minimum` and `maximum` bound the output.
    """

    def __init__(self, lag_s: float, minimum: float, maximum: float, gains: Gains = Gains()) -> None:  # noqa: B008
        self.delay_s = 0.0  # the measured delay
        self._lag_s = lag_s
        self._bounds = (minimum, maximum)
        self._gains = gains
        self._integral = 0.0
        self._undelayed_size = 0.0  # the model's size, without the delay
        self._delayed_size = 0.0  # the model's size, with the delay
        self._pade_state = 0.0  # the state of the Padé approximation
        self._error = 0.0
        self._slope = 0.0
        self.asked = 0.0

    def begin(self, size: float) -> None:
        """Reset the controller to a steady state at this size."""
        self.asked = self._undelayed_size = self._delayed_size = self._pade_state = self._integral = size
        self._error = self._slope = 0.0

    @property
    def expected(self) -> float:
        """The number of workers that the model expects to be observed now."""
        return self._delayed_size

    def step(self, wanted: float, observed: float, seconds: float) -> float:
        """Return the number of workers to request.

        `wanted` is the number needed, `observed` the number observed, and `seconds` the time since the last step.
        """
        self._advance_model(seconds)
        gains = self._gains
        share = lowered(self.delay_s)
        error = wanted - (observed + self._undelayed_size - self._delayed_size)
        slope = (error - self._error) / seconds * self._lag_s
        if self.delay_s >= _FILTERED_S:
            smooth = seconds / (seconds + self.delay_s)
            slope = self._slope + (slope - self._slope) * smooth
        self._error = error
        self._slope = slope
        integral = self._integral + gains.integral * share * error * seconds / self._lag_s
        asked = gains.now * share * error + integral + gains.derivative * share * slope
        minimum, maximum = self._bounds
        if minimum <= asked <= maximum or (asked > maximum) == (error < 0):
            self._integral = integral
        self.asked = min(max(asked, minimum), maximum)
        return self.asked

    def _advance_model(self, seconds: float) -> None:
        """Advance the model of the lag and the delay by `seconds`."""
        steps = max(1, round(seconds * _STEPS_A_LAG / min(self._lag_s, self.delay_s or self._lag_s)))
        part = seconds / steps
        for _ in range(min(steps, 1_000)):
            self._undelayed_size += (self.asked - self._undelayed_size) * min(1.0, part / self._lag_s)
            if self.delay_s:
                self._pade_state += (self._undelayed_size - self._pade_state) * min(1.0, part / (self.delay_s / 2))
                self._delayed_size = 2 * self._pade_state - self._undelayed_size
            else:
                self._pade_state = self._delayed_size = self._undelayed_size
