"""The current code continues the alerts and the job index of earlier releases, and the last release takes them back."""

import pytest

from promises.releases.turns import take_turn, unpack_release
from support.released_source import LAST_RELEASE


def test_an_upgrade_opens_no_alert_and_a_rollback_loses_no_run(tmp_path):
    release = unpack_release(LAST_RELEASE, tmp_path)
    take_turn("open_alerts", "before_upgrade", tmp_path, release)
    take_turn("open_alerts", "after_upgrade", tmp_path)
    take_turn("open_alerts", "after_rollback", tmp_path, release)
    take_turn("open_alerts", "after_second_upgrade", tmp_path)


def test_a_stored_rename_moves_into_the_log_and_no_run_loses_its_contract(tmp_path):
    take_turn("stored_renames", "before_upgrade", tmp_path, unpack_release(LAST_RELEASE, tmp_path))
    take_turn("stored_renames", "after_upgrade", tmp_path)


@pytest.mark.release
def test_an_upgrade_from_release_1_2_opens_no_alert(tmp_path):
    take_turn("open_alerts", "before_upgrade", tmp_path, unpack_release("17e79ca2", tmp_path))
    take_turn("open_alerts", "after_upgrade", tmp_path)


@pytest.mark.release
def test_an_upgrade_joins_renamed_series_without_a_false_message(tmp_path):
    release = unpack_release("17e79ca2", tmp_path)  # It is the last release whose renames were not aliases.
    take_turn("renamed_series", "before_upgrade", tmp_path, release)
    take_turn("renamed_series", "after_upgrade", tmp_path)


@pytest.mark.release
def test_an_upgrade_invents_no_missed_slot_and_withdraws_no_true_one(tmp_path):
    release = unpack_release("17e79ca2", tmp_path)  # It is the last release that added slots after a late report.
    take_turn("late_slots", "before_upgrade", tmp_path, release)
    take_turn("late_slots", "after_upgrade", tmp_path)
