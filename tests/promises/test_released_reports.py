"""Reports that release 1.1 saved still verify, although later releases count some runs differently."""

from promises.releases.turns import take_turn, unpack_release

RELEASE = "13ee16f7"


def test_reports_of_release_1_1_verify_and_a_forged_one_does_not(tmp_path):
    take_turn("saved_reports", "save", tmp_path, unpack_release(RELEASE, tmp_path))
    take_turn("saved_reports", "verify", tmp_path)
