"""A site takes over by itself only when all that was asked for says yes."""

from __future__ import annotations

import sys

import pytest

from finality.core.errors import DependencyError, UsageError
from finality.features.failover.watcher import Policy, Sight, Watcher, run_program, words_of

AWAY = Sight("primary", "no voter is running there", 1.0)
WELL = Sight("primary", "", 1.0)
ASK = ("ask",)
FENCE = ("fence", "primary")


class Desk:
    """A watcher of `dr`, with what it sees and what programs answer."""

    def __init__(self) -> None:
        self.sight: Sight | None = AWAY
        self.answers = {ASK: "", FENCE: ""}
        self.ran: list[tuple[str, ...]] = []
        self.taken: list[str] = []
        self.lines: list[str] = []
        self.watcher = Watcher(
            "dr", Policy(60, [ASK], FENCE), self.look, self.run, self.taken.append, self.lines.append
        )

    def look(self) -> Sight:
        if self.sight is None:
            raise DependencyError("nobody answers")
        return self.sight

    def run(self, words: tuple[str, ...]) -> str:  # type: ignore[override]
        self.ran.append(words)
        return self.answers[words]


def test_watcher_waits_confirms_fences_then_fails_over() -> None:
    desk = Desk()
    assert not desk.watcher.step(0)
    assert not desk.watcher.step(59)
    assert desk.ran == []
    assert desk.taken == []
    assert not desk.watcher.step(60)
    assert desk.ran == [ASK, FENCE]
    assert desk.taken == ["fence primary"]
    desk.sight = Sight("dr", "")
    assert desk.watcher.step(61)


@pytest.mark.parametrize("between", [WELL, None])
def test_interrupted_outage_resets_the_failover_timer(between: Sight | None) -> None:
    desk = Desk()
    for at, sight in ((0, AWAY), (50, between), (55, AWAY), (100, AWAY)):
        desk.sight = sight
        desk.watcher.step(at)
    assert desk.ran == []


@pytest.mark.parametrize("no", [ASK, FENCE])
def test_failed_confirmation_or_fencing_blocks_failover(no: tuple[str, ...]) -> None:
    desk = Desk()
    desk.answers[no] = "exit 1"
    desk.watcher.step(0)
    desk.watcher.step(70)
    assert desk.taken == []
    assert "exit 1" in desk.lines[-1]
    desk.answers[no] = ""
    desk.watcher.step(75)
    assert desk.taken == ["fence primary"]


@pytest.mark.parametrize(("lag_s", "reason"), [(1.0, ""), (31.0, "exceeds failover.max_lag"), (None, "is unknown")])
def test_the_last_known_lag_decides_when_the_site_cannot_be_read(lag_s, reason) -> None:
    desk = Desk()
    lost = Sight("primary", "no broker answers")
    for at, sight in ((0, Sight("primary", "", lag_s)), (5, lost), (70, lost)):
        desk.sight = sight
        desk.watcher.step(at)
    assert desk.ran == ([] if reason else [ASK, FENCE])
    assert reason in desk.lines[-1]


def test_programs_are_run_without_a_shell() -> None:
    script = "import sys; sys.exit(sys.argv[1] != 'a; exit 0')"
    assert run_program([sys.executable, "-c", script, "a; exit 0"]) == ""
    assert run_program([sys.executable, "-c", script, "a"]) == "exit 1"
    assert "No such file" in run_program(["./not-there"])
    assert words_of("fence 'my site' $HOME") == ["fence", "my site", "$HOME"]
    for wrong in ("", "fence 'open"):
        with pytest.raises(UsageError):
            words_of(wrong)
