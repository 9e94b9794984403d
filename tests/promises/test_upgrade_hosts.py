"""An upgrade and a rollback send no false opening or recovery while a job fails on two hosts."""

import pytest

from promises.releases.turns import take_turn, unpack_release
from support.released_source import LAST_RELEASE


@pytest.mark.release
def test_open_alerts_on_two_hosts_survive_an_upgrade(tmp_path):
    release = unpack_release(LAST_RELEASE, tmp_path)
    take_turn("failing_hosts", "before_upgrade", tmp_path, release)
    take_turn("failing_hosts", "after_upgrade", tmp_path)
    take_turn("failing_hosts", "after_rollback", tmp_path, release)
    take_turn("failing_hosts", "after_second_upgrade", tmp_path)


@pytest.mark.release
def test_an_upgrade_from_release_1_2_announces_the_second_host(tmp_path):
    take_turn("failing_hosts", "in_release_1_2", tmp_path, unpack_release("17e79ca2", tmp_path))
    take_turn("failing_hosts", "after_upgrade_from_1_2", tmp_path)
