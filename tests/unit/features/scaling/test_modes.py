"""The table of modes, checked for every mode, sign and load there is."""

from __future__ import annotations

from itertools import product

from finality.features.scaling.modes import CALM_LOAD, TABLE, Load, Mode, Sign, next_mode, sign_of

LOADS = [
    None,
    *(Load(*row) for row in product(range(5), range(3), range(5), (False, True)) if row[0] <= row[2]),
]


def test_every_mode_has_a_transition_for_every_signal() -> None:
    assert {mode: set(row) for mode, row in TABLE.items()} == {mode: set(Sign) for mode in Mode}
    assert {sign_of(load) for load in LOADS} == set(Sign)


def test_a_constant_load_reaches_a_stable_mode_within_two_steps() -> None:
    """Whatever the mode, an unchanged load leads to rest within two steps."""
    for mode, load in product(Mode, LOADS):
        second = next_mode(next_mode(mode, load), load)
        assert next_mode(second, load) is second, (mode, load)


def test_every_mode_is_reachable_from_every_other() -> None:
    for mode, other in product(Mode, Mode):
        seen = {mode}
        open_ends = [mode]
        while open_ends:
            found = set(TABLE[open_ends.pop()].values()) - seen
            seen |= found
            open_ends += found
        assert other in seen


def test_steady_mode_implies_low_load_and_no_waiting_jobs() -> None:
    for mode, load in product(Mode, LOADS):
        if next_mode(mode, load) is Mode.STEADY:
            assert load is not None
            assert load.share <= CALM_LOAD
            assert not load.waiting


def test_overload_or_unknown_load_switches_any_mode_in_one_step() -> None:
    for mode in Mode:
        assert next_mode(mode, Load(4, 1, 4)) is Mode.DISTURB_DETECTED
        assert next_mode(mode, None) is Mode.SAFETY_LOCK
