"""The controller on a line with lag and delay, beside the same one that does not know of the delay."""

from __future__ import annotations

import re
from collections import deque

import pytest

from finality.features.scaling.pid_controller import Controller, Gains, lowered
from support.tree import ROOT

GAINS = Gains(4, 4, 0.2)
WANTED = 10.0
STEP_S = 0.01
LOOK_S = 0.05
SECONDS = 20.0


class Naive:
    """A PID controller as it stands in books."""

    def __init__(self) -> None:
        self.total = self.last = 0.0

    def step(self, wanted: float, observed: float, seconds: float) -> float:
        error = wanted - observed
        self.total += GAINS.integral * error * seconds
        slope, self.last = (error - self.last) / seconds, error
        return min(max(GAINS.now * error + self.total + GAINS.derivative * slope, 0.0), 30.0)


def answered(controller: Controller | Naive, delay_s: float) -> tuple[float, float]:
    """Overshoot in percent, and after how long it stays within 5 %."""
    observed = asked = 0.0
    line = deque([0.0] * round(delay_s / STEP_S))
    sizes = []
    for number in range(round(SECONDS / STEP_S)):
        line.append(observed)
        seen = line.popleft()
        if number % round(LOOK_S / STEP_S) == 0:
            asked = controller.step(WANTED, seen, LOOK_S)
        observed += (asked - observed) * STEP_S
        sizes.append(observed)
    outside = [at for at, size in enumerate(sizes) if abs(size - WANTED) > 0.05 * WANTED]
    return max(0.0, max(sizes) / WANTED - 1) * 100, outside[-1] * STEP_S


def ours(delay_s: float) -> Controller:
    controller = Controller(1.0, 0.0, 30.0, GAINS)
    controller.delay_s = delay_s
    return controller


def test_the_documented_results_match_both_controllers() -> None:
    page = (ROOT / "docs/reference/EVIDENCE.md").read_text("utf-8")
    rows = re.findall(r"^\| ([\d.]+) s \| (\d+) %, (\S+?)(?: s)? \| (\d+) %, (\S+?)(?: s)? \|$", page, re.M)
    assert len(rows) == 3
    for delay, *told in rows:
        figures = [*answered(ours(float(delay)), float(delay)), *answered(Naive(), float(delay))]
        found = [f"{figures[0]:.0f}", f"{figures[1]:.1f}", f"{figures[2]:.0f}"]
        assert [*found, "never" if figures[3] > SECONDS - 1 else f"{figures[3]:.1f}"] == told, delay


@pytest.mark.parametrize("delay_s", [0.1, 0.4, 0.8, 1.5, 3.0])
def test_the_controller_settles_at_any_delay(delay_s: float) -> None:
    overshoot, settled = answered(ours(delay_s), delay_s)
    assert overshoot < 10
    assert settled < 12


def test_gains_fall_with_the_delay() -> None:
    assert [lowered(delay) for delay in (0.0, 0.1, 0.4, 0.8)] == [1.0, 1.0, 0.65, 0.38]
    assert lowered(0.25) == pytest.approx(0.825)
    assert lowered(1.6) == pytest.approx(0.19)


def test_the_controller_does_not_wind_up_at_a_bound() -> None:
    """After a long time with far too few, it turns round at once."""
    controller = Controller(1.0, 0.0, 5.0)
    for _ in range(1_000):
        assert controller.step(100.0, 5.0, 0.1) == 5.0
    steps = next(number for number in range(100) if controller.step(1.0, 5.0, 0.1) < 2.5)
    assert steps < 5
