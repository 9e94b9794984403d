"""Reports that release 1.1 saved still verify, although later releases count some runs differently."""

from promises.releases.turns import take_turn, unpack_release

RELEASE = "13ee16f7"


def test_release_1_1_reports_verify_unless_forged(tmp_path):
    take_turn("saved_reports", "save", tmp_path, unpack_release(RELEASE, tmp_path))
    take_turn("saved_reports", "verify", tmp_path)
