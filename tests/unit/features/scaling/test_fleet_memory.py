"""What is kept of fleets: enough to know why, and no more."""

from __future__ import annotations

from finality.features.scaling.decisions import FLEET, Decision, FleetState, Rule, decisions_in
from finality.features.scaling.fleet_store import FleetMemory
from support.api.kept_notes import InMemoryNotes


class Clock:
    """Moved by the test, in seconds."""

    def __init__(self) -> None:
        self.s = 1_750_000_000

    def wall_ns(self) -> int:
        return self.s * 10**9

    monotonic_ns = wall_ns


def decided(after: int, says: str = "-", before: int = 10) -> Decision:
    return Decision(mode="STEADY", before=before, after=after, rules=(Rule("load", says, "x"),))  # type: ignore[arg-type]


def test_identical_rejections_are_stored_once_and_every_change_is_stored() -> None:
    notes = InMemoryNotes()
    clock = Clock()
    memory = FleetMemory(notes, clock, "primary")
    for _ in range(1_000):
        memory.keep("etl", decided(10))
        clock.s += 5
    assert len(decisions_in(notes.notes, clock.wall_ns())) == 1
    memory.keep("etl", decided(10, "no"))
    memory.keep("etl", decided(10))
    clock.s += 1
    memory.keep("etl", decided(12, "yes"))
    assert [row.after for _, _, row in decisions_in(notes.notes, clock.wall_ns())] == [12, 10, 10]


def test_fleet_state_records_mode_change_time() -> None:
    notes = InMemoryNotes()
    clock = Clock()
    memory = FleetMemory(notes, clock, "primary")
    began = clock.s * 1000
    for mode in ["DISTURB_DETECTED", *["STEADY"] * 600]:
        memory.save_state("etl", FleetState(5, mode, clock.s * 1000))
        clock.s += 1
    (state,) = notes.notes.all(FLEET, FleetState, clock.wall_ns()).values()
    assert state.mode == "STEADY"
    assert state.at == began + 10_000
    assert notes.notes.changes == 2
    assert memory.size("etl") == 5
